//! Tells a writer that is off from one that may run behind a broken link (reference/trust.md#rotating-the-secret).
//!
//! After a start, a writer trusts no new identity until it has met the others. One that runs on may not know of a cut, and would
//! trust a secret that has been rotated since. Silence shows neither case, so a writer says when it stops.

use super::SyncStatus;
use crate::{PeerQuery, PeerSettings};
use cluster_core::{PeerId, trust::Standing};
use futures_util::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::timeout;

/// A frozen peer must not hold up the shutdown of the others.
const FAREWELL_LIMIT: Duration = Duration::from_secs(1);

/// The farewells that still show that a writer is off, or has yet to meet this peer after its start.
#[derive(Default)]
pub(super) struct Farewells {
    by_writer: BTreeMap<PeerId, Farewell>,
    /// The writers that were present at the last look.
    present: BTreeSet<PeerId>,
}

struct Farewell {
    process: u64,
    /// Nobody can ask the stopped writer for these, and it may have been the only one that knew them.
    familiar_writers: Vec<PeerId>,
}

/// The writers, by whether they could go on trusting a secret whose rotation they miss.
pub(crate) struct Exposure {
    /// These do not answer, and may still run.
    pub(crate) silent: Vec<PeerId>,
    /// These are off, or have a list in `trusted_peers`.
    pub(crate) harmless: BTreeSet<PeerId>,
}

