//! A peer's identity, as returned by `GET /id` (reference/objects.md#peers-and-health).

use crate::{AddrText, PeerText, RaftHealth};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A cluster peer. If `error` is not empty, only `id` is valid.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Id {
    /// Its peer ID.
    pub id: PeerText,
    /// Its addresses, each ending in `/p2p/<id>`.
    pub addresses: Option<Vec<AddrText>>,
    /// The members of the cluster, including this peer.
    pub cluster_peers: Option<Vec<PeerText>>,
    /// Known addresses of the other members.
    pub cluster_peers_addresses: Option<Vec<AddrText>>,
    /// The peer's software version.
    pub version: String,
    /// Always empty.
    pub commit: String,
    /// The version of the RPC protocol that the peer speaks.
    pub rpc_protocol_version: String,
    /// The error from contacting the peer; empty on success.
    pub error: String,
    /// The peer's IPFS daemon.
    pub ipfs: IpfsId,
    /// Its display name.
    pub peername: String,
    /// The peer's Raft state. Present only when a Raft peer describes itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raft: Option<RaftHealth>,
}

/// The IPFS daemon of a peer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct IpfsId {
    /// The daemon's own peer ID; omitted when unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<PeerText>,
    /// The daemon's addresses.
    pub addresses: Option<Vec<AddrText>>,
    /// Why the daemon did not answer; empty when it did.
    pub error: String,
}
