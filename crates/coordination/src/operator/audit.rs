//! Writes requests to the audit log, and merges the logs of all peers (reference/access.md#the-audit-log).

use crate::{PeerQuery, PinService, pinset_reader::PinsetReader, roster::Roster};
use cluster_core::{
    access::Caller,
    ports::{
        AuditApi, BoxFuture,
        audit_api::{AuditEntry, AuditQuery, AuditTrail},
        cluster_api::Answer,
    },
    tables::Tenants,
};
use futures_util::{StreamExt, stream};
use std::{cmp::Reverse, sync::Arc};

/// How many peers are asked for their audit logs at once.
const ASKED_AT_ONCE: usize = 32;

pub(crate) struct AuditService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
}

impl AuditApi for AuditService {
    fn record(&self, by: &Caller, request: String) {
        self.pin_service.audit.record_request(by, &request);
    }

    fn sync(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.pin_service.audit.sync())
    }

    fn read(&self, mut query: AuditQuery) -> Answer<'_, AuditTrail> {
        Box::pin(async move {
            let tenant = query.tenant.clone();
            if let Some(row) =
                tenant.as_ref().and_then(|name| self.roster.rows().get::<Tenants>(&name.parse().ok()?))
            {
                query.since = query.since.max(Some(row.data_since.0));
            }
            let limit = query.limit;
            let question = &PeerQuery::Audit(query);
            let roster = &self.roster;
            // Trusted peers that are silent are asked too, so that the answer names them as missing.
            let mut peers = roster.peers_to_call();
            peers.extend(self.pinset.holders().await?.into_iter().filter(|_| !roster.is_follower));
            peers.retain(|peer| roster.is_trusted(peer));
            peers.sort_unstable();
            peers.dedup();
            let ask = async |peer| {
                (peer, question.ask::<Vec<AuditEntry>>(roster.local, &*roster.calls(peer)).await)
            };
            let asked = Vec::from_iter(peers.into_iter().map(ask));
            let mut answers = stream::iter(asked).buffered(ASKED_AT_ONCE);
            let mut trail = AuditTrail::default();
            while let Some((peer, answer)) = answers.next().await {
                let Ok(mut entries) = answer else {
                    trail.missing.push(peer);
                    continue;
                };

                for entry in &mut entries {
                    if let Ok(owner) = entry.tenant.parse() {
                        entry.tenant = crate::ownership::tenants::label(&roster.rows(), &owner);
                    }
                }
                let name = roster.last_ping(&peer).peername;
                trail.entries.extend(entries.into_iter().map(|entry| (entry, peer, name.clone())));
                trail.entries.sort_by_key(|(entry, ..)| Reverse(entry.time));
                trail.entries.truncate(limit);
            }
            Ok(trail)
        })
    }
}
