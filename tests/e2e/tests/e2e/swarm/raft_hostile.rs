//! Peers in the swarm that break the protocol.

use cluster_core::ports::{
    Network,
    raft::{MAX_RAFT_MESSAGE, RaftLane},
};
use cluster_net::{
    BoxedStream, Host, HostParts, OpenError, OpenStreams, RAFT_LOG_PROTOCOL, RAFT_SNAPSHOT_PROTOCOL,
};
use cluster_runtime::Tasks;
use cluster_testkit::{
    raft_swarm::{Members, Nothing, Peer, config},
    swarm_host::LIMIT,
    waiting::eventually,
};
use futures_util::{AsyncReadExt, AsyncWriteExt};
use libp2p::StreamProtocol;
use std::sync::{Arc, atomic::Ordering};
use tokio::time::timeout;

static LOG: [StreamProtocol; 1] = [RAFT_LOG_PROTOCOL];
static SNAPSHOT: [StreamProtocol; 1] = [RAFT_SNAPSHOT_PROTOCOL];

/// Starts a host that serves no protocol, and connects it to `victim`.
async fn raw_host(victim: &Peer) -> (Host, Tasks) {
    let tasks = Tasks::new();
    let parts = HostParts {
        trusted: Arc::new(|_| true),
        listener: Arc::new(Nothing),
        inbound: Arc::new(Nothing),
        tasks: tasks.clone(),
        decode_metric: |_| None,
        encode_metric: |_| Vec::new(),
    };
    let host = Host::start(config(), parts).await.unwrap();
    host.connect(victim.id, vec![victim.address()]).await.unwrap();
    (host, tasks)
}

fn frame(number: u64, body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes()[..], &number.to_be_bytes(), &[0], body].concat()
}

/// Waits until the other side has ended the stream.
async fn ended(mut stream: BoxedStream) {
    let mut received = Vec::new();
    // Ignore the result: both a reset (an error) and a clean EOF are acceptable.
    let _ = timeout(LIMIT, stream.read_to_end(&mut received)).await.unwrap();
    assert!(received.is_empty());
}

#[tokio::test]
async fn frames_that_are_too_long_or_come_twice_cost_the_stream() {
    let members = Members::new();
    let victim = Peer::serving(&members).await;
    let (host, _tasks) = raw_host(&victim).await;
    let too_long = [&(MAX_RAFT_MESSAGE as u32 + 1).to_be_bytes()[..], &[0, 0, 0, 0, 0, 0, 0, 1, 0]].concat();
    let slow_twice = [frame(1, b"slow"), frame(1, b"slow")].concat();
    for (count, bytes) in (1..).zip([too_long, vec![0xff; 100], slow_twice]) {
        let (_, mut stream) = host.open(victim.id, &LOG).await.unwrap();
        stream.write_all(&bytes).await.unwrap();
        stream.flush().await.unwrap();
        ended(stream).await;
        eventually("counted", || victim.dropped("Raft streams with invalid data") == count).await;
    }
    assert_eq!(members.requests_of(&host.local_peer()), [b"slow"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_sends_requests_and_never_reads_is_stopped_and_others_are_served() {
    let members = Members::new();
    let victim = Peer::serving(&members).await;
    let honest = Peer::start().await;
    honest.meet(&victim).await;
    let (host, _tasks) = raw_host(&victim).await;
    let (_, mut unread) = host.open(victim.id, &LOG).await.unwrap();
    // The victim echoes each large request. We never read the answers, so backpressure soon stops it from reading
    // requests.
    let flooding = tokio::spawn(async move {
        let body = vec![7; 100_000];
        let mut sent = 0;
        while unread.write_all(&frame(sent + 1, &body)).await.is_ok() {
            sent += 1;
            assert!(sent < 2000, "no end");
        }
        sent
    });
    // Also fill the snapshot stream with requests that the handler never answers.
    let (_, mut unanswered) = host.open(victim.id, &SNAPSHOT).await.unwrap();
    let filling = tokio::spawn(async move {
        let part = [&b"slow"[..], &vec![0; MAX_RAFT_MESSAGE - 4]].concat();
        for number in 1.. {
            if unanswered.write_all(&frame(number, &part)).await.is_err() {
                break;
            }
        }
    });
    eventually("the lane is full", || members.waiting.load(Ordering::Relaxed) == 1).await;
    for lane in RaftLane::ALL {
        let answer = timeout(LIMIT, honest.swarm.raft_calls().call(victim.id, lane, b"ask".to_vec())).await;
        assert_eq!(answer.unwrap(), Ok(b"ask".to_vec()), "{lane:?}");
    }
    // The victim closes the stream half a minute after the peer last read from it.
    let sent = timeout(3 * LIMIT, flooding).await.unwrap().unwrap();
    println!("{sent} requests of 100 kB were taken from a peer that reads nothing");
    assert!(sent < 500, "{sent}");
    eventually("counted", || victim.dropped("Raft streams too slow") == 1).await;
    assert_eq!(members.waiting.load(Ordering::Relaxed), 1, "of 4 MiB each");
    // When the connection closes, its requests are dropped: nobody needs their answers any more.
    host.stop().await;
    eventually("a lost peer's requests are dropped", || members.waiting.load(Ordering::Relaxed) == 0).await;
    filling.abort();
}

#[tokio::test]
async fn raft_streams_open_only_to_peers_that_serve_raft() {
    let victim = Peer::start().await;
    let (host, _tasks) = raw_host(&victim).await;
    let refused = host.open(victim.id, &LOG).await.err();
    assert_eq!(refused, Some(OpenError::Unsupported("/cluster/raft/log/1.0.0")));
    victim.swarm.serve_raft(Members::new());
    assert!(host.open(victim.id, &LOG).await.is_ok());
}
