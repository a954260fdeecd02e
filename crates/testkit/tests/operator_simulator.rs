//! A short run of the simulated operator (`cargo simulate-operator`).

use cluster_testkit::operator_simulator::SIMULATION;

#[test]
fn an_operator_who_believes_every_verdict_loses_nothing() {
    SIMULATION.check(40);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7, 8]);
}
