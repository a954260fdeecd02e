//! Estimates the time remaining in a follower's sync.

use super::SyncFigures;
use cluster_core::go_duration;
use std::{collections::VecDeque, fmt, time::Duration};
use tokio::time::Instant;

/// The sliding window over which the sync rate is measured. Older samples are dropped, because the rate varies with the
/// connected peers and the size of the content.
const WINDOW: Duration = Duration::from_secs(60);

/// The minimum time that the samples must span before a rate is estimated.
const SHORTEST: Duration = Duration::from_secs(3);

/// Recent progress samples, used to compute the sync rate.
#[derive(Debug, Default)]
pub(super) struct Pace(VecDeque<(Instant, SyncFigures)>);

/// An estimate of the time remaining in a sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TimeLeft {
    left: Duration,
    /// Whether the estimate is only a lower bound, because missing blocks may link to more blocks not yet discovered.
    at_least: bool,
}

impl Pace {
    /// Records a sample and estimates the remaining time at the recent rate. `height`, the DAG's height, is a lower
    /// bound on the total number of blocks. Returns `None` if it is too early to tell, or if the sync is stalled.
    pub(super) fn note(&mut self, now: Instant, seen: SyncFigures, height: u64) -> Option<TimeLeft> {
        while self.0.front().is_some_and(|(then, _)| now.duration_since(*then) > WINDOW) {
            self.0.pop_front();
        }
        self.0.push_back((now, seen));
        let (then, before) = *self.0.front()?;
        let elapsed = now.duration_since(then);
        if elapsed < SHORTEST {
            return None;
        }
        let walking = seen.missing > 0;
        let blocks = if walking { height.max(seen.merged + seen.missing) } else { seen.merged };
        // Extrapolate the total number of pins from the average per block merged so far.
        let pins = scaled(seen.pins, blocks, seen.merged);
        let rows = |figures: SyncFigures| figures.reconciling.unwrap_or_default();
        let (done, total) = rows(seen);
        let left = [
            (total.saturating_sub(done), done.saturating_sub(rows(before).0)),
            (blocks - seen.merged, seen.merged.saturating_sub(before.merged)),
            (
                pins.saturating_sub(seen.settled_pins()),
                seen.settled_pins().saturating_sub(before.settled_pins()),
            ),
        ];
        // Merging and pinning run concurrently, so use the longer of the two estimates.
        let mut longest = Duration::ZERO;
        for (rest, done) in left.into_iter().filter(|(rest, _)| *rest > 0) {
            longest = longest.max(at_pace(rest, done, elapsed)?);
        }
        Some(TimeLeft { left: longest, at_least: walking || seen.reconciling.is_some() })
    }
}

/// Returns `count · by / per`, or `count` if `per` is 0.
fn scaled(count: u64, by: u64, per: u64) -> u64 {
    let scaled = u128::from(count) * u128::from(by) / u128::from(per.max(1));
    if per == 0 { count } else { u64::try_from(scaled).unwrap_or(u64::MAX) }
}

/// Extrapolates the time for `rest` items, given that `done` items took `elapsed`. Returns `None` if `done` is 0 or the
/// result overflows.
fn at_pace(rest: u64, done: u64, elapsed: Duration) -> Option<Duration> {
    if done == 0 {
        return None;
    }
    Duration::try_from_secs_f64(elapsed.as_secs_f64() * (rest as f64) / (done as f64)).ok()
}

impl fmt::Display for TimeLeft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bound = if self.at_least { "at least" } else { "about" };
        // Show at least 1s: completion has its own message.
        let seconds = (self.left.as_secs_f64().ceil() as u64).max(1);
        write!(f, "{bound} {} left", go_duration::print_short(Duration::from_secs(seconds)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(seconds: u64, start: Instant) -> Instant {
        start + Duration::from_secs(seconds)
    }

    fn text(left: Option<TimeLeft>) -> String {
        left.map_or_else(String::new, |left| left.to_string())
    }

    #[test]
    fn pins_that_are_known_take_as_long_as_those_before() {
        let mut pace = Pace::default();
        let start = Instant::now();
        let seen = |pinned| SyncFigures {
            merged: 5,
            pins: 1000,
            pinned,
            pinning: 1000 - pinned,
            ..SyncFigures::default()
        };
        assert_eq!(text(pace.note(start, seen(0), 5)), "");
        // Two seconds of samples are not enough for an estimate.
        assert_eq!(text(pace.note(after(2, start), seen(20), 5)), "");
        assert_eq!(text(pace.note(after(10, start), seen(100), 5)), "about 1m30s left");
        assert_eq!(text(pace.note(after(50, start), seen(999), 5)), "about 1s left");
    }

    #[test]
    fn blocks_that_are_not_known_bring_as_many_pins_as_the_others() {
        let mut pace = Pace::default();
        let start = Instant::now();
        let seen = |merged, pinned| SyncFigures {
            merged,
            missing: 1,
            pins: merged * 10,
            pinned,
            pinning: merged * 10 - pinned,
            ..SyncFigures::default()
        };
        pace.note(start, seen(0, 0), 100);
        // 80 blocks remain at 2 blocks/s (40 s), and 950 pins at 5 pins/s (190 s). The longer time is reported.
        assert_eq!(text(pace.note(after(10, start), seen(20, 50), 100)), "at least 3m10s left");
        // 40 blocks remain at 2 blocks/s (20 s), and 430 pins at 19 pins/s (23 s).
        assert_eq!(text(pace.note(after(30, start), seen(60, 570), 100)), "at least 23s left");
        // The DAG's height (7) is only a lower bound on its size, and more blocks than that (100) are already merged.
        assert_eq!(text(pace.note(after(50, start), seen(100, 1000), 7)), "at least 1s left");
    }

    #[test]
    fn a_sync_that_stalls_has_no_estimate_and_an_old_pace_is_forgotten() {
        let mut pace = Pace::default();
        let start = Instant::now();
        let seen = |pinned| SyncFigures {
            merged: 1,
            pins: 100,
            pinned,
            pinning: 100 - pinned,
            ..SyncFigures::default()
        };
        pace.note(start, seen(0), 1);
        assert_eq!(text(pace.note(after(10, start), seen(50), 1)), "about 10s left");
        assert_eq!(text(pace.note(after(60, start), seen(50), 1)), "about 1m left");
        assert_eq!(text(pace.note(after(75, start), seen(50), 1)), "");
    }
}
