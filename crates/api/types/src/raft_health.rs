//! The response to `GET /health/raft`, an endpoint that Go IPFS Cluster does not have.

use crate::PeerText;
use cluster_core::ports::consensus::{RaftHealth as CoreRaftHealth, RaftRole};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A peer's Raft state. Log indexes start at 0, and are `null` if there is no such entry.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct RaftHealth {
    /// The Raft node's state: `leader`, `follower`, `candidate`, `learner`, `waiting` (not yet a member), `removed`,
    /// `failed` (after a storage error) or `stopped`.
    #[schemars(extend("enum" = ["leader", "follower", "candidate", "learner", "waiting", "removed", "failed", "stopped"]))]
    pub state: String,
    /// The leader, if the peer knows it.
    pub leader: Option<PeerText>,
    /// The current Raft election term.
    pub term: u64,
    /// Whether the peer serves reads, and has a leader with a majority. After a restart, this is false until the pinset again includes every change that
    /// the peer had acknowledged or shown to clients.
    pub ready: bool,
    /// The index of the last entry in Raft's log.
    pub last_index: Option<u64>,
    /// The last entry that is known to be committed.
    pub committed_index: Option<u64>,
    /// The last entry that was applied to the peer's pinset.
    pub applied_index: Option<u64>,
    /// The last entry that the latest snapshot includes.
    pub snapshot_index: Option<u64>,
    /// The last entry that was deleted from Raft's log.
    pub purged_index: Option<u64>,
    /// The number of entries in Raft's log.
    pub log_entries: u64,
    /// The number of committed entries that are not applied yet.
    pub lag: u64,
    /// The members of the cluster.
    pub members: Vec<RaftMember>,
    /// Describes a Raft failure on this peer, a peer ID used by two processes, or a peer from another cluster. Empty if
    /// healthy.
    pub error: String,
}

/// A member of a Raft cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct RaftMember {
    /// Its peer ID.
    pub peer: PeerText,
    /// `voter` or `learner`.
    #[schemars(extend("enum" = ["voter", "learner"]))]
    pub role: String,
    /// How many log entries the member is behind; `null` unless reported by the leader.
    pub lag: Option<u64>,
    /// Milliseconds since the leader last heard from the member; `null` unless reported by the leader.
    pub heard_ms_ago: Option<u64>,
}

impl From<&CoreRaftHealth> for RaftHealth {
    fn from(health: &CoreRaftHealth) -> Self {
        Self {
            state: health.state.name().to_owned(),
            leader: health.leader.as_ref().map(PeerText::from),
            term: health.term,
            ready: health.is_ready && health.outage.is_none(),
            last_index: health.last,
            committed_index: health.committed,
            applied_index: health.applied,
            snapshot_index: health.snapshot,
            purged_index: health.purged,
            log_entries: health.log_entries,
            lag: health.lag(),
            members: health
                .members
                .iter()
                .map(|member| RaftMember {
                    peer: PeerText::from(&member.peer),
                    role: role(member.role).to_owned(),
                    lag: member.lag,
                    heard_ms_ago: member.heard.map(|ago| u64::try_from(ago.as_millis()).unwrap_or(u64::MAX)),
                })
                .collect(),
            error: health.failure.clone().or_else(|| health.outage.clone()).unwrap_or_default(),
        }
    }
}

fn role(role: RaftRole) -> &'static str {
    match role {
        RaftRole::Voter => "voter",
        RaftRole::Learner => "learner",
    }
}
