//! The wall clock, and a monotonic clock for measuring intervals.

use cluster_core::UnixMillis;
use std::{
    sync::LazyLock,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

/// Simultaneous readings of the monotonic clock and the wall clock, used as the reference point of [`steady_now`].
static ANCHOR: LazyLock<(Instant, UnixMillis)> = LazyLock::new(|| (Instant::now(), now()));

/// Returns the wall-clock time. Times before 1970 are clamped to the Unix epoch.
pub fn now() -> UnixMillis {
    UnixMillis(u64::try_from(since_1970().as_millis()).unwrap_or(u64::MAX))
}

/// Like [`now`], with all the precision of the clock.
pub fn since_1970() -> Duration {
    #[cfg(feature = "simulation")]
    if let Some(now) = crate::simulation::wall_now() {
        return Duration::from_millis(now.0);
    }
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Reads a monotonic clock that starts at the wall-clock time. Use it for intervals, since a wall-clock timer fires
/// late if the clock is set back. Never persist its readings or send them to other peers.
pub fn steady_now() -> UnixMillis {
    #[cfg(feature = "simulation")]
    if let Some(now) = crate::simulation::steady_now() {
        return now;
    }
    let (began, wall) = *ANCHOR;
    wall.plus(began.elapsed())
}

/// Waits until `then`; for ever if it is `None`.
pub async fn until(then: Option<tokio::time::Instant>) {
    match then {
        Some(then) => tokio::time::sleep_until(then).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steady_clock_starts_at_the_wall_clock_and_follows_the_monotonic_one() {
        assert!(now().0.abs_diff(steady_now().0) < 60_000);
        let (began, wall) = *ANCHOR;
        // Otherwise a clock that stands still would pass.
        std::thread::sleep(Duration::from_millis(2));
        assert!([wall.plus(began.elapsed()), steady_now(), wall.plus(began.elapsed())].is_sorted());
    }
}
