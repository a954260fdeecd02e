//! Tests a Raft cluster under `kill -9` and network partitions while clients pin and unpin. Checks that
//!
//! - the answers that clients got are linearizable, for each pin,
//! - a new leader is elected in time,
//! - all peers hold the same state at the end.

mod change;
mod client;
mod cluster;
mod election;
mod links;
mod nemesis;
mod options;
mod program;
mod rest_apis;
mod schedule;
mod storm;
mod summary;
mod verdict;

pub use options::StormOptions;
pub use program::main;
pub use storm::storm;
pub use summary::StormSummary;
