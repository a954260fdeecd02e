//! Tests the client.

use super::{wire::boxed, *};
use crate::{
    open_streams::{BoxedStream, OpenError, OpenStreams},
    raft::frame::{Kind, write_frame},
};
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, RaftCalls,
        raft::{MAX_RAFT_MESSAGE, RaftCallError, RaftRefusal},
    },
};
use futures_util::{future::join_all, poll};
use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    sync::mpsc,
    time::Instant,
};
use tokio_util::sync::CancellationToken;

type Outcome = Result<Vec<u8>, RaftCallError>;

fn client(opener: Arc<dyn OpenStreams>) -> RaftClient {
    RaftClient::new(opener, PeerId::random(), CancellationToken::new())
}

fn is_not_sent(outcome: &Outcome) -> bool {
    matches!(outcome, Err(RaftCallError::NotSent { .. }))
}

fn is_not_answered(outcome: &Outcome) -> bool {
    matches!(outcome, Err(RaftCallError::NotAnswered { .. }))
}

fn numbered(number: usize) -> Vec<u8> {
    (number as u32).to_be_bytes().to_vec()
}

#[tokio::test(start_paused = true)]
async fn requests_arrive_in_the_order_of_their_first_poll() {
    let members = Members::new();
    let wire = Wire::to(members.clone());
    let peer = PeerId::random();
    let client = client(wire.clone());
    let mut calls: Vec<_> =
        (0..1000).map(|number| client.call(peer, RaftLane::Log, numbered(number))).collect();
    // Poll the calls in reverse order of creation.
    calls.reverse();
    let answers = join_all(calls).await;
    let expected: Vec<Vec<u8>> = (0..1000).rev().map(numbered).collect();
    assert_eq!(*members.requests.lock(), expected);
    assert_eq!(answers.into_iter().collect::<Result<Vec<_>, _>>(), Ok(expected));
    assert_eq!(wire.opened.load(Ordering::Relaxed), 1, "one stream for all");
}

