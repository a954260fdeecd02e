//! A short run of the simulated Raft cluster (`cargo simulate-raft`), and a test that its checks catch defects.

use cluster_testkit::{mutants::check_caught, raft_simulator::SIMULATION};

#[test]
fn what_clients_learn_is_linearizable() {
    SIMULATION.check(200);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7, 8, 9]);
}

/// Tries two of the deliberate defects; `cargo simulate-raft --mutations` tries all.
#[test]
fn deliberate_defects_are_caught() {
    // Few seeds show `ready-at-once`, and 91 is one. If a change of the code moves them, the search only takes longer.
    check_caught(env!("CARGO_BIN_EXE_simulate-raft"), &["count-unanswered", "ready-at-once"], 91);
}
