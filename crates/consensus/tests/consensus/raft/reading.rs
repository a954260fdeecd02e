//! Reads: readiness after a start, and strong consistency.

use super::{
    cluster::{Cluster, TIME_LIMIT, until},
    failing::{add, pin},
};
use crate::simulate;
use cluster_core::ports::consensus::{BarrierError, RaftState};
use cluster_runtime::spawn;
use std::time::Duration;

/// Timeout for `read_barrier` calls that are expected to fail.
const SHORT: Duration = Duration::from_secs(2);

/// After `read_barrier` returns, a read on any member sees every change that was successfully submitted to any member.
#[test]
fn a_read_after_the_barrier_sees_what_was_acknowledged() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        for number in 0..60u16 {
            let writer = usize::from(number) % 3;
            let reader = (usize::from(number) / 3) % 3;
            cluster.members[writer].consensus().submit(add(number)).await.unwrap();
            cluster.members[reader].consensus().read_barrier().await.unwrap();
            assert!(
                cluster.members[reader].read(&pin(number).key()).is_some(),
                "pin {number} of {writer} is not seen by {reader}; {leader} leads"
            );
        }
        cluster.stop().await;
    });
}

/// A partitioned leader must fail strongly consistent reads, because a new leader may have committed changes.
#[test]
fn a_strong_read_fails_on_a_member_that_is_cut_off() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let old = cluster.leader().await;
        let one = (old + 1) % 3;
        let two = (old + 2) % 3;
        cluster.members[old].node().read_barrier(TIME_LIMIT).await.unwrap();
        cluster.wires.cut_off(cluster.members[old].peer);
        until("another leader", || async {
            let leader = cluster.members[one].node().leader();
            (leader.is_some() && leader != Some(cluster.members[old].peer)).then_some(())
        })
        .await;
        cluster.working(two).await;
        cluster.members[two].consensus().submit(add(7)).await.unwrap();
        assert_eq!(
            cluster.members[old].node().leader(),
            Some(cluster.members[old].peer),
            "it still thinks so"
        );
        assert!(cluster.members[old].read(&pin(7).key()).is_none());
        let passed = cluster.members[old].node().read_barrier(SHORT).await;
        assert!(matches!(passed, Err(BarrierError::TimedOut { .. })), "{passed:?}");
        cluster.members[one].node().read_barrier(TIME_LIMIT).await.unwrap();
        assert!(cluster.members[one].read(&pin(7).key()).is_some());
        // Once the old leader is reconnected, its `read_barrier` waits until it has caught up.
        cluster.wires.reconnect(cluster.members[old].peer);
        cluster.members[old].node().read_barrier(TIME_LIMIT).await.unwrap();
        assert!(cluster.members[old].read(&pin(7).key()).is_some());
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// Concurrent `read_barrier` calls share their read-index requests to the leader.
#[test]
fn barriers_share_a_round() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let follower = (cluster.leader().await + 1) % 3;
        let node = cluster.members[follower].node().clone();
        let before = cluster.wires.read_indexes();
        let all = (0..500).map(|_| node.read_barrier(TIME_LIMIT));
        let passed = futures_util::future::join_all(all).await;
        assert!(passed.iter().all(Result::is_ok));
        let rounds = cluster.wires.read_indexes() - before;
        assert!((1..=10).contains(&rounds), "{rounds} rounds for 500 reads");
        cluster.stop().await;
    });
}

