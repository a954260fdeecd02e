//! Runs each generated history on two *twins*, a whole pin and a sharded root, and demands that a user cannot tell them
//! apart (internals/testing.md#whole-pins-against-sharded-roots).
//!
//! Many pairs of twins share one cluster, and so its partitions and kills.
#![cfg(target_os = "linux")]

mod comparison;
mod generator;
mod history;
mod model;
mod pair;
mod peers;
mod runner;
mod workers;

use generator::{Consensus, Plan, Size};
use std::{
    env,
    time::{SystemTime, UNIX_EPOCH},
};

const SHORT: Size = Size { rounds: 2, pairs: 16 };
const LONG: Size = Size { rounds: 6, pairs: 32 };

/// How many seeds a long run tries.
const LONG_SEEDS: u64 = 5;

fn number_in(variable: &str) -> Option<u64> {
    env::var(variable).ok().map(|text| text.parse().expect(variable))
}

fn run(consensus: Consensus, size: Size, usual_seeds: impl Iterator<Item = u64>) {
    let seeds = number_in("TWINS_SEED").map_or_else(|| Vec::from_iter(usual_seeds), |seed| vec![seed]);
    for seed in seeds {
        println!("TWINS_SEED={seed}");
        let mut plan = Plan::generate(seed, consensus, size);
        if let Some(only) = number_in("TWINS_PAIR") {
            plan.histories.retain(|history| history.number == only);
            assert!(!plan.histories.is_empty(), "TWINS_PAIR must be below {}", size.pairs);
        }
        let failures = runner::run(&plan);
        assert!(failures.is_empty(), "failed pairs: {}\n\n{}", failures.len(), failures.join("\n"));
    }
}

fn new_seeds() -> impl Iterator<Item = u64> {
    let first = u64::from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().subsec_nanos());
    first..first + LONG_SEEDS
}

#[test]
#[ignore = "soak, needs root"]
fn a_slice_with_the_crdt() {
    run(Consensus::Crdt, SHORT, [96_364].into_iter());
}

#[test]
#[ignore = "soak, needs root"]
fn a_slice_with_raft() {
    run(Consensus::Raft, SHORT, [4575].into_iter());
}

#[test]
#[ignore = "soak, needs root"]
fn long_histories_with_the_crdt() {
    run(Consensus::Crdt, LONG, new_seeds());
}

#[test]
#[ignore = "soak, needs root"]
fn long_histories_with_raft() {
    run(Consensus::Raft, LONG, new_seeds());
}
