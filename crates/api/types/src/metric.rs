//! Metrics and alerts (reference/objects.md#peers-and-health).

use crate::{PeerText, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One metric of one peer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Metric {
    /// Its name, such as `freespace` or `ping`.
    pub name: String,
    /// The peer that the metric describes.
    pub peer: PeerText,
    /// The measured value, as text.
    pub value: String,
    /// When the metric expires, in Unix nanoseconds.
    pub expire: i64,
    /// Whether the peer could measure the value.
    pub valid: bool,
    /// Peers with a greater weight are preferred for allocations.
    pub weight: i64,
    /// Whether the allocator groups peers by this metric's value and spreads each pin's replicas across the groups.
    pub partitionable: bool,
    /// When the metric was received, in Unix nanoseconds.
    pub received_at: i64,
}

/// A metric that expired before the peer sent a new one.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Alert {
    /// The metric that expired.
    #[serde(flatten)]
    pub metric: Metric,
    /// When the expiry was noticed.
    pub triggered_at: Timestamp,
}
