//! Rate-limits requests while the IPFS daemon is unreachable (reference/behaviour.md#calls-to-ipfs).
//!
//! The limiters of `cluster_core::rate_limit` give each request its time in advance. Here the queue must empty as soon as the
//! daemon answers again.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep_until},
};

/// Number of consecutive failures tolerated before requests are throttled.
const TOLERATED_FAILURES: u32 = 10;

/// Minimum interval between requests while the daemon is unreachable.
const INTERVAL: Duration = Duration::from_secs(1);

/// Limits requests to one per second after more than ten consecutive transport failures. Once the daemon responds
/// again, all waiting requests are released within a second.
#[derive(Debug)]
pub(crate) struct Throttle {
    /// A single-permit semaphore that queues throttled requests. The permit holder is sent next.
    first: Semaphore,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    failures: u32,
    /// The error message of the most recent failure.
    cause: String,
    /// When the next request may be sent; `None` unless throttling.
    next: Option<Instant>,
}

impl Throttle {
    pub(crate) fn new() -> Self {
        Self { first: Semaphore::new(1), state: Mutex::default() }
    }

    /// Waits until the throttle allows a request to be sent.
    ///
    /// # Cancel safety
    /// Dropping the future does not use up a time slot.
    pub(crate) async fn pass(&self) {
        if self.state.lock().next.is_none() {
            return;
        }
        // This cannot fail, because nobody closes the semaphore.
        let _first = self.first.acquire().await;
        while let Some(next) = self.take_turn() {
            sleep_until(next).await;
        }
    }

    /// Records a transport failure, and starts throttling after too many consecutive failures.
    pub(crate) fn failed(&self, cause: &str) {
        let mut state = self.state.lock();
        cause.clone_into(&mut state.cause);
        state.failures = state.failures.saturating_add(1);
        if state.failures > TOLERATED_FAILURES && state.next.is_none() {
            state.next = Some(Instant::now() + INTERVAL);
            tracing::warn!(
                target: "ipfshttp",
                failures = state.failures,
                "cannot reach the IPFS daemon; sending it only one request per second until it answers"
            );
        }
    }

    /// Returns the most recent transport error if requests are being throttled, otherwise `None`.
    pub(crate) fn last_error(&self) -> Option<String> {
        let state = self.state.lock();
        state.next.map(|_| state.cause.clone())
    }

    /// Resets the failure count and stops throttling. Called for any response from the daemon, even an error.
    pub(crate) fn answered(&self) {
        let mut state = self.state.lock();
        state.failures = 0;
        if state.next.take().is_some() {
            tracing::info!(target: "ipfshttp", "the IPFS daemon can be reached again");
        }
    }

    /// Claims a time slot and returns `None` if a request may be sent now. Otherwise returns the time of the next slot.
    fn take_turn(&self) -> Option<Instant> {
        let mut state = self.state.lock();
        let next = state.next?;
        let now = Instant::now();
        if now < next {
            return Some(next);
        }
        state.next = Some(now + INTERVAL);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    /// Simulates `count` consecutive failing requests, and returns the time elapsed on tokio's paused clock.
    async fn failing(throttle: &Throttle, count: u32) -> Duration {
        let start = Instant::now();
        for _ in 0..count {
            throttle.pass().await;
            throttle.failed("connection refused");
        }
        start.elapsed()
    }

    /// Returns whether `duration` is within 100 ms of the expected number of seconds.
    fn about(duration: Duration, seconds: u64) -> bool {
        duration.abs_diff(Duration::from_secs(seconds)) < Duration::from_millis(100)
    }

    #[tokio::test(start_paused = true)]
    async fn requests_are_spaced_out_after_more_than_ten_failures() {
        let throttle = Throttle::new();
        assert_eq!(failing(&throttle, 11).await, Duration::ZERO);
        let five = failing(&throttle, 5).await;
        assert!(about(five, 5), "{five:?}");
        throttle.answered();
        assert_eq!(failing(&throttle, 11).await, Duration::ZERO);
        let one = failing(&throttle, 1).await;
        assert!(about(one, 1), "{one:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn failures_with_a_success_between_them_do_not_count() {
        let throttle = Throttle::new();
        for _ in 0..5 {
            assert_eq!(failing(&throttle, 10).await, Duration::ZERO);
            throttle.answered();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn after_one_success_all_requests_pass() {
        let throttle = Arc::new(Throttle::new());
        failing(&throttle, 11).await;
        let start = Instant::now();
        let waiting: Vec<_> = (0..100)
            .map(|_| {
                let throttle = throttle.clone();
                tokio::spawn(async move {
                    throttle.pass().await;
                    throttle.answered();
                })
            })
            .collect();
        for task in waiting {
            task.await.unwrap();
        }
        let took = start.elapsed();
        assert!(about(took, 1), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_dropped_wait_uses_up_no_turn() {
        let throttle = Throttle::new();
        failing(&throttle, 11).await;
        let start = Instant::now();
        for _ in 0..20 {
            let wait = tokio::time::timeout(Duration::from_millis(10), throttle.pass());
            assert!(wait.await.is_err());
        }
        throttle.pass().await;
        let took = start.elapsed();
        assert!(about(took, 1), "{took:?}");
    }
}
