//! What clients may ask for in an IPNS record, through any API.

use std::{ops::RangeInclusive, time::Duration};

/// A record that lasts less could not be renewed in time.
pub const LIFETIME: RangeInclusive<Duration> = Duration::from_secs(20)..=Duration::from_hours(24 * 3650);
/// How long resolvers may cache a record.
pub const TTL: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(24);
/// Limits how often a tenant's record is renewed, because that is not charged.
pub const LEAST_LIFETIME_OF_TENANT: Duration = Duration::from_hours(1);