/// A read must not share a read-index request that is already in flight: that index may miss a change acknowledged just
/// before the read.
#[test]
fn a_read_needs_a_round_that_begins_after_it() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let reader = (leader + 1) % 3;
        let writer = (leader + 2) % 3;
        // Wait until all members are ready. Until then they send their own read-index requests, which would skew the count.
        for member in &cluster.members {
            let mut ready = member.node().ready();
            tokio::time::timeout(TIME_LIMIT, ready.wait_for(|ready| *ready)).await.unwrap().unwrap();
        }
        let before = cluster.wires.read_indexes();
        let held = cluster.wires.hold_answers(cluster.members[reader].peer);
        let node = cluster.members[reader].node().clone();
        let first = spawn({
            let node = node.clone();
            async move { node.read_barrier(TIME_LIMIT).await }
        });
        held.answered().await;
        // Commit a change while the first read index is held back, so that this index is too old for the second read.
        cluster.members[writer].consensus().submit(add(3)).await.unwrap();
        let second = spawn(async move { node.read_barrier(TIME_LIMIT).await });
        held.release();
        first.await.unwrap().unwrap();
        second.await.unwrap().unwrap();
        assert!(cluster.members[reader].read(&pin(3).key()).is_some());
        assert_eq!(cluster.wires.read_indexes() - before, 2, "one round for both");
        cluster.stop().await;
    });
}

/// A power cut loses a peer's unflushed changes. The peer must not serve reads until it has applied them again.
#[test]
fn a_restarted_peer_is_ready_once_it_has_what_it_showed_before() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let away = (leader + 1) % 3;
        cluster.members[away].consensus().submit(add(1)).await.unwrap();
        assert!(cluster.members[away].node().is_ready());
        let left = cluster.members[away].store.power_cut();
        cluster.stop_member(away).await;
        cluster.members[away].store = left;
        for number in 2..40 {
            cluster.members[leader].consensus().submit(add(number)).await.unwrap();
        }
        let peer = cluster.members[away].peer;
        cluster.wires.cut_off(peer);
        cluster.start_member(away).await;
        assert!(!cluster.members[away].node().is_ready(), "it knows nobody");
        let mut ready = cluster.members[away].node().ready();
        let early = tokio::time::timeout(SHORT, ready.wait_for(|ready| *ready)).await.is_ok();
        assert!(!early, "ready without a leader");
        cluster.wires.reconnect(peer);
        tokio::time::timeout(TIME_LIMIT, ready.wait_for(|ready| *ready)).await.unwrap().unwrap();
        for number in 1..40 {
            assert!(cluster.members[away].read(&pin(number).key()).is_some(), "ready without pin {number}");
        }
        cluster.stop().await;
    });
}

/// The only member of a cluster is a majority by itself, so it can serve reads without contacting other peers.
#[test]
fn a_single_member_reads_and_is_ready_again() {
    simulate(async {
        let mut cluster = Cluster::start_of(1, 1000).await;
        cluster.working(0).await;
        for round in 0..3 {
            cluster.members[0].consensus().submit(add(round)).await.unwrap();
            cluster.members[0].node().read_barrier(TIME_LIMIT).await.unwrap();
            cluster.power_cut(0).await;
            let mut ready = cluster.members[0].node().ready();
            tokio::time::timeout(TIME_LIMIT, ready.wait_for(|ready| *ready)).await.unwrap().unwrap();
            assert!((0..=round).all(|number| cluster.members[0].read(&pin(number).key()).is_some()));
        }
        cluster.becomes(0, RaftState::Leader).await;
        cluster.stop().await;
    });
}

/// A leader that restarts before the other members notice must still catch up before serving reads, because the power
/// cut may have lost acknowledged changes from its pinset.
#[test]
fn a_leader_that_restarts_at_once_is_ready_only_when_it_has_caught_up() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        for round in 0..4u16 {
            let leader = cluster.leader().await;
            let numbers = round * 100..round * 100 + 50;
            let consensus = cluster.members[leader].consensus();
            let all = numbers.clone().map(|number| consensus.submit(add(number)));
            assert!(futures_util::future::join_all(all).await.iter().all(Result::is_ok));
            drop(consensus);
            cluster.power_cut(leader).await;
            let mut ready = cluster.members[leader].node().ready();
            tokio::time::timeout(TIME_LIMIT, ready.wait_for(|ready| *ready)).await.unwrap().unwrap();
            for number in numbers {
                assert!(
                    cluster.members[leader].read(&pin(number).key()).is_some(),
                    "ready without pin {number}"
                );
            }
        }
        cluster.agree().await;
        cluster.stop().await;
    });
}
