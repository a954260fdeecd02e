//! A few fixed seeds of each simulator. The tier `soak` runs many.

mod defects;

use cluster_sim::{crdt, operator, planner, raft};

#[test]
fn replicas_keep_every_acknowledged_operation_and_converge() {
    crdt::SIMULATION.check(4);
    crdt::SIMULATION.check_replay(&[7]);
}

#[test]
fn what_clients_learn_is_linearizable() {
    raft::SIMULATION.check(2);
    raft::SIMULATION.check_replay(&[7, 8, 9]);
}

#[test]
fn the_planner_makes_pins_whole_without_waste() {
    planner::SIMULATION.check(5);
    planner::SIMULATION.check_replay(&[7]);
}

#[test]
fn an_operator_who_believes_every_verdict_loses_nothing() {
    operator::SIMULATION.check(1);
    operator::SIMULATION.check_replay(&[7, 8]);
}

#[test]
#[ignore = "slow"]
fn single_disks_fail_and_return_under_the_operator() {
    operator::SIMULATION.check_replay(&[516, 536]);
}

#[test]
#[ignore = "slow"]
fn single_links_break_under_the_operator() {
    operator::SIMULATION.check_replay(&[602, 605, 606]);
}

#[test]
#[ignore = "slow"]
fn the_operator_adds_edits_and_removes_sharded_roots() {
    operator::SIMULATION.check_replay(&[701, 702, 704]);
}

#[test]
fn work_goes_on_after_a_recovery() {
    operator::RECOVERY.check(1);
    operator::RECOVERY.check_replay(&[3]);
}

#[test]
fn no_block_leaves_a_disk_without_a_decision() {
    operator::DELETION.check(4);
}

#[test]
fn copies_keep_to_their_policies_and_sites() {
    operator::PLACEMENT.check(1);
}

#[test]
fn outsiders_with_the_secret_change_nothing() {
    operator::TRUST.check_replay(&[1]);
}

#[test]
fn followers_that_come_and_go_spare_their_host() {
    let cost = operator::Crowd { online: 24, is_meshed: true }.run(|| 0).unwrap();
    assert!(cost.uploads < 3.5 && cost.copies > 4.5 && (1..32 << 10).contains(&cost.checks), "{cost:?}");
}
