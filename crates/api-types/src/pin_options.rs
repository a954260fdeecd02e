//! Options that the user chooses for a pin (reference/objects.md#pin-options).

use crate::{AddrText, CidText, PeerText, Timestamp};
use cluster_core::PinMode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The options of a pin. When flattened into another JSON object, these fields come first, as in Go IPFS Cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PinOptions {
    /// The minimum number of peers that must hold the pin. −1 means all peers, and 0 the cluster's default.
    pub replication_factor_min: i32,
    /// The maximum number of peers to allocate the pin to. −1 means all peers, and 0 the cluster's default.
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
    /// When the pin expires. Go's zero time (year 1) means never.
    pub expire_at: Timestamp,
    /// Arbitrary key-value pairs; `null` when there are none.
    pub metadata: Option<BTreeMap<String, String>>,
    /// The existing pin whose options and allocations were copied to this one, as `pin update` does.
    pub pin_update: Option<CidText>,
    /// Addresses of IPFS nodes that have the content.
    pub origins: Option<Vec<AddrText>>,
}
