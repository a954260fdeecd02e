//! Options that the user chooses for a pin (reference/objects.md#pin-options).

use crate::{AddrText, CidText, PeerText, Timestamp};
use cluster_core::PinMode;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// The options of a pin. When flattened into another JSON object, these fields come first, as in Go IPFS Cluster.
/// A key with the value `null` is read like a missing one.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct PinOptions {
    /// The minimum number of peers that must hold the pin. −1 means all peers, and 0 the cluster's default.
    #[serde(deserialize_with = "null_as_default")]
    pub replication_factor_min: i32,
    /// The maximum number of peers to allocate the pin to. −1 means all peers, and 0 the cluster's default.
    #[serde(deserialize_with = "null_as_default")]
    pub replication_factor_max: i32,
    /// Display name.
    #[serde(deserialize_with = "null_as_default")]
    pub name: String,
    /// Recursive or direct.
    #[serde(with = "crate::names::mode")]
    #[schemars(schema_with = "crate::schemas::mode")]
    pub mode: PinMode,
    /// Whether a request cuts the content into shards, or else keeps it whole. `None` leaves a pin in its form. A Go peer
    /// understands something else.
    #[serde(skip)]
    pub shard: Option<bool>,
    /// Size of a shard in bytes; 0 when not sharded.
    #[serde(deserialize_with = "null_as_default")]
    pub shard_size: u64,
    /// Peers that the user prefers for the allocation. They are not stored, so responses have `null` here.
    pub user_allocations: Option<Vec<PeerText>>,
    /// When the pin expires. Go's zero time (year 1) means never.
    pub expire_at: Timestamp,
    /// The lifetime from which `expire_at` was computed. A query has it instead, so that the client's clock does not count.
    #[serde(skip)]
    pub expire_in: Option<std::time::Duration>,
    /// Arbitrary key-value pairs; `null` when there are none.
    #[serde(deserialize_with = "without_nulls")]
    pub metadata: Option<BTreeMap<String, String>>,
    /// The existing pin whose options and allocations were copied to this one, as `pin update` does.
    pub pin_update: Option<CidText>,
    /// Addresses of IPFS nodes that have the content.
    pub origins: Option<Vec<AddrText>>,
}

fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

fn without_nulls<'de, D: Deserializer<'de>>(from: D) -> Result<Option<BTreeMap<String, String>>, D::Error> {
    let pairs = Option::<BTreeMap<String, Option<String>>>::deserialize(from)?;
    Ok(pairs.map(|pairs| pairs.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()))
}
