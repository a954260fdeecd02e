//! Limits and timing settings of the CRDT engine.

use cluster_core::Backoff;
use std::time::Duration;

/// When to pack pending operations into a delta (reference/configuration.md#consensuscrdt).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Batching {
    /// Pack as soon as this many operations are pending.
    pub max_size: u64,
    /// Pack as soon as the oldest pending operation has waited this long.
    pub max_age: Duration,
}

impl Batching {
    /// Returns `None` (no batching) unless both settings are greater than zero.
    pub fn new(max_size: u64, max_age: Duration) -> Option<Self> {
        (max_size > 0 && !max_age.is_zero()).then_some(Self { max_size, max_age })
    }
}

/// Limits and timing settings of the CRDT engine.
#[derive(Debug, Clone)]
pub struct EngineConfig {
    /// Time between two broadcasts of the heads, on average.
    pub rebroadcast_interval: Duration,
    /// Minimum interval between announcements of this peer's new blocks, since each announcement costs every peer a
    /// signature check. Blocks written in between are reachable from the next announced head.
    pub announce_interval: Duration,
    /// When to pack pending operations; with `None`, each operation is packed as soon as it is accepted.
    pub batching: Option<Batching>,
    /// Time that a slow peer (such as a Go peer) needs to process one delta. While one is connected, the cluster as a
    /// whole writes at most one delta per this interval, and operations accumulate in between.
    pub slow_delta_time: Duration,
    /// Interval between scans for missing blocks; `None` disables the scans.
    pub repair_interval: Option<Duration>,
    /// Maximum number of missing blocks requested at the same time, not counting heads.
    pub max_wants: usize,
    /// A request for a block fails after this time.
    pub fetch_timeout: Duration,
    /// Back-off for retrying the fetch of a missing block.
    pub retries: Backoff,
    /// How long the initial fetch of the DAG may go without receiving a block. After that, pending operations are
    /// packed without waiting for the fetch to finish.
    pub stall_timeout: Duration,
    /// A peer that lacks this many rows or blocks reconciles, instead of fetching the blocks.
    pub far_behind: u64,
    /// So does a peer that has waited this long for a block, if a partner has what it waits for.
    pub stuck_after: Duration,
    /// Whether the peer fetches the blocks too after a reconciliation, as long as the history was never pruned.
    pub keeps_history: bool,
    /// A follower drops its history once the writers have lacked one of its heads, or of its changes, for this long.
    pub lost_history_after: Option<Duration>,
}

impl EngineConfig {
    /// Returns the defaults for a follower or a writer.
    pub fn of_role(is_follower: bool) -> Self {
        let lost_history_after = is_follower.then_some(Duration::from_secs(10));
        Self { keeps_history: !is_follower, lost_history_after, ..Self::default() }
    }
}

impl Default for EngineConfig {
    fn default() -> Self {
        Self {
            rebroadcast_interval: Duration::from_secs(60),
            announce_interval: Duration::from_millis(10),
            batching: None,
            slow_delta_time: Duration::from_nanos(1_000_000_000 / 30),
            repair_interval: None,
            max_wants: 32,
            fetch_timeout: Duration::from_secs(30),
            retries: Backoff { first: Duration::from_secs(1), max: Duration::from_secs(120) },
            stall_timeout: Duration::from_secs(60),
            far_behind: 5000,
            stuck_after: Duration::from_secs(5),
            keeps_history: true,
            lost_history_after: None,
        }
    }
}
