//! Short runs of `cargo simulate` and `cargo simulate-planner`.

use cluster_testkit::{
    planner_simulator,
    simulator::{SIMULATION, crowd},
};

#[test]
fn replicas_keep_every_acknowledged_operation_and_converge() {
    SIMULATION.check(300);
}

#[test]
fn a_seed_replays_exactly() {
    SIMULATION.check_replay(&[7]);
}

#[test]
#[ignore = "counts messages: cargo simulate-crowd"]
fn the_messages_of_a_crowd() {
    for replicas in [10, 100, 1000] {
        let summary = crowd(replicas).unwrap();
        let minutes = summary.millis as f64 / 60_000.0;
        println!(
            "{replicas} replicas, {} blocks: each hears {:.1} repeated announcements a minute, and asks {:.1} questions",
            summary.blocks,
            (summary.announcements - summary.blocks) as f64 / minutes,
            summary.questions as f64 / minutes / replicas as f64
        );
    }
}

#[test]
fn the_planner_makes_pins_whole_without_waste() {
    planner_simulator::SIMULATION.check(100);
    planner_simulator::SIMULATION.check_replay(&[7]);
}
