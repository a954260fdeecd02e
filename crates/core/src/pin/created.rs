//! When a CID was first pinned (reference/pinning-service-api.md#the-time-of-creation).

use super::Pin;
use crate::{UnixMillis, UnixSeconds, metric::UnixNanos};
use sha2::{Digest, Sha256};

impl Pin {
    /// Returns when the CID was first pinned, as a time that no other pin has.
    ///
    /// Pins from Go peers, imports and older releases have only a timestamp in whole seconds. Their fraction is derived
    /// from the CID, which gives the same result on every peer.
    pub fn created_at(&self) -> UnixNanos {
        self.created.unwrap_or_else(|| {
            let digest = Sha256::digest(self.key().as_bytes());
            let number = digest.iter().take(8).fold(0, |number: u64, byte| number << 8 | u64::from(*byte));
            // Never 0, so that the exclusive filter `after=<whole second>` matches all pins of that second.
            let nanos = i64::try_from(number % 999_999_999).unwrap_or_default() + 1;
            let second = UnixNanos::from_millis(self.timestamp.unwrap_or_default().millis());
            UnixNanos(second.0.saturating_add(nanos))
        })
    }

    /// Returns the second of [`Pin::created_at`]; `None` if the pin has no time at all.
    pub fn created_second(&self) -> Option<UnixSeconds> {
        self.created.map(|at| at.millis().seconds()).or(self.timestamp)
    }

    /// Returns the start of [`Pin::created_second`], which listings show, filter and sort by.
    pub fn created_millis(&self) -> Option<UnixMillis> {
        self.created_second().map(UnixSeconds::millis)
    }

    /// Returns the `created` of a pin that takes this one's place; `None` if this one has no time at all.
    pub fn inherited_creation(&self) -> Option<UnixNanos> {
        self.created_second().map(|_| self.created_at())
    }
}
