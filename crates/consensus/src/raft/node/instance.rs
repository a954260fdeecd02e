//! A running openraft instance and its view of the cluster.

use super::{
    super::{RaftStateMachine, codec, position::LogPosition, snapshot::Spool, type_config::TypeConfig},
    NodeId,
    proposing::Proposer,
};
use cluster_core::{
    PeerId,
    ports::consensus::{RaftRole, RaftState},
};
use openraft::{Raft, ServerState, async_runtime::WatchReceiver as _};
use tokio::sync::watch;

pub(super) struct Instance {
    pub(super) local: PeerId,
    pub(super) raft: Raft<TypeConfig, RaftStateMachine>,
    pub(super) proposer: Proposer,
    pub(super) spool: Spool,
    pub(super) progress: watch::Receiver<Option<LogPosition>>,
}

impl Instance {
    /// Waits until openraft ends by itself, and returns the reason.
    pub(super) async fn ended(&self) -> String {
        // Wait on the metrics that change least often: the others would wake this task several times for each entry.
        let mut rare = self.raft.server_metrics();
        while rare.changed().await.is_ok() {}
        let state = self.raft.metrics().borrow_watched().running_state.clone();
        state.err().map_or_else(|| "Raft panicked".to_owned(), |fatal| fatal.to_string())
    }

    pub(super) fn leader(&self) -> Option<PeerId> {
        self.raft.server_metrics().borrow_watched().current_leader.map(|node| node.peer())
    }

    /// Returns the latest term that this peer knows of.
    pub(super) fn term(&self) -> u64 {
        self.raft.metrics().borrow_watched().current_term
    }

    /// Returns the members and their roles from the latest membership entry in this peer's log, committed or not.
    pub(super) fn roles(&self) -> Vec<(PeerId, RaftRole)> {
        let metrics = self.raft.server_metrics();
        let members = metrics.borrow_watched().membership_config.clone();
        let voters: Vec<NodeId> = members.membership().voter_ids().collect();
        let role = |node: &NodeId| if voters.contains(node) { RaftRole::Voter } else { RaftRole::Learner };
        members.membership().nodes().map(|(node, _)| (node.peer(), role(node))).collect()
    }

    /// Returns the position of the latest membership entry in this peer's log.
    pub(super) fn members_since(&self) -> Option<LogPosition> {
        let metrics = self.raft.server_metrics();
        let members = metrics.borrow_watched().membership_config.clone();
        members.log_id().as_ref().map(codec::position)
    }

    /// Returns whether this peer has heard of no leader or candidate after itself.
    pub(super) fn led_last(&self) -> bool {
        self.raft.server_metrics().borrow_watched().vote.leader_id.voted_for.peer() == self.local
    }

    /// Returns the role of this peer according to its own log.
    pub(super) fn state(&self) -> RaftState {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        if members.nodes().next().is_none() {
            return RaftState::Waiting;
        }
        let is_member = members.get_node(&self.local.into()).is_some();
        let is_settled = metrics.committed_membership_config == metrics.membership_config;
        match metrics.state {
            ServerState::Leader => RaftState::Leader,
            ServerState::Learner | ServerState::Follower | ServerState::Candidate
                if !is_member && is_settled =>
            {
                RaftState::Removed
            }
            ServerState::Learner => RaftState::Learner,
            ServerState::Follower => RaftState::Follower,
            ServerState::Candidate => RaftState::Candidate,
            // The supervisor withdraws an instance before it stops it, so this one has ended by itself.
            ServerState::Shutdown => RaftState::Failed,
        }
    }

    /// Waits until the entry at `index` is applied to the pinset. Returns false if this instance stops first.
    pub(super) async fn wait_until_applied(&self, index: u64) -> bool {
        let mut progress = self.progress.clone();
        progress.wait_for(|applied| applied.is_some_and(|applied| applied.index >= index)).await.is_ok()
    }
}
