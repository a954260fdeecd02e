//! Tests recovery from a permanently lost majority, and the rejection of peers from other clusters.

use super::{
    cluster::{Cluster, TIME_LIMIT, until},
    failing::{add, pin},
};
use crate::simulate;
use cluster_consensus::raft::{RecoverError, apply_recovered_log, recover_from_lost_majority};
use cluster_core::{
    PeerId,
    pinset::read,
    ports::consensus::{BarrierError, MembershipError, RaftState, SubmitError},
    ports::datastore::Datastore,
};
use cluster_datastore::MemoryStore;
use std::time::Duration;

async fn named(cluster: &Cluster, number: usize) -> String {
    until("an id of the cluster", || async { cluster.members[number].node().cluster() }).await.to_string()
}

#[test]
fn one_member_goes_on_after_the_others_are_lost() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let left = (leader + 1) % 3;
        for number in 0..30 {
            cluster.members[left].consensus().submit(add(number)).await.unwrap();
        }
        let before = named(&cluster, left).await;
        let lost: Vec<usize> = (0..3).filter(|number| *number != left).collect();
        let stores: Vec<MemoryStore> =
            lost.iter().map(|number| cluster.members[*number].store.power_cut()).collect();
        // Cut the surviving member's power too, so that it loses its unflushed writes.
        let kept = cluster.members[left].store.power_cut();
        for number in 0..3 {
            cluster.stop_member(number).await;
        }
        cluster.members[left].store = kept;
        let local = cluster.members[left].peer;
        let recovered = recover_from_lost_majority(&cluster.members[left].store, local).unwrap();
        assert_eq!(recovered.left_out.len(), 2);
        assert!(recovered.last.unwrap().index >= 30);
        let count_applied = |cluster: &Cluster| {
            let view = cluster.members[left].store.snapshot().unwrap();
            (0..30).filter(|number| read::pin(&*view, &pin(*number).key()).unwrap().is_some()).count()
        };
        assert!(count_applied(&cluster) < 30, "the power cut has left nothing to apply");
        apply_recovered_log(cluster.members[left].open_writer(), cluster_runtime::now()).unwrap();
        assert_eq!(count_applied(&cluster), 30);
        // The recovery itself survives a power cut.
        cluster.members[left].store = cluster.members[left].store.power_cut();
        cluster.start_member(left).await;
        cluster.becomes(left, RaftState::Leader).await;
        let node = cluster.members[left].node().clone();
        node.read_barrier(TIME_LIMIT).await.unwrap();
        assert!(
            (0..30).all(|number| cluster.members[left].read(&pin(number).key()).is_some()),
            "a change is lost"
        );
        assert_eq!(node.members(), [local]);
        assert_ne!(named(&cluster, left).await, before);
        cluster.members[left].consensus().submit(add(100)).await.unwrap();
        // A lost member returns with its old store. It cannot vote, and both it and the recovered member report why.
        let returned = lost[0];
        cluster.members[returned].store = stores.into_iter().next().unwrap();
        cluster.start_member(returned).await;
        for number in [left, returned] {
            let failure =
                until("a complaint", || async { cluster.members[number].node().status().failure }).await;
            assert!(failure.contains("recovered from a lost majority"), "{failure}");
        }
        let peer = cluster.members[returned].peer;
        let refused = node.add_member(peer, TIME_LIMIT).await;
        assert!(
            matches!(&refused, Err(MembershipError::Refused { cause, .. }) if cause.contains("state cleanup")),
            "{refused:?}"
        );
        assert_eq!(node.members(), [local], "it was not added");
        let term = node.status().term;
        let answer = cluster.members[returned].node().read_barrier(Duration::from_secs(1)).await;
        assert!(matches!(answer, Err(BarrierError::TimedOut { .. })), "{answer:?}");
        assert_eq!((node.status().term, node.status().state), (term, RaftState::Leader), "it was disturbed");
        // With an empty store, the returning member can join as a new peer.
        cluster.stop_member(returned).await;
        cluster.members[returned].store = MemoryStore::new();
        cluster.start_member(returned).await;
        node.add_member(peer, TIME_LIMIT).await.unwrap();
        cluster.members[returned].node().read_barrier(TIME_LIMIT).await.unwrap();
        assert!(cluster.members[returned].read(&pin(100).key()).is_some());
        assert_eq!(named(&cluster, returned).await, named(&cluster, left).await);
        cluster.stop().await;
    });
}

#[test]
fn there_is_nothing_to_recover_in_an_empty_store() {
    let store = MemoryStore::new();
    let refused = recover_from_lost_majority(&store, PeerId::random());
    assert!(matches!(refused, Err(RecoverError::NoCluster)), "{refused:?}");
}

/// All members have the same cluster ID, and a peer of another cluster cannot join.
#[test]
fn a_peer_of_another_cluster_is_refused() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let id = named(&cluster, leader).await;
        for number in 0..3 {
            assert_eq!(named(&cluster, number).await, id);
        }
        let stranger = cluster.newcomer().await;
        let peer = cluster.members[stranger].peer;
        cluster.members[stranger].node().initialize(&[peer]).await.unwrap();
        assert_ne!(named(&cluster, stranger).await, id);
        cluster.members[stranger].consensus().submit(add(9)).await.unwrap();
        let refused = cluster.members[leader].node().add_member(peer, TIME_LIMIT).await;
        assert!(
            matches!(&refused, Err(MembershipError::Refused { cause, .. }) if cause.contains("data folder belongs to cluster")),
            "{refused:?}"
        );
        assert_eq!(cluster.members[leader].node().members().len(), 3);
        let answer = cluster.members[leader].consensus().submit(add(1)).await;
        assert!(!matches!(answer, Err(SubmitError::Unknown { .. })), "{answer:?}");
        assert!(cluster.members[stranger].read(&pin(1).key()).is_none());
        for member in 0..4 {
            cluster.stop_member(member).await;
        }
    });
}
