//! Supplies the current cluster members to the Merkle-CRDT, which keeps no member list itself
//! (internals/wire-protocol.md#membership).

use libp2p_identity::PeerId;

/// A source of the current cluster members.
pub trait PeerSet: Send + Sync + 'static {
    /// Returns the current cluster members, including this peer, sorted by binary peer ID.
    fn members(&self) -> Vec<PeerId>;
}

/// A fixed list of members.
impl PeerSet for Vec<PeerId> {
    fn members(&self) -> Vec<PeerId> {
        self.clone()
    }
}
