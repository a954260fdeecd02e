//! The wall clock, and a steady clock for intervals.

use cluster_core::UnixMillis;
use std::{
    sync::LazyLock,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

/// The same moment on a monotonic clock and on the wall clock. [`steady_now`] counts from it.
static ANCHOR: LazyLock<(Instant, UnixMillis)> = LazyLock::new(|| (Instant::now(), now()));

/// Reads the wall clock. A clock before 1970 counts as 1970.
pub fn now() -> UnixMillis {
    #[cfg(feature = "simulation")]
    if let Some(now) = crate::simulation::wall_now() {
        return now;
    }
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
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

#[cfg(test)]
mod tests {
    use super::{now, steady_now};
    use std::time::Duration;

    #[test]
    fn the_steady_clock_starts_at_the_wall_clock() {
        let began = steady_now();
        assert!(now().since(began).max(began.since(now())) < Duration::from_secs(60));
        std::thread::sleep(Duration::from_millis(20));
        assert!(steady_now().since(began) >= Duration::from_millis(19));
    }
}
