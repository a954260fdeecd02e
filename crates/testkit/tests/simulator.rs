//! A short run of the simulated cluster (`cargo simulate`), and a test that its oracle catches defects.

use cluster_testkit::{mutants::check_caught, simulator::SIMULATION};

#[test]
fn replicas_keep_every_acknowledged_operation_and_converge() {
    SIMULATION.check(500);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7]);
}

/// Tries some of the deliberate defects; `cargo simulate --mutations` tries all.
#[test]
fn deliberate_defects_are_caught() {
    check_caught(env!("CARGO_BIN_EXE_simulate"), &["acknowledge-before-flush", "drop-tombstone"], 0);
}

#[test]
fn the_release_rule_needs_each_of_its_halves() {
    let defects = ["release-unasked", "any-holder-confirms", "release-after-change"];
    check_caught(env!("CARGO_BIN_EXE_simulate"), &defects, 0);
}
