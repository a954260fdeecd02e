//! A short run of the simulated Raft cluster (`cargo simulate-raft`).

use cluster_testkit::raft_simulator::SIMULATION;

#[test]
fn what_clients_learn_is_linearizable() {
    SIMULATION.check(200);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7, 8, 9]);
}
