//! Backends of the `Consensus` port: how peers agree on the pinset.
//!
//! * [`crdt`]: the Merkle-CRDT, wire-compatible with Go IPFS Cluster 1.1.6.
//! * [`raft`]: a replicated log of changes.
//! * [`conformance`]: the test suite that every backend has to pass.

pub mod conformance;
pub mod crdt;
mod crdt_consensus;
mod crdt_history;
mod crdt_inbox;
mod crdt_worker;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod raft;
mod raft_consensus;
mod raft_ports;
mod stored_blocks;
mod writer_thread;

pub use crdt_consensus::CrdtConsensus;
pub use crdt_history::CrdtHistory;
pub use crdt_inbox::{CrdtInbox, CrdtMessages};
pub use crdt_worker::{CrdtParts, CrdtWorker};
pub use raft_consensus::RaftConsensus;
pub use stored_blocks::StoredBlocks;
pub use writer_thread::{WriterThread, start_crdt_writer, start_raft_writer};
