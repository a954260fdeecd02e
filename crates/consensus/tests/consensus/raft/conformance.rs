//! Runs the `Consensus` conformance suite on a Raft follower and on the leader.

use super::{cluster::Cluster, wire::NextCall};
use crate::simulate;
use cluster_consensus::conformance::{CASES, Harness, run_one};
use cluster_core::{
    Pin, PinKey,
    ports::{BoxFuture, Consensus, consensus::Etag},
};
use std::sync::Arc;

/// The role of the member that the conformance suite runs against.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Seat {
    Follower,
    Leader,
}

/// A three-member cluster. The test cases run on the member at index `local`.
struct Raft {
    cluster: Cluster,
    local: usize,
}

async fn run_case(seat: Seat, case: &'static str) {
    let cluster = Cluster::start(1000).await;
    let leader = cluster.leader().await;
    let local = if seat == Seat::Leader { leader } else { (leader + 1) % 3 };
    cluster.working(local).await;
    let mut raft = Raft { cluster, local };
    run_one(&mut raft, case).await.unwrap();
    raft.cluster.agree().await;
    raft.cluster.stop().await;
}

impl Harness for Raft {
    fn consensus(&self) -> Arc<dyn Consensus> {
        self.cluster.members[self.local].consensus()
    }

    fn read(&self, key: &PinKey) -> Option<(Pin, Etag)> {
        self.cluster.members[self.local].read(key)
    }

    fn power_cut(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let left: Vec<_> = self.cluster.members.iter().map(|member| member.store.power_cut()).collect();
            for (number, left) in left.into_iter().enumerate() {
                self.cluster.stop_member(number).await;
                self.cluster.members[number].store = left;
            }
            for number in 0..3 {
                self.cluster.start_member(number).await;
            }
            self.cluster.working(self.local).await;
        })
    }

    fn break_next(&mut self, survives: bool) {
        let member = &self.cluster.members[self.local];
        assert_ne!(
            member.node().leader(),
            Some(member.peer),
            "this fault is between a follower and its leader"
        );
        let next = if survives { NextCall::Last } else { NextCall::Lost };
        self.cluster.wires.on_next_proposal(member.peer, next);
    }

    fn wait_until_writable(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.cluster.wires.reconnect(self.cluster.members[self.local].peer);
            self.cluster.working(self.local).await;
        })
    }
}

#[test]
fn a_follower_keeps_every_case() {
    for case in CASES {
        simulate(run_case(Seat::Follower, case));
    }
}

#[test]
fn the_leader_keeps_every_case() {
    // One case needs a fault between a follower and its leader, so it cannot run on the leader.
    let cases = CASES.iter().filter(|case| !case.starts_with("after an unknown outcome"));
    assert_eq!(cases.clone().count(), CASES.len() - 1);
    for case in cases {
        simulate(run_case(Seat::Leader, case));
    }
}
