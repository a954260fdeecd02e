//! Options that the user chooses for a pin (reference/objects.md#pin-options).

use crate::{AddrText, CidText, PeerText, Timestamp};
use cluster_core::PinMode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Options of a pin. Their keys come first in every JSON object that includes them, as in Go IPFS Cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PinOptions {
    /// How many peers must hold the pin at least: −1 means all, 0 the cluster's default.
    pub replication_factor_min: i32,
    /// How many peers should hold the pin at most: −1 means all, 0 the cluster's default.
    pub replication_factor_max: i32,
    /// Display name.
    pub name: String,
    /// Recursive or direct.
    #[serde(with = "crate::names::mode")]
    pub mode: PinMode,
    /// Size of a shard in bytes; 0 when not sharded.
    pub shard_size: u64,
    /// Peers that the user prefers for the allocation. They are not stored, so responses have `null` here.
    pub user_allocations: Option<Vec<PeerText>>,
    /// When the pin expires; the zero time means never.
    pub expire_at: Timestamp,
    /// Arbitrary key-value pairs; `null` when there are none.
    pub metadata: Option<BTreeMap<String, String>>,
    /// The existing pin whose options and allocations were copied to this one, as `pin update` does.
    pub pin_update: Option<CidText>,
    /// Addresses of IPFS nodes that have the content.
    pub origins: Option<Vec<AddrText>>,
}
