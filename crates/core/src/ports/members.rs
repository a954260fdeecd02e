//! The interface for changing cluster membership. Only the Raft backend has an explicit member list.

use super::{BoxFuture, consensus::MembershipError};
use libp2p_identity::PeerId;

/// A change to the Raft cluster's membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberChange {
    /// Add a peer as a learner, and promote it to voter once it has caught up. A learner is only promoted,
    /// and a voter stays as it is.
    Add(PeerId),
    /// Remove a peer. If it is not a member, nothing changes.
    Remove(PeerId),
    /// Promote a learner to a voter.
    Promote(PeerId),
    /// Demote a voter to learner. It keeps replicating the pinset.
    Demote(PeerId),
    /// Make a voter the leader.
    Lead(PeerId),
}

/// Manages the Raft cluster's membership.
///
/// # Contract
/// * When a change succeeds, it is in effect on a quorum of the old members and on a quorum of the new ones.
/// * **Cancel safety.** Dropping the future does not undo the change.
pub trait Members: Send + Sync + 'static {
    /// Applies a membership change.
    fn change(&self, change: MemberChange) -> BoxFuture<'_, Result<(), MembershipError>>;
}
