//! Entries of the pinset (reference/objects.md#pins).

use crate::{CidText, PeerText, PinOptions, Timestamp};
use cluster_core::PinKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One entry of the pinset. Missing keys get the zero values of Go IPFS Cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Pin {
    /// The options that the user chose.
    #[serde(flatten)]
    pub options: PinOptions,
    /// The pinned content.
    #[serde(default)]
    pub cid: CidText,
    /// The type: an ordinary pin, or a part of sharded content.
    #[serde(rename = "type", with = "crate::names::kind", default = "crate::names::kind::bad")]
    #[schemars(schema_with = "crate::schemas::kind")]
    pub kind: PinKind,
    /// The peers allocated to the pin; empty means every peer.
    #[serde(default)]
    pub allocations: Option<Vec<PeerText>>,
    /// How deep to pin: −1 means the whole graph, 0 only the root, n that many levels.
    #[serde(default)]
    pub max_depth: i32,
    /// Only for sharded content: a `meta-pin` refers to its `clusterdag-pin`, and a `shard-pin` to the previous shard.
    #[serde(default)]
    pub reference: Option<CidText>,
    /// When the pin was submitted to the cluster, or last changed.
    #[serde(default)]
    pub timestamp: Timestamp,
    /// When the CID was first pinned; omitted if that was in the second of `timestamp`. Not in Go IPFS Cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<Timestamp>,
}

impl Pin {
    /// Returns when the CID was first pinned, in the whole seconds by which a peer filters and sorts.
    pub fn first_pinned(&self) -> Timestamp {
        self.created.map_or(self.timestamp, |at| Timestamp::from_unix(at.unix_seconds(), 0))
    }
}
