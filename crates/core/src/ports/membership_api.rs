//! API operations that change who belongs to the cluster (reference/rest-api.md#peers).

use super::cluster_api::{Answer, PeerInfo};
use crate::{Multiaddr, PeerId, trust::Standing};
use zeroize::Zeroizing;

/// How to remove a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Removal {
    /// Drop the peer's addresses and metrics, reallocate its pins, and neither trust it nor accept its connections until
    /// it is added again.
    pub forget: bool,
    /// Remove the peer even if it has copies that pins need.
    pub force: bool,
}

/// The result of inviting.
pub struct Invited {
    /// The word for the newcomer.
    pub word: Zeroizing<String>,
    /// What the operator should know.
    pub notes: Vec<String>,
}

impl std::fmt::Debug for Invited {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Invited").field("notes", &self.notes).finish_non_exhaustive()
    }
}

/// Whom a peer trusts.
#[derive(Debug, Clone)]
pub struct TrustReport {
    /// Whether the secret no longer makes a peer trusted.
    pub is_restricted: bool,
    /// The members, and all peers that it has a record of, with their names.
    pub peers: Vec<(PeerId, String, Standing)>,
}

/// Adds and removes peers.
pub trait MembershipApi: Send + Sync + 'static {
    /// Says whom this peer trusts, and why.
    fn trust(&self) -> Answer<'_, TrustReport>;

    /// Adds a peer: stores its addresses, connects to it, and undoes any earlier `peers rm --forget`. Returns the added
    /// peer's [`PeerInfo`].
    fn add_peer(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Answer<'_, PeerInfo>;

    /// Removes `peer` from Raft's member list. The Merkle-CRDT has no such list, and needs [`Removal::forget`]. If `peer`
    /// is running, the copies that pins need are first made on other peers (reference/copies.md#removing-a-peer).
    fn remove_peer(&self, peer: PeerId, removal: Removal) -> Answer<'_, ()>;

    /// Promotes a Raft member to voter, or demotes it to learner.
    fn set_voter(&self, peer: PeerId, votes: bool) -> Answer<'_, ()>;
}

/// Invites peers (reference/access.md#invitations).
pub trait InvitationApi: Send + Sync + 'static {
    /// Makes an invitation for a trusted member, or for a follower. The first one for a follower restricts trust, which all
    /// writers must store unless it is forced.
    fn invite(&self, follower: bool, force: bool) -> Answer<'_, Invited>;
}
