//! Gives each request for a pin a time of its own, in the order of arrival
//! (reference/pinning-service-api.md#the-time-of-creation).

use cluster_core::metric::UnixNanos;
use parking_lot::Mutex;

const MILLISECOND: i64 = 1_000_000;
const SECOND: i64 = 1000 * MILLISECOND;

/// The last time that was given out.
#[derive(Default)]
pub(crate) struct Arrivals(Mutex<Option<i64>>);

impl Arrivals {
    /// Returns the time for a request that arrives now.
    pub(crate) fn next(&self) -> Option<UnixNanos> {
        let mut last = self.0.lock();
        let now = cluster_runtime::since_1970().as_nanos().try_into().ok()?;
        *last = Some(after(last.unwrap_or(0), now));
        last.map(UnixNanos)
    }
}

/// Clients in JavaScript cut the time to milliseconds, and cannot page through more pins of one millisecond than a page
/// has. So a burst is spread out, over at most half of what is left of this second.
fn after(last: i64, now: i64) -> i64 {
    let limit = now + (SECOND - now % SECOND) / 2;
    now.max(last + ((limit - last) / 128).clamp(1, MILLISECOND))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_rise_and_a_burst_is_spread_within_its_second() {
        let now = 1_700_000_000 * SECOND + 100 * MILLISECOND;
        let times: Vec<_> =
            std::iter::successors(Some(after(0, now)), |last| Some(after(*last, now))).take(50_000).collect();
        assert_eq!((times[0], times[200]), (now, now + 200 * MILLISECOND));
        assert!(times.is_sorted_by(|a, b| a < b) && times[49_999] / SECOND == now / SECOND);
        // The clock was set back.
        assert_eq!(after(now, now - 60 * SECOND), now + 1);
    }
}
