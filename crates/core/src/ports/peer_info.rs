//! The description of a peer.

use super::ipfs_connector::IpfsId;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;

/// A peer's description of itself (reference/objects.md#peers-and-health, ID).
#[derive(Debug, Clone)]
pub struct PeerInfo {
    /// Peer ID.
    pub id: PeerId,
    /// Addresses of the peer, each ending in `/p2p/<id>`.
    pub addresses: Vec<Multiaddr>,
    /// Members of the cluster, the described peer included.
    pub cluster_peers: Vec<PeerId>,
    /// Known addresses of the other members.
    pub cluster_peers_addresses: Vec<Multiaddr>,
    /// Version of the peer's software.
    pub version: String,
    /// RPC protocol that the peer speaks.
    pub rpc_protocol_version: String,
    /// Display name of the peer.
    pub peername: String,
    /// The identity of the peer's IPFS daemon, or the error from querying the daemon.
    pub ipfs: Result<IpfsId, String>,
    /// The error message if the cluster peer could not be queried. When set, only `id` and `peername` are valid.
    pub error: Option<String>,
}
