//! Simulates 5 to 50 peers that die, flap, return, fill up, drain and rebalance, in virtual time.
//!
//! Each peer runs the production planner, by a clock of its own. The pinset, the tracker and the network are models:
//! changes arrive late, concurrent ones overwrite each other, and copies take time. `cargo xtask simulate crdt` tests the real ones.

mod peer;
mod rounds;
mod story;
mod world;

use crate::simulation::Simulation;
use std::{fmt, ops::AddAssign};

/// What happened in some runs.
#[derive(Debug, Clone, Default)]
pub struct Summary {
    faults: u64,
    repairs: u64,
    spread_again: u64,
    moved: u64,
    ideal: u64,
    worst_ratio: f64,
    rebalances: u64,
    worst_spread: f64,
}

impl AddAssign for Summary {
    fn add_assign(&mut self, other: Self) {
        self.faults += other.faults;
        self.repairs += other.repairs;
        self.spread_again += other.spread_again;
        self.moved += other.moved;
        self.ideal += other.ideal;
        self.rebalances += other.rebalances;
        self.worst_ratio = self.worst_ratio.max(other.worst_ratio);
        self.worst_spread = self.worst_spread.max(other.worst_spread);
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, repairs, spread_again, rebalances, worst_ratio, .. } = self;
        let ratio = self.moved as f64 / self.ideal.max(1) as f64;
        let spread = 100.0 * self.worst_spread;
        write!(
            f,
            "{faults} faults, {repairs} repairs, {spread_again} moves for the spread; bytes moved: {ratio:.2} of the ideal, at worst {worst_ratio:.2}; \
             {rebalances} rebalances left the fills at most {spread:.1} % apart"
        )
    }
}

/// The command `cargo xtask simulate planner`.
pub const SIMULATION: Simulation<Summary> = Simulation {
    command: "planner",
    about: "Simulates 5 to 50 peers that die, flap, return, fill up, drain and rebalance, and checks that the planner \
            makes every pin whole and spreads it, moves no more than it must, and comes to rest",
    seeds: 5000,
    play: story::play,
};
