//! The graph of connections (reference/objects.md#connection-graph).

use crate::PeerText;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Links among the peers of the cluster and their IPFS daemons.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct ConnectGraph {
    /// The ID of the peer that produced this graph.
    pub cluster_id: PeerText,
    /// The display name of each cluster peer.
    pub id_to_peername: Option<BTreeMap<PeerText, String>>,
    /// For each IPFS daemon, the daemons it is connected to.
    pub ipfs_links: Option<BTreeMap<PeerText, Option<Vec<PeerText>>>>,
    /// For each cluster peer, the cluster peers it is connected to.
    pub cluster_links: Option<BTreeMap<PeerText, Option<Vec<PeerText>>>>,
    /// For each cluster peer, whether the answering peer trusts it.
    pub cluster_trust_links: Option<BTreeMap<PeerText, bool>>,
    /// For each cluster peer, its IPFS daemon.
    pub cluster_to_ipfs: Option<BTreeMap<PeerText, PeerText>>,
}
