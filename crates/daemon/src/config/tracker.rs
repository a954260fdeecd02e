//! The `pin_tracker.stateless`, `monitor.pubsubmon` and `allocator.balanced` sections
//! (reference/configuration.md#all-keys).

use super::{
    declaration::keys,
    key::{HOUR, SECOND, key},
    walk::Walk,
};
use std::time::Duration;

keys! {
    /// Settings of the pin tracker.
    pub struct TrackerConfig {
        /// Without effect: pins wait on the disk, without a limit.
        max_pin_queue_size: usize = key(1_000_000)
            .hidden()
            .without_effect("pins wait on the disk, without a limit"),
        /// How many pins the IPFS daemon works on at the same time.
        concurrent_pins: usize = key(10),
        /// Pins younger than this go first, unless they failed more than priority_pin_max_retries times.
        priority_pin_max_age: Duration = key(24 * HOUR),
        /// How often a young pin may fail and still go first.
        priority_pin_max_retries: u32 = key(5),
    }
}

keys! {
    /// Settings of the monitor.
    pub struct MonitorConfig {
        /// How often to look for metrics that have expired.
        check_interval: Duration = key(15 * SECOND),
    }
}

keys! {
    /// Settings of the allocator.
    pub struct AllocatorConfig {
        /// Metrics that decide which peers get a pin, the most important one first.
        allocate_by: Vec<String> = key(vec!["tag:group".to_owned(), "freespace".to_owned()]),
    }
    rules Self::check;
}

impl AllocatorConfig {
    /// Returns the settings used if the file has no `allocator.balanced` section: allocate by free space only
    /// (reference/cluster-service.md#daemon).
    pub(super) fn without_section() -> Self {
        Self { allocate_by: vec!["freespace".to_owned()] }
    }

    fn check(&self, walk: &mut Walk<'_>) {
        if self.allocate_by.is_empty() {
            walk.reject("allocate_by", "an empty list", "at least one metric such as \"freespace\"");
        }
    }
}
