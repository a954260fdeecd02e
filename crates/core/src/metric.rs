//! Metrics, which peers broadcast about themselves (internals/wire-protocol.md#metric-messages,
//! reference/behaviour.md#metrics-of-peers).

use crate::UnixMillis;
use libp2p_identity::PeerId;

/// Name of the heartbeat metric. With the Merkle-CRDT, a peer is a cluster member as long as its latest ping is valid.
pub const PING: &str = "ping";

/// The name of a metric that holds a tag is this, followed by the key of the tag.
pub const TAG_PREFIX: &str = "tag:";

/// Name of the metric for the bytes that a peer can still store.
pub const FREE_SPACE: &str = "freespace";

/// Name of the metric for the bytes that a peer stores.
pub const REPO_SIZE: &str = "reposize";

/// Nanoseconds since the Unix epoch, the timestamp format used in metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct UnixNanos(pub i64);

impl UnixNanos {
    /// Converts from milliseconds, saturating.
    pub fn from_millis(at: UnixMillis) -> Self {
        Self(i64::try_from(at.0).unwrap_or(i64::MAX).saturating_mul(1_000_000))
    }

    /// Converts to milliseconds, rounding down; times before the epoch become the epoch.
    pub fn millis(self) -> UnixMillis {
        UnixMillis(u64::try_from(self.0 / 1_000_000).unwrap_or(0))
    }
}

/// A value that a peer reports about itself, such as its free disk space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Metric {
    /// The name, such as `ping`, `freespace` or `tag:group`.
    pub name: String,
    /// The peer that the metric describes, which is also its sender.
    pub peer: PeerId,
    /// The measured value, as a string. Its meaning depends on `name`.
    pub value: String,
    /// When the metric expires, by the clock of the peer that sent it.
    pub expires: UnixNanos,
    /// Whether the sender marked the value as valid. Invalid metrics are not used.
    pub valid: bool,
    /// Weight for ranking peers during pin allocation; higher is preferred.
    pub weight: i64,
    /// Whether allocation groups peers by this metric's value (a region, say) and spreads pins across the groups.
    pub partitionable: bool,
    /// When the metric arrived on this peer. The monitor sets it; until then it is 0.
    pub received_at: UnixNanos,
}

impl Metric {
    /// Returns whether the metric is marked valid and has not expired at `now`.
    pub fn counts_at(&self, now: UnixMillis) -> bool {
        self.valid && UnixNanos::from_millis(now) <= self.expires
    }
}

/// Whether the disk metric reports free or used space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskMetric {
    /// Free space in bytes. Allocation prefers peers with more free space.
    FreeSpace,
    /// Repository size in bytes. Allocation prefers peers with smaller repositories.
    RepoSize,
}
