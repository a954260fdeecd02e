use super::*;
use crate::raft::{MAX_IN_FLIGHT_BYTES, MAX_SNAPSHOT_IN_FLIGHT_BYTES, frame::HEADER};
use std::time::Duration;

fn push(lane: &Lane, request: &[u8]) -> Queued {
    lane.push(request.to_vec(), Instant::now()).unwrap()
}

/// Takes the frames of all requests that may be sent now.
fn take_frames(lane: &Lane) -> Vec<u8> {
    let mut all = Vec::new();
    let mut frames = Vec::new();
    loop {
        frames.clear();
        lane.fill(&mut frames);
        if frames.is_empty() {
            return all;
        }
        all.append(&mut frames);
    }
}

fn is_not_sent(answer: Result<CallResult, oneshot::error::TryRecvError>) -> bool {
    matches!(answer, Ok(Err(RaftCallError::NotSent { .. })))
}

#[test]
fn requests_are_sent_in_order_and_answers_reach_their_callers() {
    let lane = Lane::new(RaftLane::Log);
    let mut first = push(&lane, b"1");
    let mut second = push(&lane, b"22");
    assert!(first.start && !second.start, "one task for both");
    assert!(!lane.has(first.number), "it was not sent yet");
    let mut expected = Vec::new();
    write_frame(&mut expected, first.number, Kind::Request, b"1");
    write_frame(&mut expected, second.number, Kind::Request, b"22");
    assert_eq!(take_frames(&lane), expected);
    assert!(lane.has(first.number) && lane.has(second.number));
    assert!(lane.answer(second.number, Ok(b"two".to_vec())));
    assert!(lane.answer(first.number, Ok(b"one".to_vec())));
    assert_eq!(first.answer.try_recv(), Ok(Ok(b"one".to_vec())));
    assert_eq!(second.answer.try_recv(), Ok(Ok(b"two".to_vec())));
    for twice in [first.number, second.number, 99] {
        assert!(!lane.answer(twice, Ok(Vec::new())));
    }
}

#[test]
fn a_peer_gets_a_limited_number_of_requests_and_more_when_it_answers() {
    let lane = Lane::new(RaftLane::Log);
    let all: Vec<Queued> = (0..MAX_IN_FLIGHT + 10).map(|_| push(&lane, b"x")).collect();
    let left = take_frames(&lane);
    assert_eq!(left.len(), MAX_IN_FLIGHT * (HEADER + 1));
    assert!(lane.answer(all[500].number, Ok(Vec::new())));
    assert_eq!(take_frames(&lane).len(), HEADER + 1);
}

#[test]
fn the_bytes_of_unanswered_requests_are_limited_too() {
    let lane = Lane::new(RaftLane::Log);
    let large = vec![0; MAX_IN_FLIGHT_BYTES / 4];
    let all: Vec<Queued> = (0..6).map(|_| push(&lane, &large)).collect();
    assert_eq!(take_frames(&lane).len(), 4 * (HEADER + large.len()));
    assert!(!lane.has(all[4].number));
    assert!(lane.answer(all[0].number, Ok(Vec::new())));
    assert_eq!(take_frames(&lane).len(), HEADER + large.len());

    let lane = Lane::new(RaftLane::Snapshot);
    let part = vec![0; MAX_SNAPSHOT_IN_FLIGHT_BYTES / 2];
    let _all: Vec<Queued> = (0..3).map(|_| push(&lane, &part)).collect();
    assert_eq!(take_frames(&lane).len(), 2 * (HEADER + part.len()));
}

#[test]
fn waiting_requests_are_limited_and_can_be_withdrawn() {
    let lane = Lane::new(RaftLane::Log);
    let all: Vec<Queued> = (0..MAX_WAITING).map(|_| push(&lane, b"")).collect();
    let full = lane.push(Vec::new(), Instant::now()).err();
    assert!(matches!(full, Some(RaftCallError::NotSent { .. })), "{full:?}");
    lane.withdraw(all[7].number);
    push(&lane, b"");
    assert!(lane.push(Vec::new(), Instant::now()).is_err());

    let lane = Lane::new(RaftLane::Log);
    let large = vec![0; MAX_WAITING_BYTES / 16];
    let all: Vec<Queued> = (0..16).map(|_| push(&lane, &large)).collect();
    assert!(lane.push(vec![0], Instant::now()).is_err());
    lane.withdraw(all[3].number);
    push(&lane, &large);
    take_frames(&lane);
    assert!(lane.has(all[2].number) && !lane.has(all[3].number));
    // A request that was sent cannot be withdrawn, and its answer is still accepted.
    lane.withdraw(all[2].number);
    assert!(lane.answer(all[2].number, Ok(Vec::new())));
}

#[tokio::test(start_paused = true)]
async fn when_a_stream_ends_callers_learn_whether_their_request_was_sent() {
    let lane = Lane::new(RaftLane::Log);
    let mut left = push(&lane, b"left");
    take_frames(&lane);
    let mut waits = push(&lane, b"waits");
    lane.ended("it broke".to_owned(), Instant::now());
    let not_answered = RaftCallError::NotAnswered { cause: "it broke".to_owned() };
    assert_eq!(left.answer.try_recv(), Ok(Err(not_answered)));
    assert!(is_not_sent(waits.answer.try_recv()));
    assert_eq!(take_frames(&lane), [] as [u8; 0], "nothing is sent again");
}

#[tokio::test(start_paused = true)]
async fn after_a_failure_there_is_a_pause_unless_the_peer_answered_or_connects() {
    let lane = Lane::new(RaftLane::Log);
    let fail = |lane: &Lane| lane.ended("no route".to_owned(), Instant::now());
    assert!(push(&lane, b"").start);
    fail(&lane);
    let error = lane.push(Vec::new(), Instant::now()).err().unwrap();
    assert_eq!(error.to_string(), "the peer cannot be reached: no route");
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(push(&lane, b"").start);
    fail(&lane);
    lane.connected();
    let request = push(&lane, b"");
    assert!(request.start);
    take_frames(&lane);
    lane.answer(request.number, Ok(Vec::new()));
    fail(&lane);
    assert!(push(&lane, b"").start, "a stream that worked is replaced at once");
    fail(&lane);
    assert!(lane.push(Vec::new(), Instant::now()).is_err(), "the next one has to work as well");
}
