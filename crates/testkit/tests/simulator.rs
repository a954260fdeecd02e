//! Short runs of `cargo simulate` and `cargo simulate-planner`.

use cluster_testkit::{planner_simulator, simulator::SIMULATION};

#[test]
fn replicas_keep_every_acknowledged_operation_and_converge() {
    SIMULATION.check(500);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7]);
}

#[test]
fn the_planner_makes_pins_whole_without_waste() {
    planner_simulator::SIMULATION.check(100);
    planner_simulator::SIMULATION.check_replay(&[7]);
}
