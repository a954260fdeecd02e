//! Implements the `core` traits for changing Raft membership and for answering other members' requests.

use crate::{raft::RaftNode, raft_consensus::RaftConsensus};
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, Members,
        consensus::MembershipError,
        members::MemberChange,
        raft::{RaftAnswers, RaftRefusal},
    },
};
use std::time::Duration;

/// Timeout for a membership change. A new peer may need longer to receive a large pinset; the transfer then continues,
/// and a later request promotes the peer to voter.
const CHANGE_LIMIT: Duration = Duration::from_secs(30);

impl Members for RaftConsensus {
    fn change(&self, change: MemberChange) -> BoxFuture<'_, Result<(), MembershipError>> {
        let node = self.node().clone();
        Box::pin(async move {
            match change {
                MemberChange::Add(peer) => node.add_member(peer, CHANGE_LIMIT).await,
                MemberChange::Remove(peer) => node.remove_member(peer, CHANGE_LIMIT).await,
                MemberChange::Promote(peer) => node.promote(peer, CHANGE_LIMIT).await,
                MemberChange::Demote(peer) => node.demote(peer, CHANGE_LIMIT).await,
                MemberChange::Lead(peer) => node.transfer_leadership(peer, CHANGE_LIMIT).await,
            }
        })
    }
}

impl RaftAnswers for RaftNode {
    fn admit(&self, _: &PeerId) -> Result<(), RaftRefusal> {
        // Accept every connection. `answer` checks the sender and the cluster of each request.
        Ok(())
    }

    fn answer(&self, from: PeerId, request: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(async move { RaftNode::answer(self, from, &request).await })
    }
}
