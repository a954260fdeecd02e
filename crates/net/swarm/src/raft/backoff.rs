//! The back-off before retrying a peer after a stream failure.

use cluster_core::Backoff;
use std::time::Duration;
use tokio::time::Instant;

/// Back-off for consecutive failures. The maximum is short because a recovered member may not dial us, in
/// which case we cannot reach it until the back-off expires.
pub(super) const RETRIES: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(2) };

#[derive(Debug, Default)]
pub(super) struct BackoffState {
    failures: u32,
    until: Option<Instant>,
}

impl BackoffState {
    /// Resets the back-off once the peer is reachable again.
    pub(super) fn end(&mut self) {
        *self = Self::default();
    }

    /// Starts a back-off period, which grows with each consecutive failure.
    pub(super) fn grow(&mut self, now: Instant) {
        self.failures = self.failures.saturating_add(1);
        self.until = Some(now + RETRIES.after(self.failures));
    }

    /// Returns whether the back-off is still in effect at `now`.
    pub(super) fn holds(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| now < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_a_limit_and_end_at_once() {
        let mut backoff = BackoffState::default();
        let now = Instant::now();
        assert!(!backoff.holds(now));
        for expected in [50, 100, 200, 400, 800, 1600, 2000, 2000] {
            backoff.grow(now);
            let end = now + Duration::from_millis(expected);
            assert!(backoff.holds(end - Duration::from_millis(1)) && !backoff.holds(end), "{expected}");
        }
        (0..100).for_each(|_| backoff.grow(now));
        assert!(!backoff.holds(now + RETRIES.max));
        backoff.end();
        assert!(!backoff.holds(now));
        backoff.grow(now);
        assert!(!backoff.holds(now + RETRIES.first));
    }
}
