//! Finds the writers that a rotation would leave trusting the old secret (reference/trust.md#rotating-the-secret).
//!
//! A writer that is off, or on the smaller side of a cut, trusts no new identity until it has met the others. One that runs on
//! the other side of an even split knows of no cut, and nobody can tell it from one that is off.

use super::SyncStatus;
use cluster_core::{PeerId, release::Release};
use cluster_runtime::steady_now;
use futures_util::future::join_all;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

/// With default settings, both sides of a cut notice it within this time.
const NOTICE_LIMIT: Duration = Duration::from_mins(1);

/// By how much one end of a connection may be later than the other in finding it dead.
const CONNECTION_LAG: Duration = Duration::from_secs(4);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The other writers, by whether they answer.
#[derive(Default)]
struct Sides {
    near: Vec<PeerId>,
    far: BTreeSet<PeerId>,
}

impl SyncStatus {
    /// Lists the writers that may have changes which this peer lacks.
    pub(crate) fn missed_writers(&self) -> Vec<PeerId> {
        let mut missed = self.state.touch.lock().missed();
        missed.retain(|peer| !self.roster.is_visitor(peer));
        missed
    }

    /// Lists the writers that do not answer, and may not know that they are cut off.
    pub(crate) async fn writers_unaware_of_a_cut(&self) -> Vec<PeerId> {
        let began = Instant::now();
        loop {
            let sides = self.call_writers().await;
            // Go peers learn of no rotation anyway, which the command says.
            let silent = sides.far.iter().copied().filter(|peer| !self.roster.is_foreign(peer));
            let unaware =
                Vec::from_iter(silent.clone().filter(|peer| !self.would_distrust_new_peers(peer, &sides)));
            if !unaware.is_empty() {
                return unaware;
            }
            let yet_to_notice = Vec::from_iter(silent.filter(|peer| !self.has_had_time_to_notice(peer)));
            if yet_to_notice.is_empty() || began.elapsed() >= NOTICE_LIMIT {
                return yet_to_notice;
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn call_writers(&self) -> Sides {
        let roster = &self.roster;
        let writers =
            Vec::from_iter(self.observe().await.into_keys().filter(|peer| !roster.is_visitor(peer)));
        let answers = join_all(writers.iter().map(|peer| roster.settings_of(*peer))).await;

        let mut sides = Sides::default();
        for (peer, answer) in writers.into_iter().zip(answers) {
            // A peer that has joined lately may never have met a writer that the others miss.
            let missed = answer.iter().flat_map(|settings| &settings.missed_writers);
            sides.far.extend(missed.filter_map(|id| id.parse::<PeerId>().ok()));
            if answer.is_some() || (roster.is_foreign(&peer) && roster.state(&peer).is_present()) {
                sides.near.push(peer);
            } else {
                sides.far.insert(peer);
            }
        }
        sides
            .far
            .retain(|peer| *peer != roster.local && !sides.near.contains(peer) && roster.is_writer(peer));
        sides
    }

    /// Of a writer that was not heard since this peer's start, it is not known which peers it has met.
    fn would_distrust_new_peers(&self, silent: &PeerId, sides: &Sides) -> bool {
        self.roster.release_of(silent) >= Some(Release::V0_7)
            && self.state.touch.lock().would_fall_behind(silent, &sides.near, sides.far.len())
    }

    /// The last pings that crossed the cut in each direction expire up to one interval apart, which is half of their lifetime.
    fn has_had_time_to_notice(&self, silent: &PeerId) -> bool {
        let ping_lifetime = self.roster.last_ping(silent).report.and_then(|report| report.ping_lifetime);
        let ping_interval = Duration::from_millis(ping_lifetime.unwrap_or(0) / 2);
        let missed_for = self.state.touch.lock().missed_for(steady_now(), silent);
        !self.roster.state(silent).is_present() && missed_for >= ping_interval + CONNECTION_LAG
    }
}
