//! Tenants: their limits, and what they use (reference/tenants.md).

mod merge;

pub use merge::Ranks;
pub(crate) use merge::merge;

use crate::{
    ReplicationFactors, UnixMillis,
    pinset::{RowReader, RowWriter},
    tables::Row,
};

const DAY_MILLIS: u64 = 86_400_000;

/// A team or customer with pins of its own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tenant {
    /// How much it may pin.
    pub quota: Quota,
    /// The most copies of a pin; `None` for the peer's default.
    pub replication: Option<u64>,
    /// The most requests a second to each peer.
    pub max_requests: Option<u64>,
    /// Whether its tokens are refused.
    pub is_suspended: bool,
    /// When it was made.
    pub created: UnixMillis,
    /// Older data under its ID is not its own, because 0.4.0 gave an ID again with the name. 0 for later tenants.
    pub data_since: UnixMillis,
    /// When `replication` last changed. That applies to the existing claims.
    pub replication_changed: Option<UnixMillis>,
    /// Orders the changes of each setting, so that they outlast concurrent edits of the others.
    pub ranks: Ranks,
    /// When it was removed. The row stays, so that its pins are known to have no owner.
    pub removed: Option<UnixMillis>,
    /// Whether the removal wins over later changes. Rows that 0.4.0 has stored lack this.
    /// `tenant restore` leaves this set, so that it wins in turn.
    pub is_removal_final: bool,
}

impl Tenant {
    /// Returns the highest factors that its pins may have, which are also their default.
    pub fn factors(&self, defaults: ReplicationFactors) -> ReplicationFactors {
        let Some(max) = self.replication.and_then(|most| i32::try_from(most).ok()) else { return defaults };
        ReplicationFactors { min: if defaults.min > 0 { defaults.min.min(max) } else { max }, max }
    }
}

/// Limits on what a tenant pins.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Quota {
    /// The most bytes.
    pub max_bytes: Option<u64>,
    /// The most pins.
    pub max_pins: Option<u64>,
}

impl Quota {
    /// Checks that one more pin may be made.
    ///
    /// # Errors
    /// If `pins` is the limit or more.
    pub fn check_pins(self, pins: u64) -> Result<(), OverQuota> {
        self.max_pins
            .filter(|limit| pins >= *limit)
            .map_or(Ok(()), |limit| Err(OverQuota::Pins { limit, used: pins }))
    }

    /// Checks that `more` bytes fit beside those that are `used`.
    ///
    /// # Errors
    /// If they do not.
    pub fn check_bytes(self, used: u64, more: u64) -> Result<(), OverQuota> {
        let passed = self.max_bytes.filter(|limit| more > 0 && used.saturating_add(more) > *limit);
        passed.map_or(Ok(()), |limit| Err(OverQuota::Bytes { limit, used, more }))
    }

    pub(crate) fn write(self, to: RowWriter) -> RowWriter {
        to.optional(self.max_bytes).optional(self.max_pins)
    }

    pub(crate) fn read(from: &mut RowReader<'_>) -> Option<Self> {
        Some(Self { max_bytes: from.optional()?, max_pins: from.optional()? })
    }
}

/// A change would pass a quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OverQuota {
    /// The limit on pins.
    #[error("over the quota: the limit is {limit} pins, and there are {used}")]
    Pins {
        /// The quota.
        limit: u64,
        /// How many pins the tenant has.
        used: u64,
    },
    /// The limit on bytes.
    #[error(
        "over the quota: the limit is {limit} bytes, {used} are in use, and this needs at least {more} more, which is {} bytes too many",
used.saturating_add(*more).saturating_sub(*limit)
    )]
    Bytes {
        /// The quota.
        limit: u64,
        /// The bytes of the tenant's pins, and of its other running uploads.
        used: u64,
        /// The size of the new content, as far as it is known.
        more: u64,
    },
}

/// How the refusal begins if a tenant passes its limit on requests. Such a request has had no effect.
pub const TOO_MANY_REQUESTS: &str = "too many requests: the limit is";

/// What a tenant uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// Each request of the Pinning Service API counts as one.
    pub pins: u64,
    /// The sizes of its distinct CIDs.
    pub bytes: u64,
    /// Each size times the number of copies that the tenant asks for.
    pub bytes_with_copies: u64,
}

impl Usage {
    /// Returns the higher of each figure.
    #[must_use]
    pub fn at_least(self, other: Self) -> Self {
        Self {
            pins: self.pins.max(other.pins),
            bytes: self.bytes.max(other.bytes),
            bytes_with_copies: self.bytes_with_copies.max(other.bytes_with_copies),
        }
    }
}

/// A day in UTC, counted from 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day(pub u64);

impl Day {
    /// Returns the day of `time`.
    pub fn of(time: UnixMillis) -> Self {
        Self(time.0 / DAY_MILLIS)
    }

    /// Returns when the day begins.
    pub fn start(self) -> UnixMillis {
        UnixMillis(self.0.saturating_mul(DAY_MILLIS))
    }
}

/// The usage on a day on which it has changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DailyUsage {
    /// The highest figures of the day.
    pub peak: Usage,
    /// The last ones, which hold until the next row.
    pub last: Usage,
}

impl Row for Tenant {
    fn encode(&self) -> Vec<u8> {
        let row = self.quota.write(RowWriter::new(1)).optional(self.replication).optional(self.max_requests);
        let row =
            row.byte(self.is_suspended.into()).int(self.created.0).optional(self.removed.map(|at| at.0));
        let row = row.int(self.data_since.0).optional(self.replication_changed.map(|at| at.0));
        self.ranks.write(row.byte(self.is_removal_final.into())).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(row, 1)?;
        let quota = Quota::read(&mut row)?;
        let replication = row.optional()?;
        let max_requests = row.optional()?;
        let is_suspended = row.byte()? != 0;
        let created = UnixMillis(row.int()?);
        let removed = row.optional()?.map(UnixMillis);
        // A row of 0.4.0 ends here.
        let data_since = row.int().map_or(created, UnixMillis);
        let replication_changed = row.optional().flatten().map(UnixMillis);
        Some(Self {
            quota,
            replication,
            max_requests,
            is_suspended,
            created,
            data_since,
            replication_changed,
            removed,
            is_removal_final: row.byte() == Some(1),
            ranks: Ranks::read(&mut row),
        })
    }
}

impl Row for DailyUsage {
    fn encode(&self) -> Vec<u8> {
        let write =
            |to: RowWriter, usage: Usage| to.int(usage.pins).int(usage.bytes).int(usage.bytes_with_copies);
        [self.peak, self.last].into_iter().fold(RowWriter::new(1), write).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(row, 1)?;
        let mut read = || Some(Usage { pins: row.int()?, bytes: row.int()?, bytes_with_copies: row.int()? });
        Some(Self { peak: read()?, last: read()? })
    }
}
