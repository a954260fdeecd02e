//! The time that the writers agree on, as the store keeps it.

use super::TOLERANCE;
use crate::{
    UnixMillis,
    pinset::{RowReader, RowWriter},
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};
use std::time::Duration;

const VERSION: u8 = 1;

/// Key of the row in [`Tree::Meta`].
const KEY: &[u8] = b"agreed-time";

/// How far the stored time may lag. It must stay well below [`TOLERANCE`].
const STORED_EVERY: Duration = Duration::from_mins(2);

/// The last time on which the writers have agreed. By default, no time has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AgreedTime {
    pub(super) time: UnixMillis,
    /// Whether this peer's clock counts from then on, for up to [`TOLERANCE`].
    is_running: bool,
    /// A clock that shows less has gone back. Any clock may lower `time`, to be safe, but only a majority lowers this.
    pub(super) passed: UnixMillis,
    /// What a credible clock showed that is ahead of this peer's; 0 without one.
    pub(super) later_clock: UnixMillis,
}

impl AgreedTime {
    /// Says that this peer's clock was right at `time`.
    pub fn running(time: UnixMillis) -> Self {
        Self { time, is_running: true, passed: time, later_clock: UnixMillis(0) }
    }

    /// Says that nothing later than `time` is known to have passed.
    pub fn stopped(time: UnixMillis) -> Self {
        Self { time, is_running: false, passed: time, later_clock: UnixMillis(0) }
    }

    /// Returns the time that has surely passed when this peer's clock shows `now`.
    pub fn at(self, now: UnixMillis) -> UnixMillis {
        let is_believed = self.is_running && now.since(self.time) <= TOLERANCE;
        if is_believed { now } else { now.min(self.time) }
    }

    /// Returns the last time that a majority has seen pass.
    pub fn passed(self) -> UnixMillis {
        self.passed
    }

    /// Returns whether it differs enough from the `stored` time to be worth a write.
    pub fn outdates(self, stored: Self) -> bool {
        let times =
            [(self.time, stored.time), (self.passed, stored.passed), (self.later_clock, stored.later_clock)];
        let is_apart =
            |(new, old): (UnixMillis, UnixMillis)| new.since(old).max(old.since(new)) >= STORED_EVERY;
        self.is_running != stored.is_running || times.into_iter().any(is_apart)
    }

    /// Reads it; `None` if no peer of this release has run on the store.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot) -> Result<Option<Self>, StoreError> {
        let decode = |row: Vec<u8>| {
            let mut row = RowReader::new(&row, VERSION)?;
            Some(Self {
                time: UnixMillis(row.int()?),
                is_running: row.byte()? != 0,
                passed: UnixMillis(row.int()?),
                later_clock: UnixMillis(row.int()?),
            })
        };
        Ok(view.get(Tree::Meta, KEY)?.and_then(decode))
    }

    /// Stores it without a sync. A crash leaves an earlier time, which only delays things.
    ///
    /// # Errors
    /// When the store fails.
    pub fn store(self, store: &dyn Datastore) -> Result<(), StoreError> {
        let row = RowWriter::new(VERSION).int(self.time.0).byte(self.is_running.into()).int(self.passed.0);
        let mut batch = Batch::new();
        batch.put(Tree::Meta, KEY, row.int(self.later_clock.0).finish());
        store.commit(batch, Durability::Lazy)
    }
}

/// Returns the time by which things end, if this peer's clock shows `now`. Whatever deletes by age asks this, not the clock.
///
/// # Errors
/// When the store fails.
pub fn expiry_time(view: &dyn Snapshot, now: UnixMillis) -> Result<UnixMillis, StoreError> {
    Ok(AgreedTime::read(view)?.map_or(now, |agreed| agreed.at(now)))
}

/// Returns the latest time that may be right, if this peer's clock shows `now`. A removal that is dated too early could not be undone.
///
/// # Errors
/// When the store fails.
pub fn removal_time(view: &dyn Snapshot, now: UnixMillis) -> Result<UnixMillis, StoreError> {
    Ok(AgreedTime::read(view)?.map_or(now, |agreed| now.max(agreed.later_clock)))
}
