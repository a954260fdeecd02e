//! Reports the progress of a follower's first sync.

use super::{
    SyncFigures,
    time_left::{Pace, TimeLeft},
};
use crate::{daemon::Counts, logging::StatusLine};
use cluster_core::go_duration;
use std::time::Duration;
use tokio::time::Instant;

/// How often the progress line on the terminal is refreshed.
const SHOW_EVERY: Duration = Duration::from_secs(1);

/// How often progress is logged if there is no terminal.
const LOG_EVERY: Duration = Duration::from_secs(30);

/// Reports the progress of a follower's first sync, which may span restarts. The sync is complete when no
/// known block is missing and every pin has been attempted.
pub(super) struct FirstSync {
    counts: Counts,
    start: Instant,
    /// The terminal's status line. If `None`, progress is logged instead.
    line: Option<StatusLine>,
}

impl FirstSync {
    pub(super) fn new(counts: Counts, line: Option<StatusLine>) -> Self {
        Self { counts, start: Instant::now(), line }
    }

    /// Reports progress until the sync has ended.
    pub(super) async fn watch(self) {
        let every = if self.line.is_some() { SHOW_EVERY } else { LOG_EVERY };
        let mut looks = tokio::time::interval(every);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        if self.line.is_none() {
            // Skip the first tick: it comes at once, when there is nothing to log yet.
            looks.tick().await;
        }
        let mut pace = Pace::default();
        let mut was_settled = false;
        loop {
            let now = looks.tick().await;
            let Some(read) = self.counts.read().await else { continue };
            let seen = SyncFigures::from(&read);
            // Require two consecutive settled readings. A single one can be misleading: while a new head is being
            // merged, the blocks it links to are not yet counted as missing.
            if seen.is_settled() && was_settled {
                return self.report_end(&seen);
            }
            was_settled = seen.is_settled();
            let left = pace.note(now, seen, read.0.priority);
            self.report(&seen, left);
        }
    }

    fn report(&self, seen: &SyncFigures, left: Option<TimeLeft>) {
        let left = left.map(|left| left.to_string());
        match &self.line {
            Some(line) => line.show(&match left {
                _ if !seen.is_anything_known() => "First sync: nothing heard from the cluster yet".to_owned(),
                Some(left) => format!("First sync: {left} | {seen}"),
                None => format!("First sync: {seen}"),
            }),
            None => {
                let SyncFigures { merged, missing, pins, pinned, pinning, errors, .. } = seen;
                tracing::info!(
                    target: "cluster", pins, pinned, pinning, errors, merged, missing, left,
                    "first sync with the cluster is in progress (`merged` and `missing` count blocks of the \
                     pinset's history; `left` is the estimated time remaining)"
                );
            }
        }
    }

    fn report_end(self, seen: &SyncFigures) {
        match self.line {
            Some(line) => {
                let took = go_duration::print_short(Duration::from_secs(self.start.elapsed().as_secs()));
                line.finish(&format!("First sync finished after {took}: {seen}"));
            }
            None => {
                let SyncFigures { merged, pins, pinned, errors, .. } = seen;
                tracing::info!(
                    target: "cluster", pins, pinned, errors, merged,
                    "first sync finished (`merged` counts the downloaded blocks of the pinset's history)"
                );
            }
        }
    }
}
