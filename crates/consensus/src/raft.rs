//! Raft: a majority of the voters stores a log of changes, and every member applies it to its own pinset
//! (`docs/internals/adr/0008-raft-on-openraft-and-the-datastore.md`).
//!
//! The library openraft decides who leads and which entries are committed. This module gives it storage, a state
//! machine and a network:
//!
//! * [`RaftLogStore`] stores the log and the vote in the datastore.
//! * [`RaftStateMachine`] applies committed entries through the writer of the pinset, and installs snapshots.
//! * [`Proposal`] is the change that an entry carries.
//! * [`RaftNode`] is a running member. It calls other members through [`RaftCalls`](cluster_core::ports::RaftCalls).
//!
//! In this module, *the log* means Raft's log, not diagnostic output.

mod apply_group;
mod backend;
mod caller;
mod chance;
mod client;
mod clocks;
mod cluster_id;
mod codec;
mod config;
mod create_cluster;
mod entry_row;
mod flush_reports;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod log_check;
mod log_store;
mod log_tail;
mod log_worker;
mod member_change;
mod messages;
mod network;
mod node;
mod node_id;
#[cfg(feature = "simulation")]
mod on_disk;
mod pipeline;
mod position;
mod proposal;
mod readiness;
mod recovery;
mod removed;
mod rows;
mod runs;
#[cfg(feature = "simulation")]
mod simulated_runtime;
mod snapshot;
mod soundness;
mod spares;
mod state_machine;
#[cfg(test)]
mod tests;
mod trailer;
mod type_config;
mod unapplied_changes;
mod waiters;
mod waiting_members;

pub use backend::{RaftBackend, RaftInput};
pub use cluster_id::{ClusterId, Identity};
pub use config::RaftConfig;
pub use create_cluster::create_cluster;
pub use log_store::{OpenLogError, RaftLogStore};
pub use node::{RaftNode, RaftParts, StartRaftError};
pub use node_id::NodeId;
#[cfg(feature = "simulation")]
pub use on_disk::OnDisk;
pub use position::LogPosition;
pub use proposal::{MAX_PROPOSAL, Proposal, ProposalError};
pub use readiness::Readiness;
pub use recovery::{
    RecoverError, Recovered, apply_recovered_log, latest_members, recover_from_lost_majority, stored_members,
};
pub use rows::{AppliedRow, MembershipRow};
pub use snapshot::{Chunk, ChunkError, ChunkName, Digest, MAX_CHUNK, Place, Section, SnapshotBody, Sum};
pub use state_machine::{MachineParts, RaftStateMachine, SnapshotBuilder, StateMachineError};
pub use type_config::{EntryApplied, ProposalBytes, TypeConfig};
pub use unapplied_changes::unapplied_changes;
pub use waiters::Waiters;

use cluster_core::Backoff;
use std::time::Duration;

/// Back-off for retrying writes while an export blocks the store.
const BUSY: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(200) };
