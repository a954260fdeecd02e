//! Members that fail and come back, some after a long time.

use super::{
    cluster::{Cluster, Member, TIME_LIMIT, until},
    wire::NextCall,
};
use crate::simulate;
use cluster_core::{
    Pin, PinKey,
    ports::consensus::{AppliedOn, Operation, OperationKind, Precondition, RequestId, SubmitError},
};
use cluster_runtime::spawn;
use futures_util::future::try_join_all;
use std::collections::BTreeSet;

pub(crate) fn pin(number: u16) -> Pin {
    let [high, low] = number.to_be_bytes();
    Pin::new(PinKey::from_bytes(&[1, 0x55, 0, 2, high, low]).unwrap().cid())
}

pub(crate) fn add(number: u16) -> Operation {
    Operation::new(OperationKind::Pin(Box::new(pin(number))))
}

/// Adds the pins below `count`, in concurrent groups, which cost far less than a round of replication for each.
pub(crate) async fn add_many(member: &Member, count: u16) {
    let consensus = member.consensus();
    for group in Vec::from_iter(0..count).chunks(20) {
        try_join_all(group.iter().map(|number| consensus.submit(add(*number)))).await.unwrap();
    }
}

/// When the leader goes down, the other members keep all acknowledged changes. The old leader catches up when it
/// returns.
#[test]
fn a_lost_leader_loses_nothing() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        for round in 0..3u16 {
            let leader = cluster.leader().await;
            let follower = (leader + 1) % 3;
            for number in 0..20 {
                let applied =
                    cluster.members[follower].consensus().submit(add(round * 100 + number)).await.unwrap();
                assert_eq!(applied.durability, AppliedOn::Quorum);
            }
            let left = cluster.members[leader].store.power_cut();
            cluster.stop_member(leader).await;
            cluster.members[leader].store = left;
            cluster.working(follower).await;
            cluster.members[follower].consensus().submit(add(round * 100 + 50)).await.unwrap();
            cluster.start_member(leader).await;
            let key = pin(round * 100 + 50).key();
            until("the change on the member that was away", || async {
                cluster.members[leader].read(&key).map(|_| ())
            })
            .await;
            for number in (0..20).chain([50]) {
                let key = pin(round * 100 + number).key();
                assert!(cluster.members.iter().all(|member| member.read(&key).is_some()), "pin {number}");
            }
        }
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// If a member lacks entries that the others have purged, it gets a snapshot.
#[test]
fn a_member_that_was_away_for_long_gets_a_snapshot() {
    simulate(async {
        let mut cluster = Cluster::start(40).await;
        let leader = cluster.leader().await;
        let away = (leader + 1) % 3;
        cluster.members[away].consensus().submit(add(999)).await.unwrap();
        let peer = cluster.members[away].peer;
        cluster.wires.cut_off(peer);
        let consensus = cluster.members[leader].consensus();
        for number in 0..300 {
            let request = RequestId::new(&format!("request {number}"));
            consensus.submit(Operation { request_id: request, ..add(number) }).await.unwrap();
        }
        let removal = Operation::new(OperationKind::Unpin(pin(999).key()));
        consensus.submit(removal).await.unwrap();
        cluster.purged(leader).await;
        cluster.wires.reconnect(peer);
        cluster.agree().await;
        cluster.purged(away).await;
        assert!(cluster.members[away].read(&pin(999).key()).is_none());
        // The returning member recognizes a retried request, because the snapshot includes the stored request results.
        let request = RequestId::new("request 7");
        let again =
            cluster.members[away].consensus().submit(Operation { request_id: request, ..add(7) }).await;
        assert!(again.unwrap().repeated);
        cluster.power_cut(away).await;
        cluster.working(away).await;
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// Even if the member or the leader restarts while a snapshot is being sent, no chunk is sent twice.
#[test]
fn an_interrupted_snapshot_continues_where_it_stopped() {
    simulate(async {
        let mut cluster = Cluster::start(40).await;
        let away = (cluster.leader().await + 1) % 3;
        let peer = cluster.members[away].peer;
        cluster.stop_member(away).await;
        add_many(&cluster.members[cluster.leader().await], 1500).await;
        cluster.purged(cluster.leader().await).await;
        let mut ends = 0;
        loop {
            cluster.wires.cut_off_after_parts(peer, 1);
            cluster.start_member(away).await;
            let before = cluster.wires.parts(peer).len();
            let is_cut = until("a part of a snapshot, or all of it", || async {
                let has_all = cluster.members[away].read(&pin(1499).key()).is_some();
                let is_cut = cluster.wires.is_cut_off(peer);
                (has_all || is_cut).then_some(is_cut)
            })
            .await;
            if !is_cut {
                break;
            }
            assert_eq!(cluster.wires.parts(peer).len(), before + 1);
            cluster.stop_member(away).await;
            cluster.wires.reconnect(peer);
            ends += 1;
            if ends % 2 == 0 {
                let leader = cluster.leader().await;
                cluster.stop_member(leader).await;
                cluster.start_member(leader).await;
            }
        }
        assert!(ends > 3, "it was cut off {ends} times");
        let parts = cluster.wires.parts(peer);
        let places: BTreeSet<_> = parts.iter().collect();
        assert_eq!(places.len(), parts.len(), "parts came twice");
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// When a leader is lost with a change in progress, the change is applied once under the next leader.
#[test]
fn a_change_whose_leader_is_lost_is_made_by_the_next() {
    simulate(async {
        let mut cluster = Cluster::start_waiting(3, 1000, TIME_LIMIT).await;
        for (number, is_in_its_log) in [(1, true), (2, false)] {
            let leader = cluster.leader().await;
            let other = (leader + 1) % 3;
            let peer = cluster.members[leader].peer;
            let from = if is_in_its_log { leader } else { other };
            if is_in_its_log {
                cluster.wires.cut_off(peer);
            } else {
                cluster.wires.on_next_proposal(cluster.members[from].peer, NextCall::LostWithPeer);
            }
            let consensus = cluster.members[from].consensus();
            let change = Operation { precondition: Precondition::IfAbsent, ..add(number) };
            let submitted = spawn(async move { consensus.submit(change).await });
            cluster.working((leader + 2) % 3).await;
            cluster.wires.reconnect(peer);
            let answer = submitted.await.unwrap();
            assert!(answer.is_ok(), "{is_in_its_log}: {answer:?}");
        }
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// No submitted change succeeds while a majority of the voters is unavailable.
#[test]
fn a_minority_acknowledges_nothing() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        cluster.working(leader).await;
        for number in (0..3).filter(|number| *number != leader) {
            cluster.wires.cut_off(cluster.members[number].peer);
        }
        let answer = cluster.members[leader].consensus().submit(add(1)).await;
        assert!(matches!(answer, Err(SubmitError::Unknown { .. })), "{answer:?}");
        assert!(cluster.members.iter().all(|one| one.read(&pin(1).key()).is_none()));
        for member in &cluster.members {
            cluster.wires.reconnect(member.peer);
        }
        cluster.working(leader).await;
        cluster.agree().await;
        cluster.stop().await;
    });
}