#[tokio::test(start_paused = true)]
async fn when_a_stream_breaks_callers_learn_whether_their_request_was_sent_and_none_arrives_twice() {
    let members = Members::silent();
    let wire = Wire::to(members.clone());
    let peer = PeerId::random();
    let client = client(wire.clone());
    let calls =
        join_all((0..MAX_IN_FLIGHT + 100).map(|number| client.call(peer, RaftLane::Log, numbered(number))));
    let cutting = async {
        members.wait_for(MAX_IN_FLIGHT).await;
        wire.cut();
    };
    let (outcomes, ()) = tokio::join!(calls, cutting);
    assert!(outcomes[..MAX_IN_FLIGHT].iter().all(is_not_answered));
    assert!(outcomes[MAX_IN_FLIGHT..].iter().all(is_not_sent));
    members.answers.add_permits(10);
    tokio::time::sleep(backoff::RETRIES.max).await;
    assert_eq!(client.call(peer, RaftLane::Log, b"again".to_vec()).await, Ok(b"again".to_vec()));
    assert_eq!(wire.opened.load(Ordering::Relaxed), 2);
    let requests = members.requests.lock();
    assert_eq!(requests.len(), MAX_IN_FLIGHT + 1);
    assert_eq!(requests.iter().collect::<HashSet<_>>().len(), requests.len(), "each of them once");
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_worked_is_opened_again_without_a_pause() {
    let members = Members::new();
    let wire = Wire::to(members.clone());
    let peer = PeerId::random();
    let client = client(wire.clone());
    for round in 1..=5 {
        assert!(client.call(peer, RaftLane::Log, numbered(round)).await.is_ok(), "{round}");
        assert_eq!(wire.opened.load(Ordering::Relaxed), round);
        wire.cut();
        // Give both sides time to notice.
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_peer_is_tried_less_and_less_and_at_once_when_it_connects() {
    let wire = Wire::to(Members::new());
    let peer = PeerId::random();
    wire.broken.store(true, Ordering::Relaxed);
    let client = client(wire.clone());
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(60) {
        let outcome = client.call(peer, RaftLane::Control, b"vote".to_vec()).await;
        assert!(is_not_sent(&outcome), "{outcome:?}");
        assert!(outcome.unwrap_err().to_string().contains("no route"));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let opened = wire.opened.load(Ordering::Relaxed);
    assert!((25..=40).contains(&opened), "{opened}");
    wire.broken.store(false, Ordering::Relaxed);
    assert!(is_not_sent(&client.call(peer, RaftLane::Control, b"vote".to_vec()).await), "a pause");
    client.on_connected(PeerId::random());
    assert!(is_not_sent(&client.call(peer, RaftLane::Control, b"vote".to_vec()).await), "of another peer");
    client.on_connected(peer);
    assert!(client.call(peer, RaftLane::Control, b"vote".to_vec()).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn calls_to_a_peer_end_when_it_disconnects_even_if_the_stream_does_not() {
    let members = Members::silent();
    let wire = Wire::to(members.clone());
    let peer = PeerId::random();
    let other = PeerId::random();
    let client = client(wire.clone());
    let mut call = client.call(peer, RaftLane::Log, b"ask".to_vec());
    assert!(poll!(&mut call).is_pending());
    members.wait_for(1).await;
    client.on_disconnected(other);
    tokio::task::yield_now().await;
    assert!(poll!(&mut call).is_pending());
    client.on_disconnected(peer);
    let began = Instant::now();
    assert!(is_not_answered(&call.await));
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_request_does_not_wait_for_other_peers_or_lanes() {
    let members = Members::silent();
    let wire = Wire::to(members.clone());
    let silent = PeerId::random();
    let peer = PeerId::random();
    *wire.silent.lock() = Some(silent);
    let client = client(wire.clone());
    let mut stuck = client.call(silent, RaftLane::Log, Vec::new());
    assert!(poll!(&mut stuck).is_pending());
    // Queue more snapshot data than the in-flight limit allows.
    let part = vec![0; 1024 * 1024];
    let mut parts: Vec<_> = (0..20).map(|_| client.call(peer, RaftLane::Snapshot, part.clone())).collect();
    for part in &mut parts {
        assert!(poll!(part).is_pending());
    }
    members.wait_for(MAX_SNAPSHOT_IN_FLIGHT_BYTES / part.len()).await;
    let began = Instant::now();
    let mut vote = client.call(peer, RaftLane::Control, b"vote".to_vec());
    assert!(poll!(&mut vote).is_pending());
    members.wait_for(MAX_SNAPSHOT_IN_FLIGHT_BYTES / part.len() + 1).await;
    assert_eq!(members.requests.lock().last().map(Vec::as_slice), Some(&b"vote"[..]));
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn dropping_a_call_withdraws_its_request_if_it_was_not_sent() {
    let members = Members::silent();
    let wire = Wire::to(members.clone());
    let peer = PeerId::random();
    let client = client(wire.clone());
    let call = |text: &[u8]| client.call(peer, RaftLane::Control, text.to_vec());
    let mut left = call(b"left");
    assert!(poll!(&mut left).is_pending());
    members.wait_for(1).await;
    drop(left);
    let mut many: Vec<_> = (1..MAX_IN_FLIGHT).map(|_| call(b"many")).collect();
    for one in &mut many {
        assert!(poll!(one).is_pending());
    }
    members.wait_for(MAX_IN_FLIGHT).await;
    let mut taken_back = call(b"taken back");
    let mut kept = call(b"kept");
    assert!(poll!(&mut taken_back).is_pending() && poll!(&mut kept).is_pending());
    drop(taken_back);
    members.answers.add_permits(MAX_IN_FLIGHT + 1);
    assert_eq!(kept.await, Ok(b"kept".to_vec()));
    let requests = members.requests.lock();
    assert_eq!((requests.len(), requests.last().unwrap().as_slice()), (MAX_IN_FLIGHT + 1, &b"kept"[..]));
}

#[tokio::test(start_paused = true)]
async fn requests_that_cannot_be_sent_fail_at_once() {
    let wire = Wire::to(Members::new());
    let stop = CancellationToken::new();
    let local = PeerId::random();
    let peer = PeerId::random();
    let client = RaftClient::new(wire.clone(), local, stop.clone());
    assert!(is_not_sent(&client.call(local, RaftLane::Log, Vec::new()).await));
    assert!(is_not_sent(&client.call(peer, RaftLane::Log, vec![0; MAX_RAFT_MESSAGE + 1]).await));
    assert_eq!(wire.opened.load(Ordering::Relaxed), 0);
    let largest = vec![7; MAX_RAFT_MESSAGE];
    assert_eq!(client.call(peer, RaftLane::Log, largest.clone()).await, Ok(largest));
    stop.cancel();
    assert!(is_not_sent(&client.call(peer, RaftLane::Log, Vec::new()).await));
}

#[tokio::test(start_paused = true)]
async fn stopping_the_swarm_ends_every_call() {
    let members = Members::silent();
    let wire = Wire::to(members.clone());
    let stop = CancellationToken::new();
    let peer = PeerId::random();
    let client = RaftClient::new(wire, PeerId::random(), stop.clone());
    let stopping = async {
        members.wait_for(1).await;
        stop.cancel();
    };
    let (outcome, ()) = tokio::join!(client.call(peer, RaftLane::Log, Vec::new()), stopping);
    assert!(is_not_answered(&outcome), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn after_a_refusal_the_stream_stays_open() {
    let members = Members::new();
    let wire = Wire::to(members.clone());
    let peer = PeerId::random();
    let client = client(wire.clone());
    members.strangers.lock().insert(wire.from);
    for _ in 0..3 {
        let refused = client.call(peer, RaftLane::Log, vec![1; 100_000]).await;
        assert_eq!(refused, Err(RaftCallError::Refused(RaftRefusal::NotMember)));
    }
    assert_eq!((members.request_count(), wire.server.drops().refused.get()), (0, 3));
    members.strangers.lock().clear();
    assert!(client.call(peer, RaftLane::Log, b"now".to_vec()).await.is_ok());
    assert_eq!(wire.opened.load(Ordering::Relaxed), 1);
}

/// A fake stream opener that hands the remote end of each stream to the test.
struct FarEnds(mpsc::UnboundedSender<DuplexStream>);

impl OpenStreams for FarEnds {
    fn open(
        &self,
        _: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        let (near, far) = duplex(1024);
        self.0.send(far).unwrap();
        Box::pin(async move { Ok((protocols[0].clone(), boxed(near))) })
    }
}

/// Makes one call to a peer that sends `answer` after it has read the request. Returns what the caller gets.
async fn call_to_hostile_peer(answer: &[u8]) -> Outcome {
    let (ends, mut far_ends) = mpsc::unbounded_channel();
    let client = client(Arc::new(FarEnds(ends)));
    let peer = async {
        let mut far = far_ends.recv().await.unwrap();
        let mut request = [0; frame::HEADER + 3];
        far.read_exact(&mut request).await.unwrap();
        far.write_all(answer).await.unwrap();
        // Wait until the client closes the stream.
        let mut rest = Vec::new();
        let _ = far.read_to_end(&mut rest).await;
        rest.len()
    };
    let (outcome, rest) = tokio::join!(
        async {
            let outcome = client.call(PeerId::random(), RaftLane::Log, b"ask".to_vec()).await;
            // Extra bytes after a valid answer make the client close the stream.
            outcome
        },
        peer
    );
    assert_eq!(rest, 0);
    outcome
}

fn frames(frames: &[(u64, Kind, &[u8])]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (number, kind, body) in frames {
        write_frame(&mut bytes, *number, *kind, body);
    }
    bytes
}

#[tokio::test(start_paused = true)]
async fn an_answer_without_a_request_closes_the_stream() {
    let answers = [
        frames(&[(2, Kind::Answer, b"of another")]),
        frames(&[(1, Kind::Request, b"a question")]),
        frames(&[(0, Kind::NotMember, b"")]),
        [&u32::MAX.to_be_bytes()[..], &1u64.to_be_bytes(), &[1]].concat(),
        vec![0xff; frame::HEADER],
        // An answer to an unknown request, header only: the client must reject it without waiting for the body.
        frames(&[(2, Kind::Answer, b"of another")])[..frame::HEADER].to_vec(),
    ];
    for answer in answers {
        let began = Instant::now();
        let outcome = call_to_hostile_peer(&answer).await;
        assert!(is_not_answered(&outcome), "{outcome:?}");
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
    // A second answer to the same request is ignored.
    let twice = frames(&[(1, Kind::Answer, b"one"), (1, Kind::Answer, b"two")]);
    assert_eq!(call_to_hostile_peer(&twice).await, Ok(b"one".to_vec()));
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_reads_nothing_or_stops_in_the_middle_of_an_answer_is_given_up() {
    let (ends, mut far_ends) = mpsc::unbounded_channel();
    let client = client(Arc::new(FarEnds(ends)));
    let peer = PeerId::random();
    let began = Instant::now();
    let outcome = client.call(peer, RaftLane::Log, vec![0; 10_000]).await;
    assert!(is_not_answered(&outcome), "{outcome:?}");
    assert_eq!(began.elapsed(), STALL_LIMIT);
    let _silent = far_ends.recv().await.unwrap();

    tokio::time::sleep(backoff::RETRIES.max).await;
    let began = Instant::now();
    let stopping = async {
        let mut far = far_ends.recv().await.unwrap();
        let answer = frames(&[(2, Kind::Answer, b"whole")]);
        far.write_all(&answer[..answer.len() - 1]).await.unwrap();
        far
    };
    // Delay the answer so that the client has sent its request first.
    let (outcome, _far) = tokio::join!(client.call(peer, RaftLane::Log, b"ask".to_vec()), async {
        tokio::time::sleep(Duration::from_millis(1)).await;
        stopping.await
    });
    assert!(is_not_answered(&outcome), "{outcome:?}");
    assert!(began.elapsed() >= FRAME_LIMIT, "{:?}", began.elapsed());
}
