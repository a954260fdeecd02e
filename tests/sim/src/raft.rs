//! Simulates a cluster of Raft peers in virtual time. The peers run the production code, on stores that lose unflushed
//! writes in a power failure.
//!
//! The seed decides everything: the faults, the requests of clients, every delay, every loss, and the order in which
//! tasks run. A peer consists of `RaftNode`, openraft, Raft's log and the pinset's writer, as in `cluster-service`;
//! only the network, the disk, the clocks and the clients are simulated.
//!
//! Three properties are checked. The client history of each pin must be linearizable: some sequential order of the
//! requests must produce the same responses. Local reads on a peer must never go back to an older state. And once all
//! faults have ended, the replicated rows of all members must be identical.

mod calls;
mod checker;
mod client;
mod course;
mod disk;
mod disks;
mod faults;
mod history;
mod journal;
mod life;
mod members;
mod nemesis;
mod network;
mod peer;
mod shown;
mod summary;
mod verdict;
mod world;

pub use checker::check;
pub use history::{Call, History, If, Name, Outcome, Request};
pub use summary::RaftSummary;

use crate::simulation::{Simulation, Trace};
use anyhow::{Context, Result};

/// Runs a complete simulation with the given random seed.
///
/// # Errors
/// If a check fails; the error contains the last events. The same seed gives the same error.
pub fn run(seed: u64, trace: Trace) -> Result<RaftSummary> {
    cluster_runtime::simulation::run(seed, course::play(seed, trace))
        .context("cannot start the async runtime")?
}

/// The command `cargo xtask simulate raft`.
pub const SIMULATION: Simulation<RaftSummary> = Simulation {
    command: "raft",
    about: "Simulates Raft clusters of 3 to 7 peers in virtual time, with message loss, partitions, pauses, power failures, failing disks, \
            wrong clocks and changes of the members, and checks that what clients are told is linearizable",
    seeds: 2000,
    play: run,
};
