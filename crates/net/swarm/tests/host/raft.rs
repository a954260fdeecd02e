//! Raft's calls between swarms on loopback.

use cluster_core::ports::raft::{RaftCallError, RaftLane, RaftRefusal};
use cluster_testkit::{
    raft_swarm::{Members, Peer},
    swarm_host::LIMIT,
    waiting::eventually,
};
use futures_util::future::join_all;
use std::{collections::HashSet, sync::atomic::Ordering, time::Duration};

fn numbered(number: u32) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thousand_requests_in_flight_arrive_in_order_and_come_back_to_their_callers() {
    let members = Members::new();
    let caller = Peer::start().await;
    let callee = Peer::serving(&members).await;
    caller.meet(&callee).await;
    let calls = caller.swarm.raft_calls();
    let answers = join_all((0..1000).map(|n| calls.call(callee.id, RaftLane::Log, numbered(n)))).await;
    let expected: Vec<Vec<u8>> = (0..1000).map(numbered).collect();
    assert_eq!(members.requests_of(&caller.id), expected);
    assert_eq!(answers.into_iter().collect::<Result<Vec<_>, _>>(), Ok(expected));
    let traffic = caller.swarm.network().traffic();
    let log = traffic.iter().find(|(name, _)| name == "/cluster/raft/log/1.0.0").map(|(_, traffic)| *traffic);
    assert!(log.is_some_and(|log| log.sent >= 17_000), "{traffic:?}");
}

#[tokio::test]
async fn a_peer_speaks_raft_once_it_answers_and_not_before() {
    let members = Members::new();
    let caller = Peer::start().await;
    let callee = Peer::start().await;
    caller.meet(&callee).await;
    let calls = caller.swarm.raft_calls();
    for lane in RaftLane::ALL {
        let refused = calls.call(callee.id, lane, b"ask".to_vec()).await;
        let Err(RaftCallError::NotSent { cause }) = refused else { panic!("{refused:?}") };
        assert!(cause.contains("the remote peer does not support the protocol /cluster/raft/"), "{cause}");
    }
    callee.swarm.serve_raft(members.clone());
    // The calls succeed over the existing connection.
    let calling = async {
        while calls.call(callee.id, RaftLane::Log, b"ask".to_vec()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(LIMIT, calling).await.unwrap();
    assert_eq!(members.requests_of(&caller.id), [b"ask"]);
}

#[tokio::test]
async fn a_peer_that_is_no_member_is_refused_as_such() {
    let members = Members::new();
    let stranger = Peer::start().await;
    let callee = Peer::serving(&members).await;
    members.strangers.lock().insert(stranger.id);
    stranger.meet(&callee).await;
    let calls = stranger.swarm.raft_calls();
    let refused = calls.call(callee.id, RaftLane::Log, vec![0; 1 << 20]).await;
    assert_eq!(refused, Err(RaftCallError::Refused(RaftRefusal::NotMember)));
    assert_eq!(callee.dropped("Raft requests of peers that are not members"), 1);
    assert!(members.requests_of(&stranger.id).is_empty());
    members.strangers.lock().clear();
    assert_eq!(calls.call(callee.id, RaftLane::Log, b"ask".to_vec()).await, Ok(b"ask".to_vec()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_goes_and_comes_back_is_called_again_and_gets_nothing_twice() {
    let members = Members::new();
    let caller = Peer::start().await;
    let callee = Peer::serving(&members).await;
    caller.meet(&callee).await;
    let calls = caller.swarm.raft_calls();
    let id = callee.id;
    let call = |text: String| {
        let calls = calls.clone();
        tokio::spawn(async move { calls.call(id, RaftLane::Log, text.into_bytes()).await })
    };
    let lost: Vec<_> = (0..100).map(|number| call(format!("slow {number}"))).collect();
    eventually("all have arrived", || members.waiting.load(Ordering::Relaxed) == 100).await;
    let config = callee.stop().await;
    for call in lost {
        let outcome = call.await.unwrap();
        assert!(matches!(outcome, Err(RaftCallError::NotAnswered { .. })), "{outcome:?}");
    }
    eventually("a lost peer's requests are dropped", || members.waiting.load(Ordering::Relaxed) == 0).await;
    let unsent = call("nobody is there".to_owned()).await.unwrap();
    assert!(matches!(unsent, Err(RaftCallError::NotSent { .. })), "{unsent:?}");

    let callee = Peer::again(config).await;
    callee.swarm.serve_raft(members.clone());
    let mut number = 0;
    let calling = async {
        while call(format!("again {number}")).await.unwrap().is_err() {
            number += 1;
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(LIMIT, calling).await.unwrap();
    let requests = members.requests_of(&caller.id);
    assert_eq!(requests.iter().collect::<HashSet<_>>().len(), requests.len(), "nothing twice");
    assert_eq!(requests.last().unwrap(), &format!("again {number}").into_bytes());
}

#[tokio::test]
async fn closing_a_connection_ends_the_calls_over_it() {
    let members = Members::new();
    let caller = Peer::start().await;
    let callee = Peer::serving(&members).await;
    caller.meet(&callee).await;
    let calls = caller.swarm.raft_calls();
    let id = callee.id;
    let call = tokio::spawn(async move { calls.call(id, RaftLane::Log, b"slow".to_vec()).await });
    eventually("it has arrived", || members.waiting.load(Ordering::Relaxed) == 1).await;
    caller.swarm.network().forget(callee.id);
    let outcome = tokio::time::timeout(LIMIT, call).await.unwrap().unwrap();
    assert!(matches!(outcome, Err(RaftCallError::NotAnswered { .. })), "{outcome:?}");
    eventually("a lost peer's requests are dropped", || members.waiting.load(Ordering::Relaxed) == 0).await;
}
