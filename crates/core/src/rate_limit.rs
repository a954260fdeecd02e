//! Rate limiters. None reads a clock or sleeps: the caller passes the time, which may be virtual, and acts on the answer.
//!
//! [`TokenBucket`] refuses what exceeds a rate, and [`Pacer`] delays it. [`OncePer`] is no bucket of one token, because
//! rounding could make that wait longer than its interval.

use crate::UnixMillis;
use std::{
    ops::Range,
    time::{Duration, Instant},
};

/// A reading of a clock: the state machines get the wall clock, and other code has a monotonic one.
pub trait Moment: Copy {
    /// Returns the time from `earlier` to `self`, or zero if the clock has gone back.
    fn since(self, earlier: Self) -> Duration;
}

impl Moment for Instant {
    fn since(self, earlier: Self) -> Duration {
        self.saturating_duration_since(earlier)
    }
}

impl Moment for UnixMillis {
    fn since(self, earlier: Self) -> Duration {
        UnixMillis::since(self, earlier)
    }
}

/// A token bucket. Its rate and capacity come with each refill, because both can change at any time.
#[derive(Debug)]
pub struct TokenBucket<T> {
    tokens: f64,
    refilled: Option<T>,
}

impl<T: Moment> TokenBucket<T> {
    /// Makes a bucket that holds `tokens`. It gains more from its first refill on.
    pub fn holding(tokens: f64) -> Self {
        Self { tokens, refilled: None }
    }

    /// Adds the tokens for the time since the last refill.
    pub fn refill(&mut self, now: T, per_second: f64, capacity: f64) {
        let passed = self.refilled.replace(now).map_or(Duration::ZERO, |last| now.since(last));
        self.tokens = (self.tokens + passed.as_secs_f64() * per_second).min(capacity);
    }

    /// Returns whether a whole token is left.
    pub fn has_token(&self) -> bool {
        self.tokens >= 1.0
    }

    /// Takes a token, and returns whether there was one.
    pub fn take(&mut self) -> bool {
        let has_token = self.has_token();
        if has_token {
            self.tokens -= 1.0;
        }
        has_token
    }
}

/// Gives transfers their turns, one after the other, so that together they keep to a rate.
#[derive(Debug, Default)]
pub struct Pacer {
    reserved_until: Option<Instant>,
}

impl Pacer {
    /// Reserves the time that `bytes` take at `per_second`, which must not be 0. A pause since the last turn is made up
    /// for if it is shorter than `burst`.
    pub fn reserve(
        &mut self,
        now: Instant,
        bytes: usize,
        per_second: u64,
        burst: Duration,
    ) -> Range<Instant> {
        let start = self.reserved_until.filter(|until| *until + burst > now).unwrap_or(now);
        start..*self.reserved_until.insert(start + Duration::from_secs_f64(bytes as f64 / per_second as f64))
    }
}

/// Lets something happen at most once per interval, such as a warning that would otherwise flood the log.
#[derive(Debug)]
pub struct OncePer {
    interval: Duration,
    last: Option<Instant>,
    suppressed: u64,
}

impl OncePer {
    /// The first occurrence is due at once.
    pub fn new(interval: Duration) -> Self {
        Self { interval, last: None, suppressed: 0 }
    }

    /// The first occurrence is due one `interval` after `start`.
    pub fn after(interval: Duration, start: Instant) -> Self {
        Self { last: Some(start), ..Self::new(interval) }
    }

    /// Returns `None` if this occurrence is to be suppressed, and otherwise how many were since the last one that was due.
    pub fn due(&mut self, now: Instant) -> Option<u64> {
        if self.last.is_some_and(|last| now.since(last) < self.interval) {
            self.suppressed += 1;
            return None;
        }
        self.last = Some(now);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_mins(1);

    #[test]
    fn a_bucket_fills_up_to_its_capacity_and_not_while_the_clock_goes_back() {
        let mut bucket = TokenBucket::holding(2.0);
        let taken = [1000, 1350, 1450, 60_000, 0].map(|millis| {
            bucket.refill(UnixMillis(millis), 10.0, 5.0);
            (0..100).filter(|_| bucket.take()).count()
        });
        assert_eq!(taken, [2, 3, 1, 5, 0]);
    }

    #[test]
    fn turns_follow_each_other_and_only_a_short_pause_is_made_up_for() {
        let mut pacer = Pacer::default();
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let turns = [0, 0, 5, 66].map(|second| pacer.reserve(at(second), 2000, 1000, MINUTE));
        assert_eq!(turns, [at(0)..at(2), at(2)..at(4), at(4)..at(6), at(66)..at(68)]);
    }

    #[test]
    fn one_occurrence_a_minute_is_due() {
        let start = Instant::now();
        let due = |mut limit: OncePer| {
            [0, 0, 1, 59, 60, 61, 119].map(|second| limit.due(start + Duration::from_secs(second)))
        };
        assert_eq!(due(OncePer::new(MINUTE)), [Some(0), None, None, None, Some(3), None, None]);
        assert_eq!(due(OncePer::after(MINUTE, start)), [None, None, None, None, Some(4), None, None]);
    }
}
