//! The state of Raft on one peer.

use libp2p_identity::PeerId;
use std::time::Duration;

/// The state of a peer in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RaftState {
    /// The peer is not a member yet, and is waiting for a leader to add it.
    Waiting,
    /// The peer has a vote. It follows a leader, or waits for one.
    Follower,
    /// The peer stands for election.
    Candidate,
    /// The peer leads.
    Leader,
    /// The peer follows a leader, without a vote.
    Learner,
    /// The peer was a member and was removed.
    Removed,
    /// The peer's store or Raft failed. Raft restarts by itself.
    Failed,
    /// Raft has stopped on this peer.
    Stopped,
}

impl RaftState {
    /// Returns the name that commands and metrics show.
    pub fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
            Self::Learner => "learner",
            Self::Removed => "removed",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
        }
    }
}

/// Whether a member votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RaftRole {
    /// The member votes, and counts for a majority.
    Voter,
    /// The member only receives Raft's log.
    Learner,
}

/// A Raft member, as seen by the reporting peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftMember {
    /// The member.
    pub peer: PeerId,
    /// Whether the member votes.
    pub role: RaftRole,
    /// Log entries that the member lacks. Only the leader knows this, and only for members that have answered.
    pub lag: Option<u64>,
    /// How long ago the member last answered the leader. Only the leader knows this.
    pub heard: Option<Duration>,
}

/// The state of Raft on one peer. Log indexes start at 0, and are `None` if there is no such entry yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftHealth {
    /// The state of this peer.
    pub state: RaftState,
    /// The cause of the failure in state [`RaftState::Failed`]. In other states, an optional warning that two processes
    /// share a peer ID, or that a peer belongs to another cluster.
    pub failure: Option<String>,
    /// The leader, as far as this peer knows.
    pub leader: Option<PeerId>,
    /// The current Raft term.
    pub term: u64,
    /// Whether this peer serves reads. A restarted peer first waits until its pinset has every change that it had
    /// acknowledged or shown to clients before the restart.
    pub is_ready: bool,
    /// The last entry of Raft's log on this peer.
    pub last: Option<u64>,
    /// The last entry that this peer knows to be committed.
    pub committed: Option<u64>,
    /// The last entry that was applied to this peer's pinset.
    pub applied: Option<u64>,
    /// The last entry that is included in a snapshot.
    pub snapshot: Option<u64>,
    /// The last entry that was deleted from Raft's log on this peer, because a snapshot replaces it.
    pub purged: Option<u64>,
    /// Number of entries in Raft's log on this peer.
    pub log_entries: u64,
    /// The members, sorted by the bytes of their IDs.
    pub members: Vec<RaftMember>,
}

impl RaftHealth {
    /// Returns how many entries this peer knows to be committed, but has not applied yet.
    pub fn lag(&self) -> u64 {
        let end = |index: Option<u64>| index.map_or(0, |index| index + 1);
        end(self.committed).saturating_sub(end(self.applied))
    }
}
