//! Exponential back-off between retries.

use std::time::Duration;

/// Exponential back-off: the delay between retries doubles after each failure, up to a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    /// The pause after the first failure.
    pub first: Duration,
    /// The longest pause.
    pub max: Duration,
}

impl Backoff {
    /// Returns the pause after `failures` failures in a row.
    pub fn after(&self, failures: u32) -> Duration {
        let times = 1u32.checked_shl(failures.saturating_sub(1)).unwrap_or(u32::MAX);
        self.first.saturating_mul(times).min(self.max)
    }

    /// Like [`Backoff::after`], but with ±25% jitter derived from `random`, so that requests that failed together are
    /// not all retried together.
    pub fn spread_after(&self, failures: u32, random: u64) -> Duration {
        // Pick a jitter factor between 75% and 125%, in thousandths.
        let permille = 750 + u32::try_from(random % 501).unwrap_or(0);
        self.after(failures).saturating_mul(permille) / 1000
    }

    /// Doubles `pause`, up to `max`. For callers that track the previous delay instead of a failure count.
    pub fn longer(&self, pause: Duration) -> Duration {
        pause.saturating_mul(2).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff { first: Duration::from_secs(4), max: Duration::from_secs(60) };

    #[test]
    fn pauses_double_up_to_the_limit() {
        let seconds = [1, 2, 3, 4, 5, 30, 32, 33, u32::MAX].map(|failures| BACKOFF.after(failures).as_secs());
        assert_eq!(seconds, [4, 8, 16, 32, 60, 60, 60, 60, 60]);
        assert_eq!(BACKOFF.after(0), BACKOFF.first);
        let mut pause = BACKOFF.first;
        for failures in 1..40 {
            assert_eq!(pause, BACKOFF.after(failures));
            pause = BACKOFF.longer(pause);
        }
    }

    #[test]
    fn pauses_are_spread_by_a_quarter_either_way() {
        let millis = |failures, random| BACKOFF.spread_after(failures, random).as_millis();
        assert_eq!((millis(1, 0), millis(1, 250), millis(1, 500)), (3000, 4000, 5000));
        assert_eq!((millis(1, 501), millis(9, 500), millis(u32::MAX, 0)), (3000, 75_000, 45_000));
    }

    #[test]
    fn a_limit_below_the_first_pause_holds() {
        let short = Backoff { first: Duration::from_secs(9), max: Duration::from_secs(2) };
        assert_eq!((short.after(1), short.longer(short.first)), (short.max, short.max));
    }
}
