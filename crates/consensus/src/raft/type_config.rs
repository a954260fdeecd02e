//! The type configuration for openraft.

use super::NodeId;
use std::sync::Arc;

/// An encoded proposal. openraft stores and sends these bytes without decoding them.
#[derive(Clone, PartialEq, Eq)]
pub struct ProposalBytes(pub Arc<[u8]>);

impl std::fmt::Debug for ProposalBytes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Display::fmt(self, f)
    }
}

impl std::fmt::Display for ProposalBytes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The state machine's response to an applied entry. It is empty, because submitters get their results through
/// [`Waiters`](super::Waiters) on their own peer rather than through openraft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct EntryApplied;

impl std::fmt::Display for EntryApplied {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("carried out")
    }
}

/// Runs openraft's tasks and timers.
#[cfg(not(feature = "simulation"))]
pub(super) type TaskRuntime = openraft::TokioRuntime;
/// The runtime for openraft's tasks and timers: the simulator during a simulation, Tokio otherwise.
#[cfg(feature = "simulation")]
pub(super) type TaskRuntime = super::simulated_runtime::SimulatedRuntime;

openraft::declare_raft_types!(
    /// The type configuration for openraft. As in the Raft paper, a term has at most one leader, so an entry stores its
    /// term but no leader ID.
    pub TypeConfig:
        D = ProposalBytes,
        R = EntryApplied,
        NodeId = NodeId,
        Node = openraft::impls::EmptyNode,
        Term = u64,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, NodeId>,
        AsyncRuntime = TaskRuntime,
);

pub(super) use openraft::type_config::alias;

/// openraft's ID of a log entry: its term and index.
pub(super) type LogId = alias::LogIdOf<TypeConfig>;
pub(super) type Entry = alias::EntryOf<TypeConfig>;
/// openraft's vote: a term and a candidate. It is *committed* once a majority has elected the candidate.
pub(super) type Vote = alias::VoteOf<TypeConfig>;
