//! Changes the settings for all peers, and names the peers that do not follow them.

use crate::{Tables, roster::Roster};
use cluster_core::{
    PeerId,
    cluster_settings::{ClusterSettings, SettingsEdit},
    policy::{NO_POLICY, Policies},
    ports::{
        SettingsApi,
        cluster_api::{Answer, ApiError},
        settings_api::SettingsReport,
    },
    tables::Rows,
};
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::watch;

/// Implements [`SettingsApi`].
pub struct SettingsService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
}

impl SettingsService {
    /// Follows what is set for all peers.
    pub fn watch(&self) -> watch::Receiver<ClusterSettings> {
        self.roster.settings.subscribe()
    }

    fn warnings(&self) -> Vec<String> {
        let roster = &self.roster;
        let shared = self.roster.settings.borrow().clone();
        if shared == ClusterSettings::default() {
            return Vec::new();
        }
        let silent = roster.not_responding();
        let mut writers = BTreeSet::from_iter([roster.running(), roster.members(), silent.clone()].concat());
        writers.retain(|peer| roster.is_writer(peer));
        let warning = |peer: &PeerId| {
            let cause = if roster.is_foreign(peer) {
                "cannot follow, because it runs Go IPFS Cluster: change its configuration, and restart it"
            } else if silent.contains(peer) || !roster.state(peer).is_running() {
                "does not respond: it follows when it is back"
            } else {
                return None;
            };
            Some(format!("{} {cause}", roster.name_of(peer)))
        };
        let mut warnings = Vec::from_iter(writers.iter().filter_map(warning));
        let holders = roster.staying().into_iter().filter(roster.may_hold()).count();
        if let Some(factors) = shared.replication.filter(|factors| factors.needed() > holders.max(1)) {
            warnings.push(format!(
                "new pins need {} peers, and {holders} can hold them: those without factors of their own are refused",
                factors.min
            ));
        }
        warnings
    }
}

impl SettingsApi for SettingsService {
    fn get(&self) -> SettingsReport {
        let shared = self.roster.settings.borrow().clone();
        let (replication, grace_period) = self.roster.own_settings;
        let own = ClusterSettings {
            replication: Some(replication),
            grace_period: Some(grace_period),
            default_policy: Some(NO_POLICY.to_owned()),
        };
        SettingsReport { shared, own, warnings: self.warnings() }
    }

    fn edit(&self, changes: Vec<(String, Option<String>)>) -> Answer<'_, SettingsReport> {
        Box::pin(async move {
            let refused = |cause| ApiError::Impossible { what: "change the settings", cause };
            let writes = |rows: &Rows| {
                let edit = SettingsEdit::parse(&changes, self.roster.default_replication())?;
                edit.check_default_policy(&Policies::of(rows), self.roster.default_replication())?;
                Ok(edit.writes())
            };
            self.tables.write(|rows| writes(rows).map_err(refused)).await?;
            Ok(self.get())
        })
    }
}
