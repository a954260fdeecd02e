//! A short run of the simulated cluster (`cargo simulate`).

use cluster_testkit::simulator::SIMULATION;

#[test]
fn replicas_keep_every_acknowledged_operation_and_converge() {
    SIMULATION.check(500);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7]);
}
