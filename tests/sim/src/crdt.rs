//! Simulates a cluster in virtual time. Its peers, called replicas, run the production code, on stores that lose
//! unflushed writes in a power failure.
//!
//! The seed decides everything: the faults, the operations, every delay and every loss. A replica consists of the
//! pinset's writer, the engine of the Merkle-CRDT, and the tracker, over a
//! [`MemoryStore`](cluster_datastore::MemoryStore). Only the network, the IPFS daemon, the clock and the clients are
//! simulated. With half of the seeds, the replicas also reconcile, prune the history and get old backups. After some time all faults end. Once the cluster has settled, the [`oracle`](self) derives from the
//! operations and blocks what every replica must hold, and compares.

mod chance;
mod client;
mod faults;
mod ipfs;
mod oracle;
mod queue;
mod replica;
mod summary;
mod verdict;
mod world;

pub use summary::Summary;

pub(crate) use chance::Chance;

use crate::simulation::{Simulation, Trace};
use anyhow::Result;
use world::World;

/// Runs a complete simulation with the given random seed.
///
/// # Errors
/// If a check fails, for instance because a replica does not hold what the oracle expects. The text names the time and
/// the replica. The same seed gives the same error.
pub fn run(seed: u64, trace: Trace) -> Result<Summary> {
    World::new(seed, trace)?.play()
}

/// Simulates ten minutes of a large cluster without faults, to count its messages.
///
/// # Errors
/// As [`run`].
pub fn crowd(replicas: usize) -> Result<Summary> {
    World::crowd(replicas)?.play()
}

/// The command `cargo xtask simulate crdt`.
pub const SIMULATION: Simulation<Summary> = Simulation {
    command: "crdt",
    about: "Simulates a cluster of 5 to 7 replicas in virtual time, with message loss, partitions, power failures, failing disks, prunings and old backups, and \
            compares what every replica holds with an independent oracle",
    seeds: 10_000,
    play: run,
};
