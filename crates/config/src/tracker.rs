//! The `pin_tracker.stateless`, `monitor.pubsubmon` and `allocator.balanced` sections
//! (reference/configuration.md#all-keys).

use crate::notation::{AtLeast, HOUR, PositiveDuration, SECOND};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::time::Duration;

/// Settings of the pin tracker.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TrackerConfig {
    /// Without effect: pins wait on the disk, without a limit.
    #[default(1_000_000)]
    #[serde(with = "AtLeast::<1>")]
    #[schemars(extend("hidden" = true))]
    pub max_pin_queue_size: usize,
    /// How many pins the IPFS daemon works on at the same time.
    #[default(10)]
    #[serde(with = "AtLeast::<1>")]
    pub concurrent_pins: usize,
    /// Pins younger than this go first, unless they failed more than priority_pin_max_retries times.
    #[default(24 * HOUR)]
    #[serde(with = "PositiveDuration")]
    pub priority_pin_max_age: Duration,
    /// How often a young pin may fail and still go first.
    #[default(5)]
    #[serde(with = "AtLeast::<1>")]
    pub priority_pin_max_retries: u32,
}

/// Settings of the monitor.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct MonitorConfig {
    /// How often to look for metrics that have expired.
    #[default(15 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub check_interval: Duration,
}

/// Settings of the allocator.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct AllocatorConfig {
    /// Metrics that decide which peers get a pin, the most important one first.
    #[default(vec!["tag:group".to_owned(), "freespace".to_owned()])]
    pub allocate_by: Vec<String>,
}

impl AllocatorConfig {
    /// Returns the settings used if the file has no `allocator.balanced` section: allocate by free space only
    /// (reference/cluster-service.md#daemon).
    pub(crate) fn without_section() -> Self {
        Self { allocate_by: vec!["freespace".to_owned()] }
    }
}
