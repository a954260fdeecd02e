//! Tells a writer that is off from one that may run behind a broken link (reference/trust.md#rotating-the-secret).
//!
//! After a start, a writer trusts no new identity until it has met the others. One that runs on may not know of a cut, and would
//! trust a secret that has been rotated since. Silence shows neither case, so a writer says when it stops.

use super::SyncStatus;
use crate::{PeerQuery, PeerSettings};
use cluster_core::PeerId;
use futures_util::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::timeout;

/// A frozen peer must not hold up the shutdown of the others.
const FAREWELL_LIMIT: Duration = Duration::from_secs(1);

impl SyncStatus {
    /// Tells the other writers that this process stops.
    pub async fn say_farewell(&self) {
        let roster = &self.roster;
        if roster.is_raft || roster.is_follower {
            return;
        }
        let Some(report) = self.informers.own_report() else { return };
        let farewell = PeerQuery::Farewell { process: report.process };
        let mut writers = roster.present();
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer) && !roster.is_foreign(peer));
        // A writer that misses this asks for `--force` if it is to rotate the secret.
        let tell = async |peer: PeerId| _ = farewell.ask::<()>(roster.local, &*roster.calls(peer)).await;
        _ = timeout(FAREWELL_LIMIT, join_all(Vec::from_iter(writers.into_iter().map(tell)))).await;
    }

    pub(crate) fn on_farewell(&self, writer: PeerId, process: u64) {
        if self.roster.is_writer(&writer) {
            self.state.stopped_processes.lock().insert(writer, process);
        }
    }

    /// Lists the writers that have said farewell. A ping from another process shows that one has started again.
    pub(crate) fn stopped_writers(&self) -> Vec<PeerId> {
        let stopped = self.state.stopped_processes.lock().clone();
        let is_last_process = |(writer, process): &(PeerId, u64)| {
            self.roster.last_ping(writer).report.is_none_or(|report| report.process == *process)
        };
        stopped.into_iter().filter(is_last_process).map(|(writer, _)| writer).collect()
    }

    /// Lists the writers that may have changes which this peer lacks. Go peers take no part in a rotation.
    pub(crate) fn missed_writers(&self) -> Vec<PeerId> {
        let mut missed = self.state.touch.lock().missed();
        missed.retain(|peer| !self.roster.is_foreign(peer));
        missed
    }

    /// Lists the writers that do not answer, and that may still run and trust whoever has the secret.
    pub(crate) async fn silent_writers_that_may_run(&self) -> Vec<PeerId> {
        let roster = &self.roster;
        let mut writers = BTreeSet::from_iter(self.writers().await.into_keys());
        writers.retain(|peer| !roster.is_foreign(peer));
        let answers = self.ask_for_settings(&writers).await;

        // A peer that has joined or started lately may never have met a writer that the others miss.
        writers.extend(answers.values().flat_map(|answer| parse_ids(&answer.missed_writers)));
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer) && !answers.contains_key(peer));

        let stopped = self.stopped_writers();
        let stopped_elsewhere =
            BTreeSet::from_iter(answers.values().flat_map(|answer| parse_ids(&answer.stopped_writers)));
        let is_harmless = |writer: &PeerId| match roster.last_ping(writer).report {
            Some(report) => report.has_trust_list || stopped.contains(writer),
            None => stopped.contains(writer) || stopped_elsewhere.contains(writer),
        };
        writers.into_iter().filter(|writer| !is_harmless(writer)).collect()
    }

    /// Returns the answers of those `writers` that give one.
    async fn ask_for_settings(&self, writers: &BTreeSet<PeerId>) -> BTreeMap<PeerId, PeerSettings> {
        let answers =
            join_all(Vec::from_iter(writers.iter().map(|peer| self.roster.settings_of(*peer)))).await;
        writers.iter().zip(answers).filter_map(|(peer, answer)| Some((*peer, answer?))).collect()
    }
}

fn parse_ids(ids: &[String]) -> Vec<PeerId> {
    ids.iter().filter_map(|id| id.parse().ok()).collect()
}
