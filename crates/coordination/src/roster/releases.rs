//! The gate that keeps a feature from being used beside a writer whose release lacks it (internals/tables.md#releases).

use super::Roster;
use cluster_core::{PeerId, ports::cluster_api::ApiError, release::Release};
use std::{collections::BTreeSet, sync::atomic::Ordering::Relaxed, time::Duration};
use tokio::time::sleep;

const CHECK_EVERY: Duration = Duration::from_millis(100);

impl Roster {
    /// Returns the release that `peer` ran at its last ping; `None` if it was not heard, or is a Go peer.
    pub(crate) fn release_of(&self, peer: &PeerId) -> Option<Release> {
        if *peer == self.local {
            return Some(Release::CURRENT);
        }
        self.metrics.report(peer).map(|report| report.release)
    }

    /// Lists the writers that are known to run a release before `needed`. Go peers never get rows, so they block nothing.
    pub(crate) fn writers_older_than(&self, needed: Release) -> BTreeSet<PeerId> {
        let is_older = |peer: &PeerId| self.release_of(peer).is_some_and(|release| release < needed);
        let peers = self.running().into_iter().chain(self.members());
        peers.filter(|peer| self.is_writer(peer) && is_older(peer)).collect()
    }

    /// Describes the writers that run a release before `needed`, if there are any.
    pub(crate) fn describe_writers_older_than(&self, needed: Release) -> Option<String> {
        let older = self.writers_older_than(needed);
        let names = self.names_of(&older);
        match older.len() {
            0 => None,
            1 => Some(format!(
                "{names} runs a release before {needed}: the operator must upgrade or remove it"
            )),
            _ => Some(format!(
                "{names} run a release before {needed}: the operator must upgrade or remove them"
            )),
        }
    }

    /// Fails if a writer runs a release before `needed`, and names it.
    pub(crate) async fn require(&self, needed: Release) -> Result<(), ApiError> {
        // A peer that has just joined counts as running until its first ping comes, or is overdue.
        let is_yet_to_ping = |peer: &PeerId| {
            *peer != self.local
                && self.is_rust_peer(peer)
                && self.is_writer(peer)
                && self.metrics.ping_value(peer).is_none()
        };
        while self.running().iter().any(is_yet_to_ping) {
            sleep(CHECK_EVERY).await;
        }
        match self.describe_writers_older_than(needed) {
            None => Ok(()),
            Some(cause) => Err(ApiError::Impossible { what: "make the change", cause }),
        }
    }

    /// Returns whether a change may take a form that only this release reads. A member of Raft stops at an entry that it
    /// cannot read, so one that was never heard counts as older.
    pub(crate) fn may_log_current_entries(&self) -> bool {
        let were_current = self.were_members_current.load(Relaxed);
        let is_current =
            |member: &PeerId| self.release_of(member).map_or(were_current, |it| it >= Release::CURRENT);
        !self.is_raft || self.members().iter().all(is_current)
    }
}
