//! The job that compares this peer's clock with those in the pings of the other writers.

use super::SyncStatus;
use cluster_core::clocks::{AgreedTime, ClockJudge, ClockVerdict, Standing, Witnesses};
use cluster_runtime::{now, steady_now};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const COMPARE_EVERY: Duration = Duration::from_secs(1);

/// Expiries wait for the first confirmation, which mostly comes within moments of the start.
const PAUSE_WHILE_STARTING: Duration = Duration::from_millis(200);

impl SyncStatus {
    pub(super) async fn compare_clocks(&self) {
        let started = Instant::now();
        let mut stored = loop {
            match self.pinset.view(AgreedTime::read).await {
                Ok(stored) => break stored,
                Err(_) => sleep(COMPARE_EVERY).await,
            }
        };
        let mut judge = ClockJudge::new(stored, steady_now());
        loop {
            let verdict = self.judge_clocks(&mut judge, started).await;
            let agreed = verdict.agreed;
            if stored.is_none_or(|stored| agreed.outdates(stored)) {
                // If this fails, the next round tries again.
                let written = self.pinset.read(move |store| Ok(agreed.store(store)?)).await;
                stored = written.ok().map(|()| agreed).or(stored);
            }
            let is_starting = matches!(verdict.standing, Standing::Unknown | Standing::Unwitnessed)
                && !self.has_waited_enough(started);
            self.publish_verdict(verdict);
            sleep(if is_starting { PAUSE_WHILE_STARTING } else { COMPARE_EVERY }).await;
        }
    }

    async fn judge_clocks(&self, judge: &mut ClockJudge, started: Instant) -> ClockVerdict {
        let roster = &self.roster;
        let clocks = roster.clocks_of_writers(self.config.patience);
        // Just after the start, a peer may not know its cluster yet.
        let knows_writers = *self.state.in_touch.borrow() && !self.is_joining();
        let is_only_writer = clocks.is_empty() && knows_writers && self.writers().await.is_empty();
        let witnesses =
            Witnesses { clocks: &clocks, is_only_writer, has_waited: self.has_waited_enough(started) };
        judge.judge(roster.local, (now(), steady_now()), witnesses)
    }

    fn publish_verdict(&self, verdict: ClockVerdict) {
        let dissenters = verdict.dissenters.len();
        let before = std::mem::replace(&mut *self.roster.clocks.lock(), verdict);
        if dissenters > before.dissenters.len() {
            for problem in self.roster.clock_problems() {
                tracing::warn!(target: "cluster", "{problem}");
            }
        }
    }
}
