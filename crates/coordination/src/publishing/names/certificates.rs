//! Asks the peers with HTTPS how their certificates are doing (reference/https.md#failures).

use super::NameService;
use crate::Topic;
use cluster_core::{
    claims::Owner,
    ports::name_api::CertificateState,
    tables::{Audience, Domains},
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The question is the name to order at once, `*` for all, or `null`. The answer lists [`CertificateState`]s.
pub const CERTIFICATE_STATES: Topic = Topic { name: "certificate-states", audience: Audience::Guarded };

pub(super) fn by_name(answers: impl IntoIterator<Item = Value>) -> BTreeMap<String, CertificateState> {
    let states = answers.into_iter().flat_map(serde_json::from_value::<Vec<CertificateState>>).flatten();
    states.map(|state| (state.name.clone(), state)).collect()
}

impl NameService {
    pub(super) async fn certificate_states(
        &self,
        tenant: Option<Owner>,
        retry: Option<&str>,
    ) -> Vec<CertificateState> {
        let own = self.topic_rpc.ask_self(CERTIFICATE_STATES, json!(retry));
        let rows = self.roster.rows();
        // Peers share certificates and failures, so one with HTTPS need not wait for the others.
        let asks_others = retry.is_some() || (own.is_none() && rows.keys::<Domains>().next().is_some());
        let others =
            if asks_others { self.topic_rpc.ask(CERTIFICATE_STATES, json!(retry)).await } else { Vec::new() };
        let may_see = |state: &CertificateState| {
            tenant.as_ref().is_none_or(|tenant| {
                rows.get::<Domains>(&state.name).is_some_and(|to| to.owner == Some(tenant.number()))
            })
        };
        by_name(others.into_iter().chain(own)).into_values().filter(may_see).collect()
    }
}
