//! Members whose disk fails while they run.

use super::{
    cluster::{Cluster, TIME_LIMIT, until},
    failing::{add, add_many, pin},
    fault::{Mode, Source},
};
use crate::simulate;
use cluster_core::ports::consensus::{RaftState, SubmitError};
use cluster_runtime::spawn;
use std::time::Duration;

/// A failed write on the log thread or the pinset thread stops openraft. It restarts from its stored state without
/// losing anything.
#[test]
fn a_member_whose_disk_failed_once_goes_on() {
    simulate(async {
        for source in [Source::Log, Source::Pinset] {
            for leads in [true, false] {
                let mut cluster = Cluster::start(1000).await;
                let leader = cluster.leader().await;
                let hit = if leads { leader } else { (leader + 1) % 3 };
                let other = (0..3).find(|number| *number != hit && *number != leader).unwrap();
                cluster.members[other].consensus().submit(add(1)).await.unwrap();
                let mut states = cluster.members[hit].node().state();
                let failed =
                    spawn(async move { states.wait_for(|state| *state == RaftState::Failed).await.is_ok() });
                cluster.members[hit].fault.set(Mode::FailsOnce(source));
                // During the failure, submissions may end with an unknown outcome, but no acknowledged change may be lost.
                let mut acknowledged = vec![1];
                for number in 2..30 {
                    match cluster.members[other].consensus().submit(add(number)).await {
                        Ok(_) => acknowledged.push(number),
                        Err(SubmitError::Unknown { .. } | SubmitError::Busy { .. }) => {}
                        Err(error) => panic!("{source:?}, {number}: {error}"),
                    }
                }
                assert!(
                    tokio::time::timeout(TIME_LIMIT, failed).await.unwrap().unwrap(),
                    "{source:?}: it never failed"
                );
                let mut ready = cluster.members[hit].node().ready();
                tokio::time::timeout(TIME_LIMIT, ready.wait_for(|ready| *ready)).await.unwrap().unwrap();
                cluster.working(hit).await;
                assert!(cluster.members[hit].fault.recovered() > 0);
                cluster.members[hit].node().read_barrier(TIME_LIMIT).await.unwrap();
                for number in acknowledged {
                    assert!(
                        cluster.members[hit].read(&pin(number).key()).is_some(),
                        "{source:?}: pin {number}"
                    );
                }
                cluster.agree().await;
                cluster.stop().await;
            }
        }
    });
}

/// A member must notice a disk failure even when its only writes are incoming snapshot chunks.
#[test]
fn a_member_whose_disk_fails_once_while_a_snapshot_arrives_goes_on() {
    simulate(async {
        let mut cluster = Cluster::start(40).await;
        let leader = cluster.leader().await;
        let away = (leader + 1) % 3;
        let peer = cluster.members[away].peer;
        cluster.members[away].consensus().submit(add(999)).await.unwrap();
        cluster.wires.cut_off(peer);
        add_many(&cluster.members[leader], 300).await;
        cluster.purged(leader).await;
        cluster.members[away].fault.set(Mode::FailsOnce(Source::Spool));
        cluster.wires.reconnect(peer);
        cluster.agree().await;
        assert_eq!(cluster.members[away].fault.recovered(), 1);
        cluster.stop().await;
    });
}

/// While its disk is failing, a member refuses changes and reads. The other members keep working.
#[test]
fn a_member_whose_disk_fails_says_so() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let other = (leader + 1) % 3;
        cluster.members[leader].fault.set(Mode::Fails);
        let consensus = cluster.members[leader].consensus();
        let answer = spawn(async move { consensus.submit(add(1)).await });
        cluster.becomes(leader, RaftState::Failed).await;
        let answer = answer.await.unwrap();
        assert!(matches!(answer, Err(SubmitError::Unknown { .. } | SubmitError::Busy { .. })), "{answer:?}");
        let node = cluster.members[leader].node().clone();
        assert!(!node.is_ready());
        let failure = until("a cause", || async { node.status().failure }).await;
        assert!(!failure.is_empty());
        until("another leader", || async {
            let leads = cluster.members[other].node().leader()?;
            (leads != cluster.members[leader].peer).then_some(())
        })
        .await;
        cluster.working(other).await;
        cluster.members[other].consensus().submit(add(2)).await.unwrap();
        cluster.members[leader].fault.set(Mode::Works);
        cluster.working(leader).await;
        node.read_barrier(TIME_LIMIT).await.unwrap();
        assert!(cluster.members[leader].read(&pin(2).key()).is_some());
        assert_eq!(node.status().failure, None);
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// A store refuses writes during an export. This must not shut down Raft on either a leader or a follower.
async fn a_busy_store_stops_no_member(sources: &'static [Source]) {
    let mut cluster = Cluster::start(1000).await;
    let leader = cluster.leader().await;
    cluster.members[leader].consensus().submit(add(1)).await.unwrap();
    for busy in [leader, (leader + 1) % 3] {
        let term = cluster.members[busy].node().status().term;
        cluster.members[busy].fault.set(Mode::Busy(sources));
        let consensus = cluster.members[busy].consensus();
        let mut waiting = spawn(async move { consensus.submit(add(2)).await });
        // Wait much longer than the election timeout, so that an unwanted election would show up as a new term.
        let early = tokio::time::timeout(Duration::from_secs(2), &mut waiting).await;
        assert!(early.is_err(), "its own store does not have it yet");
        let status = cluster.members[busy].node().status();
        assert_eq!((status.failure, status.term), (None, term), "it stopped");
        cluster.members[busy].fault.set(Mode::Works);
        tokio::time::timeout(TIME_LIMIT, waiting).await.unwrap().unwrap().unwrap();
        assert!(cluster.members[busy].read(&pin(2).key()).is_some());
        assert_eq!(cluster.members[busy].fault.recovered(), 0, "that is for failed stores");
    }
    cluster.agree().await;
    cluster.stop().await;
}

#[test]
fn a_busy_pinset_stops_no_member() {
    simulate(a_busy_store_stops_no_member(&[Source::Pinset]));
}

/// Runs in real time: the log's worker blocks its thread between retries, which would hang a simulation.
#[tokio::test]
#[ignore = "slow"]
async fn a_busy_log_stops_no_member() {
    a_busy_store_stops_no_member(&[Source::Log, Source::Pinset]).await;
}
