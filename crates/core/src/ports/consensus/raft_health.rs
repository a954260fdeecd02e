//! The state of Raft on one peer.

use libp2p_identity::PeerId;
use std::time::Duration;

/// The state of a peer's Raft node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RaftState {
    /// The peer is not a member yet, and is waiting for a leader to add it.
    Waiting,
    /// The peer is a voter that is following a leader or waiting for one to be elected.
    Follower,
    /// The peer stands for election.
    Candidate,
    /// The peer is the Raft leader.
    Leader,
    /// The peer follows a leader, without a vote.
    Learner,
    /// The peer was a member and was removed.
    Removed,
    /// The Raft node or its store failed. The node restarts automatically.
    Failed,
    /// Raft has stopped on this peer.
    Stopped,
}

impl RaftState {
    /// Returns the state's name as shown in CLI output and metrics.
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
    /// How many log entries the member is behind. Known only on the leader, and only once the member has responded.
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
    /// Why no change can be made through this member: it hears no leader, or as the leader no majority.
    pub outage: Option<String>,
    /// The leader, as far as this peer knows.
    pub leader: Option<PeerId>,
    /// The current Raft term.
    pub term: u64,
    /// Whether this peer serves reads. A restarted peer first waits until its pinset has every change that it had
    /// acknowledged or shown to clients before the restart.
    pub is_ready: bool,
    /// Index of the last entry in this peer's Raft log.
    pub last: Option<u64>,
    /// Index of the last log entry that this peer knows to be committed.
    pub committed: Option<u64>,
    /// Index of the last log entry applied to this peer's pinset.
    pub applied: Option<u64>,
    /// Index of the last log entry covered by a snapshot.
    pub snapshot: Option<u64>,
    /// Index of the last entry purged from this peer's Raft log after a snapshot.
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
