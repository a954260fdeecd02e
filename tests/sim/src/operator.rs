//! Simulates a cluster and its operator in virtual time. The operator believes every verdict: a peer that is "safe to switch
//! off", or whose removal was checked, is destroyed at once.
//!
//! A peer is the production code from its API down to its store: `Peer` with its jobs, the tracker, the fetching of blocks,
//! and the Merkle-CRDT or Raft. The network, the disks and the IPFS daemon are simulated; the daemon behaves like the
//! embedded node or like Kubo. `promises` says what must hold, and `verdict` checks it.
//!
//! Every third seed takes the course of `hosting`, which is about what tenants own. The courses of `drills`, `trusting` and
//! `deletion` have seeds of their own, as [`RECOVERY`], [`TRUST`] and [`DELETION`]. In the last, the embedded node is the real one.
//! [`PLACEMENT`] takes the ordinary course with sites and policies.
//!
//! A new feature joins as an entry of `course::ACTS`, `hosting::ACTS`, `drills::DRILLS` or `deletion::ACTS`.

mod assembly;
mod calls;
mod claim_verdict;
mod claiming;
mod course;
mod deletion;
mod drills;
mod faults;
mod followers;
mod hosting;
mod ipfs;
mod machine;
mod meetings;
mod model;
mod name_verdict;
mod network;
mod paths;
mod placing;
mod promises;
mod publishing;
mod real_node;
mod recovery;
mod retiring;
mod sharding;
mod stores;
mod trusting;
mod using;
mod verdict;
mod world;

pub use followers::{Crowd, CrowdCost};
pub use model::Tally;

use crate::simulation::{Simulation, Trace};
use anyhow::{Context, Result};

/// Runs a complete simulation with the given random seed.
///
/// # Errors
/// If a promise is broken. The same seed gives the same error.
pub fn run(seed: u64, trace: Trace) -> Result<Tally> {
    cluster_runtime::simulation::run(seed, course::play(seed, trace))
        .context("cannot start the async runtime")?
}

/// The command `cargo xtask simulate operator`.
pub const SIMULATION: Simulation<Tally> = Simulation {
    command: "operator",
    about: "Simulates an operator who drains, removes, invites, restores, imports and prunes while disks fail and peers reboot \
            or are cut off, and who destroys a peer whenever that is called safe. Every third seed is about tenants, MFS and \
            backups. Checks that nothing is lost or comes back",
    seeds: 3000,
    play: run,
};

/// The command `cargo xtask simulate recovery`.
pub const RECOVERY: Simulation<Tally> = Simulation {
    command: "recovery",
    about: "Simulates an operator who follows the recovery procedures of the manual, and then pins, unpins, collects garbage, \
            backs up and restarts. Checks that every upload can be read back, and that what is deleted goes",
    seeds: 500,
    play: |seed, trace| {
        cluster_runtime::simulation::run(seed, course::play_with(seed, trace, drills::setup))
            .context("cannot start the async runtime")?
    },
};

/// The command `cargo xtask simulate deletion`.
pub const DELETION: Simulation<Tally> = Simulation {
    command: "deletion",
    about: "Simulates peers with real embedded nodes that lose their stores, get foreign disks and wrong clocks, run full and \
            are restored. Checks that every block that left a disk has a decision behind it, and that what was unpinned is freed",
    seeds: 300,
    play: |seed, trace| {
        cluster_runtime::simulation::run(seed, deletion::play(seed, trace))
            .context("cannot start the async runtime")?
    },
};

/// The command `cargo xtask simulate trust`.
pub const TRUST: Simulation<Tally> = Simulation {
    command: "trust",
    about: "Simulates an operator who opens and closes a cluster, rotates its secret, restores and resyncs while peers are off. \
            Checks that no outsider changes the pinset or gets a key, that no writer is locked out, and that volunteers follow",
    seeds: 500,
    play: |seed, trace| {
        cluster_runtime::simulation::run(
            seed,
            course::play_with(seed, trace, |world, _| trusting::setup(world)),
        )
        .context("cannot start the async runtime")?
    },
};

/// The command `cargo xtask simulate placement`.
pub const PLACEMENT: Simulation<Tally> = Simulation {
    command: "placement",
    about: "Simulates the operator with random tags, policies and capacities. Checks that no copy is stored against a policy, \
            that pins reach their spread and then rest, and that `health content --without` says what a fire costs",
    seeds: 500,
    play: |seed, trace| {
        cluster_runtime::simulation::run(seed, course::play_with(seed, trace, placing::setup))
            .context("cannot start the async runtime")?
    },
};