impl SyncStatus {
    /// Tells the other writers that this process stops.
    pub async fn say_farewell(&self) {
        let roster = &self.roster;
        if roster.is_raft || roster.is_follower {
            return;
        }
        let Some(report) = self.informers.own_report() else { return };
        let familiar_writers = self.familiar_writers().iter().map(ToString::to_string).collect();
        let farewell = PeerQuery::Farewell { process: report.process, familiar_writers };
        let mut writers = roster.present();
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer) && !roster.is_foreign(peer));
        // A writer that misses this asks for `--force` if it is to rotate the secret.
        let tell = async |peer: PeerId| _ = farewell.ask::<()>(roster.local, &*roster.calls(peer)).await;
        _ = timeout(FAREWELL_LIMIT, join_all(Vec::from_iter(writers.into_iter().map(tell)))).await;
    }

    pub(crate) fn on_farewell(&self, writer: PeerId, process: u64, familiar_writers: &[String]) {
        if self.roster.is_writer(&writer) {
            let farewell = Farewell { process, familiar_writers: parse_ids(familiar_writers) };
            self.state.farewells.lock().by_writer.insert(writer, farewell);
        }
    }

    /// Drops the farewells that may be out of date.
    pub(super) fn check_farewells(&self, writers: &BTreeMap<PeerId, bool>) {
        let heard = writers
            .keys()
            .filter_map(|writer| Some((*writer, self.roster.last_ping(writer).report?.process)));
        let heard = BTreeMap::from_iter(heard);
        let farewells = &mut *self.state.farewells.lock();

        // A ping from another process shows that the writer has started again.
        farewells
            .by_writer
            .retain(|writer, farewell| heard.get(writer).is_none_or(|last| *last == farewell.process));

        // Behind a broken link, a stopped writer can start again and get in touch through the one that has just gone silent.
        let has_gone_silent = |writer: &PeerId| {
            writers.get(writer) == Some(&false) && !farewells.by_writer.contains_key(writer)
        };
        if farewells.present.iter().any(has_gone_silent) {
            farewells.by_writer.clear();
        }
        farewells.present = heard.into_keys().filter(|writer| writers.get(writer) == Some(&true)).collect();
    }

    /// Lists the writers whose farewell still counts.
    pub(crate) fn stopped_writers(&self) -> Vec<PeerId> {
        self.state.farewells.lock().by_writer.keys().copied().collect()
    }

    /// Lists the writers that may have changes which this peer lacks. Go peers take no part in a rotation.
    pub(crate) fn missed_writers(&self) -> Vec<PeerId> {
        let mut missed = self.state.touch.lock().missed();
        missed.retain(|peer| !self.roster.is_foreign(peer));
        missed
    }

    /// Lists the writers that this peer can name to another one: those that it has met, and a rotation has not shut out.
    pub(crate) fn familiar_writers(&self) -> Vec<PeerId> {
        let roster = &self.roster;
        let mut writers = self.state.touch.lock().writers();
        writers.retain(|peer| self.tables.trust.is_familiar(peer) && !roster.is_visitor(peer));
        writers
    }

    /// Lists the writers that the others know. A peer that has joined lately, or was off, may never have met these.
    pub(crate) async fn writers_known_to_others(&self) -> BTreeSet<PeerId> {
        let mut present = self.writers().await;
        present.retain(|peer, is_present| *is_present && !self.roster.is_foreign(peer));
        let answers = self.ask_for_settings(&present.into_keys().collect()).await;
        let mut named =
            BTreeSet::from_iter(answers.values().flat_map(|answer| parse_ids(&answer.familiar_writers)));
        for (writer, farewell) in &self.state.farewells.lock().by_writer {
            // This peer may have learned only since then that the writer is none.
            if self.roster.is_writer(writer) && !self.roster.is_shut_out(writer) {
                named.extend(&farewell.familiar_writers);
            }
        }
        named.retain(|peer| self.may_be_other_writer(peer));
        named
    }

    /// A writer that another one has named may be a stranger here.
    fn may_be_other_writer(&self, peer: &PeerId) -> bool {
        let is_stranger = self.tables.trust.standing(peer) == Standing::Stranger;
        *peer != self.roster.local && (is_stranger || self.roster.is_writer(peer))
    }

    /// Asks all writers, to find those that a rotation would leave trusting the old secret.
    pub(crate) async fn exposure_to_old_secret(&self, recipients: &BTreeSet<PeerId>) -> Exposure {
        let roster = &self.roster;
        let mut writers = BTreeSet::from_iter(self.observe().await.into_keys());
        writers.extend(recipients.iter().filter(|peer| self.may_be_other_writer(peer)));
        writers.retain(|peer| !roster.is_foreign(peer));
        let answers = self.ask_for_settings(&writers).await;

        // A peer that has joined or started lately knows less than the others.
        writers.extend(answers.values().flat_map(|answer| self.missed_by(answer)));

        let mut harmless = BTreeSet::from_iter(self.stopped_writers());
        let stopped_elsewhere = answers.values().flat_map(|answer| parse_ids(&answer.stopped_writers));
        harmless.extend(stopped_elsewhere.filter(|writer| roster.release_of(writer).is_none()));
        let has_list =
            |writer: &&PeerId| roster.last_ping(writer).report.is_some_and(|report| report.has_trust_list);
        harmless.extend(writers.iter().filter(has_list));

        writers.retain(|writer| !answers.contains_key(writer) && !harmless.contains(writer));
        Exposure { silent: Vec::from_iter(writers), harmless }
    }

    /// Lists the other writers that the peer with these `settings` is out of touch with.
    pub(super) fn missed_by(&self, settings: &PeerSettings) -> Vec<PeerId> {
        let mut missed = parse_ids(&settings.missed_writers);
        // Such a writer may be a stranger here, so trust does not decide.
        missed.retain(|peer| {
            *peer != self.roster.local
                && !self.tables.trust.is_forgotten(peer)
                && !self.roster.is_foreign(peer)
        });
        missed
    }

    /// Returns the answers of those `writers` that give one.
    pub(super) async fn ask_for_settings(
        &self,
        writers: &BTreeSet<PeerId>,
    ) -> BTreeMap<PeerId, PeerSettings> {
        let answers =
            join_all(Vec::from_iter(writers.iter().map(|peer| self.roster.settings_of(*peer)))).await;
        writers.iter().zip(answers).filter_map(|(peer, answer)| Some((*peer, answer?))).collect()
    }
}

fn parse_ids(ids: &[String]) -> Vec<PeerId> {
    ids.iter().filter_map(|id| id.parse().ok()).collect()
}
