//! Traffic between this peer and others (reference/objects.md#peers-and-health).

use cluster_core::ports::swarm::Traffic;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Traffic by protocol; `null` when traffic is not counted.
pub type BandwidthByProtocol = Option<BTreeMap<String, Bandwidth>>;

/// Traffic of one protocol.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Bandwidth {
    /// Bytes received.
    pub total_in: i64,
    /// Bytes sent.
    pub total_out: i64,
    /// Bytes received per second.
    pub rate_in: f64,
    /// Bytes sent per second.
    pub rate_out: f64,
}

impl From<&Traffic> for Bandwidth {
    fn from(traffic: &Traffic) -> Self {
        Self {
            total_in: i64::try_from(traffic.received).unwrap_or(i64::MAX),
            total_out: i64::try_from(traffic.sent).unwrap_or(i64::MAX),
            rate_in: traffic.rate_received,
            rate_out: traffic.rate_sent,
        }
    }
}
