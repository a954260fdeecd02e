//! Creation times in the Pinning Service API.

use cluster_api_types::Timestamp;
use cluster_core::{Pin, UnixMillis, UnixSeconds};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A pin's `created` timestamp, or a time that a query compares it with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Created {
    seconds: i64,
    nanos: u32,
}

impl Created {
    pub(crate) fn of(pin: &Pin) -> Self {
        Self::since_epoch(Duration::from_nanos(pin.created_at().0.unsigned_abs()))
    }

    pub(crate) fn now() -> Self {
        Self::since_epoch(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
    }

    fn since_epoch(time: Duration) -> Self {
        Self { seconds: signed(UnixSeconds(time.as_secs())), nanos: time.subsec_nanos() }
    }

    fn duration(self) -> Duration {
        Duration::new(u64::try_from(self.seconds).unwrap_or_default(), self.nanos)
    }

    pub(crate) fn plus(self, time: Duration) -> Self {
        Self::since_epoch(self.duration().saturating_add(time))
    }

    /// Returns how long it is until this time.
    pub(crate) fn time_left(self) -> Duration {
        self.duration().saturating_sub(Self::now().duration())
    }

    pub(crate) fn seconds(self) -> i64 {
        self.seconds
    }

    /// Returns whether the two timestamps are equal when truncated to milliseconds.
    pub(crate) fn is_same_millisecond(self, other: Self) -> bool {
        (self.seconds, self.nanos / 1_000_000) == (other.seconds, other.nanos / 1_000_000)
    }

    /// Returns the creation time rounded down to a whole second.
    pub(crate) fn second(self) -> UnixMillis {
        UnixSeconds(u64::try_from(self.seconds).unwrap_or_default()).millis()
    }

    pub(crate) fn next_second(self) -> UnixMillis {
        UnixSeconds(u64::try_from(self.seconds.saturating_add(1)).unwrap_or_default()).millis()
    }
}

/// Returns a pin's creation time in Unix seconds, or 0 if it has none, so that it sorts as oldest.
pub(crate) fn whole_seconds(pin: &Pin) -> i64 {
    signed(pin.created_second().unwrap_or_default())
}

fn signed(second: UnixSeconds) -> i64 {
    i64::try_from(second.0).unwrap_or(i64::MAX)
}

impl From<Timestamp> for Created {
    fn from(time: Timestamp) -> Self {
        Self { seconds: time.unix_seconds(), nanos: time.subsec_nanos() }
    }
}

impl From<Created> for Timestamp {
    fn from(created: Created) -> Self {
        let second = Timestamp::from(UnixSeconds(u64::try_from(created.seconds).unwrap_or_default()));
        Self::from_unix(second.unix_seconds(), created.nanos)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fraction_follows_from_the_cid_alone() {
        let made = |cid: &str| {
            let pin = Pin { timestamp: Some(UnixSeconds(1_769_854_830)), ..Pin::new(cid.parse().unwrap()) };
            Timestamp::from(Created::of(&pin)).to_string()
        };
        // The fraction of a second is derived from the CID. All peers must derive the same value, in every release.
        assert_eq!(made("bafkqaaa"), "2026-01-31T10:20:30.765583328Z");
        assert_ne!(made("bafkqaalb"), made("bafkqaaa"));
    }
}
