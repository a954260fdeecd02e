//! Configuration of the pin tracker.

use crate::Backoff;
use std::time::Duration;

/// Concurrency limits and timing settings for the pin tracker.
#[derive(Debug, Clone, Copy)]
pub struct TrackerConfig {
    /// Maximum number of concurrent pin requests, including those still checking whether the daemon already has the
    /// pin.
    pub concurrent_pins: usize,
    /// So many more pin requests may run while the pins turn out to be small, for a daemon that handles these in groups.
    pub more_small_pins: usize,
    /// How many of the pin requests may be for the claims of one owner.
    pub pins_of_one_owner: usize,
    /// So many more while its pins turn out to be small.
    pub more_small_pins_of_one_owner: usize,
    /// Maximum number of concurrent unpin requests.
    pub concurrent_unpins: usize,
    /// Limit on the checks that run at the same time. A check asks the daemon whether it still has a pin.
    pub concurrent_checks: usize,
    /// Back-off for retrying failed requests.
    pub backoff: Backoff,
    /// Target duration of one pass that verifies every pinned CID against the daemon. With many pins,
    /// `checks_per_second` makes a pass take longer.
    pub check_pass: Duration,
    /// Maximum rate at which the tracker checks that pinned CIDs are still on the IPFS daemon.
    pub checks_per_second: u32,
    /// Maximum number of queued pins to look up on the daemon individually. Beyond this, it is cheaper to list all of
    /// the daemon's pins once.
    pub look_up_each: u64,
}

impl Default for TrackerConfig {
    fn default() -> Self {
        Self {
            concurrent_pins: 10,
            more_small_pins: 0,
            pins_of_one_owner: 5,
            more_small_pins_of_one_owner: 0,
            concurrent_unpins: 4,
            concurrent_checks: 2,
            backoff: Backoff { first: Duration::from_secs(5), max: Duration::from_secs(12 * 60) },
            check_pass: Duration::from_secs(600),
            checks_per_second: 200,
            look_up_each: 1000,
        }
    }
}
