//! The planner's settings.

use crate::PeerId;
use std::time::Duration;

/// The planner's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannerConfig {
    /// This peer.
    pub local: PeerId,
    /// Whether the copies of lost peers are replaced.
    pub heals: bool,
    /// A peer that is silent for this long is lost.
    pub grace_period: Duration,
    /// How long Go peers are given to repin their share of a silent peer's pins.
    pub turn_of_others: Duration,
    /// How long a ping is valid.
    pub ping_lifetime: Duration,
    /// The most copies in flight.
    pub max_copies: u64,
    /// The most bytes in flight. A larger pin moves alone.
    pub max_bytes: u64,
}
