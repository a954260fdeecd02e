//! Tests the latency of Raft's heartbeats under load.

use cluster_core::ports::raft::RaftLane;
use cluster_testkit::{
    raft_swarm::{Members, Peer},
    waiting::eventually,
};
use futures_util::future::join_all;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// Number of snapshot chunks sent concurrently: twice what the in-flight limit allows.
const PARTS: usize = 8;

fn median(mut all: Vec<Duration>) -> Duration {
    all.sort();
    all[all.len() / 2]
}

/// Compares heartbeat latency with snapshot transfer time rather than with a fixed limit, because the machine may be
/// busy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeats_do_not_wait_for_parts_of_snapshots() {
    let members = Members::new();
    let leader = Peer::start().await;
    let member = Peer::serving(&members).await;
    leader.meet(&member).await;
    let calls = leader.swarm.raft_calls();
    let id = member.id;
    let done = Arc::new(AtomicBool::new(false));
    let parts: Vec<_> = (0..PARTS)
        .map(|_| {
            let calls = calls.clone();
            let done = done.clone();
            tokio::spawn(async move {
                let mut took = Vec::new();
                while !done.load(Ordering::Relaxed) {
                    let mut part = vec![0; 1 << 20];
                    part[..4].copy_from_slice(b"slow");
                    let began = Instant::now();
                    calls.call(id, RaftLane::Snapshot, part).await.unwrap();
                    took.push(began.elapsed());
                }
                took
            })
        })
        .collect();
    eventually("the peer has what it takes", || members.waiting.load(Ordering::Relaxed) == PARTS / 2).await;
    let answering = tokio::spawn({
        let members = members.clone();
        let done = done.clone();
        async move {
            while !done.load(Ordering::Relaxed) {
                tokio::time::sleep(Duration::from_millis(500)).await;
                members.slow.add_permits(PARTS / 2);
            }
            members.slow.add_permits(1000);
        }
    });
    let mut alive = Vec::new();
    let began = Instant::now();
    while alive.len() < 100 || began.elapsed() < Duration::from_secs(3) {
        let began = Instant::now();
        calls.call(id, RaftLane::Control, b"alive".to_vec()).await.unwrap();
        alive.push(began.elapsed());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    done.store(true, Ordering::Relaxed);
    answering.await.unwrap();
    let parts: Vec<Duration> = join_all(parts).await.into_iter().flat_map(Result::unwrap).collect();
    let slowest = alive.iter().max().copied();
    let count = parts.len();
    let alive = median(alive);
    let part = median(parts);
    println!("a heartbeat took {alive:?}, the slowest {slowest:?}; a part {part:?}, {count} of them");
    assert!(alive < part / 4, "{alive:?} {part:?}");
}
