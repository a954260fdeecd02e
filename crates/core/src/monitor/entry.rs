//! A stored metric, and the limits on the size of metrics.

use crate::{Metric, UnixMillis, metric::UnixNanos};

/// Maximum number of peers for which metrics are stored.
pub const MAX_PEERS: usize = 10_000;

/// Maximum number of distinct metric names per peer.
pub const MAX_NAMES: usize = 64;

/// Maximum length of a metric's name, in bytes.
pub const MAX_NAME_LEN: usize = 256;

/// Maximum length of a metric's value, in bytes.
pub const MAX_VALUE_LEN: usize = 64 * 1024;

/// Memory budget for all metrics, in bytes. Each metric is charged the length of its name and value, plus
/// [`ENTRY_LEN`]. [`MAX_PEERS`] peers with the usual four metrics each use less than half the budget.
pub const MAX_TOTAL_LEN: usize = 64 * 1024 * 1024;

/// Generous estimate of the per-metric memory overhead in bytes, excluding name and value.
pub const ENTRY_LEN: usize = 512;

/// Why the monitor refused to store a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MetricRefusal {
    /// The metric's name is empty, or longer than [`MAX_NAME_LEN`] bytes.
    #[error("invalid metric name: it is {len} bytes long, but must be 1 to {MAX_NAME_LEN} bytes")]
    NameLength {
        /// Length of the name, in bytes.
        len: usize,
    },
    /// The metric's value has more than [`MAX_VALUE_LEN`] bytes.
    #[error("the metric value is too long: {len} bytes, but the limit is {MAX_VALUE_LEN}")]
    ValueLength {
        /// Length of the value, in bytes.
        len: usize,
    },
    /// The metric has a new name, and its sender has already reached the limit of [`MAX_NAMES`] metric names.
    #[error("cannot store the metric: the limit of {MAX_NAMES} metrics per peer is reached")]
    TooManyNames,
    /// The metric is from a new peer, and the monitor already tracks [`MAX_PEERS`] peers.
    #[error("cannot store a new peer's metric: already tracking the maximum of {MAX_PEERS} peers")]
    TooManyPeers,
    /// The total size of all stored metrics would exceed [`MAX_TOTAL_LEN`].
    #[error(
        "cannot store the metric: the total size of stored metrics would exceed the limit of {MAX_TOTAL_LEN} bytes"
    )]
    NoRoom,
}

impl MetricRefusal {
    /// Returns whether the metric was refused because it is invalid, not because there was no room for it.
    pub fn is_malformed(self) -> bool {
        matches!(self, Self::NameLength { .. } | Self::ValueLength { .. })
    }
}

/// The latest metric that one peer sent under one name.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) metric: Metric,
    /// Number of `Monitor::check` calls that found the metric expired. Only the first raises an alert.
    pub(super) failed_checks: u16,
    /// For a disk metric, the bytes that this peer has allocated to the sender since it arrived.
    pub(super) allocated: u64,
}

impl Entry {
    pub(super) fn len(&self) -> usize {
        len_of(&self.metric)
    }
}

pub(super) fn len_of(metric: &Metric) -> usize {
    ENTRY_LEN + metric.name.len() + metric.value.len()
}

pub(super) fn check_size(metric: &Metric) -> Result<(), MetricRefusal> {
    match (metric.name.len(), metric.value.len()) {
        (len, _) if len == 0 || len > MAX_NAME_LEN => Err(MetricRefusal::NameLength { len }),
        (_, len) if len > MAX_VALUE_LEN => Err(MetricRefusal::ValueLength { len }),
        _ => Ok(()),
    }
}

pub(super) fn has_expired(metric: &Metric, now: UnixMillis) -> bool {
    metric.expires < UnixNanos::from_millis(now)
}
