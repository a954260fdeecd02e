use super::{stream_ends::Stream, *};
use futures_util::{AsyncReadExt as _, AsyncWriteExt as _, future::poll_fn};
use libp2p::core::muxing::StreamMuxerExt as _;
use std::{
    io::{self, ErrorKind},
    time::Duration,
};
use tokio::time::{sleep, timeout};
use tokio_util::compat::TokioAsyncReadCompatExt as _;

/// The size of the pipe between two ends: less than a header, so that every frame is split.
const PIPE: usize = 3;

const LIMIT: Duration = Duration::from_secs(60);

fn connected() -> (DrivenMuxer, DrivenMuxer) {
    let (near, far) = tokio::io::duplex(PIPE);
    (
        Multiplexer::ROOMY.start(near.compat(), Mode::Client),
        Multiplexer::ROOMY.start(far.compat(), Mode::Server),
    )
}

async fn open(end: &mut DrivenMuxer, first_byte: u8) -> Stream {
    let mut stream = poll_fn(|cx| end.poll_outbound_unpin(cx)).await.unwrap();
    stream.write_all(&[first_byte]).await.unwrap();
    stream
}

async fn accept(end: &mut DrivenMuxer) -> Stream {
    poll_fn(|cx| end.poll_inbound_unpin(cx)).await.unwrap()
}

async fn next_byte(stream: &mut Stream) -> u8 {
    let mut byte = [0];
    stream.read_exact(&mut byte).await.unwrap();
    byte[0]
}

/// Returns all that is left to read, and how the stream ends.
async fn rest(stream: &mut Stream) -> (Vec<u8>, Result<(), ErrorKind>) {
    let mut bytes = Vec::new();
    let end = timeout(LIMIT, stream.read_to_end(&mut bytes)).await.unwrap();
    (bytes, end.map(drop).map_err(|error| error.kind()))
}

/// Returns both ends of a streaming call: the caller has closed its half, and the reply has begun.
async fn call(near: &mut DrivenMuxer, far: &mut DrivenMuxer) -> (Stream, Stream) {
    let mut caller = open(near, 1).await;
    caller.close().await.unwrap();
    let mut called = accept(far).await;
    assert_eq!(rest(&mut called).await, (vec![1], Ok(())));
    called.write_all(&[2]).await.unwrap();
    settle().await;
    (caller, called)
}

/// Lets all tasks run until they wait. The clock is paused, so this takes no time.
async fn settle() {
    sleep(Duration::from_secs(1)).await;
}

#[tokio::test]
async fn open_streams_carry_data_while_new_ones_wait_to_be_accepted() {
    let (mut near, mut far) = connected();
    let mut opened = Vec::new();
    for number in 0..20 {
        opened.push(open(&mut near, number).await);
    }
    for (number, opened) in (0..).zip(&mut opened) {
        let mut accepted = accept(&mut far).await;
        assert_eq!(next_byte(&mut accepted).await, number);
        // Neither end is polled meanwhile.
        opened.write_all(&[100]).await.unwrap();
        assert_eq!(next_byte(&mut accepted).await, 100);
        accepted.write_all(&[200]).await.unwrap();
        assert_eq!(next_byte(opened).await, 200);
    }
}

#[tokio::test(start_paused = true)]
async fn the_other_end_and_its_streams_fail_when_one_end_is_closed_or_dropped() {
    for closes in [true, false] {
        let (mut near, mut far) = connected();
        let (mut caller, _called) = call(&mut far, &mut near).await;
        if closes {
            poll_fn(|cx| near.poll_close_unpin(cx)).await.unwrap();
        } else {
            drop(near);
        }
        assert!(poll_fn(|cx| far.poll_unpin(cx)).await.is_err());
        assert!(poll_fn(|cx| far.poll_outbound_unpin(cx)).await.is_err());
        assert!(poll_fn(|cx| far.poll_inbound_unpin(cx)).await.is_err());
        assert_eq!(rest(&mut caller).await, (vec![2], Err(ErrorKind::ConnectionReset)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_closed_stream_is_read_to_its_end_even_after_the_connection_is_lost() {
    let (mut near, mut far) = connected();
    let (mut caller, mut called) = call(&mut near, &mut far).await;
    called.close().await.unwrap();
    drop(called);
    settle().await;
    drop(far);
    settle().await;
    assert_eq!(rest(&mut caller).await, (vec![2], Ok(())));
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_is_dropped_without_a_close_is_reset() {
    let (mut near, mut far) = connected();
    let (mut caller, called) = call(&mut near, &mut far).await;
    drop(called);
    assert_eq!(rest(&mut caller).await, (vec![2], Err(ErrorKind::ConnectionReset)));
    drop(open(&mut near, 3).await);
    assert_eq!(rest(&mut accept(&mut far).await).await, (vec![3], Err(ErrorKind::ConnectionReset)));
}

#[tokio::test(start_paused = true)]
async fn closing_a_dead_connection_ends_the_wait_of_its_readers() {
    let (near, _unread) = tokio::io::duplex(PIPE);
    let mut near = Multiplexer::ROOMY.start(near.compat(), Mode::Client);
    let mut stream = open(&mut near, 1).await;
    let reading = tokio::spawn(async move { stream.read(&mut [0]).await });
    settle().await;
    let _closing = tokio::spawn(near.close());
    assert!(timeout(LIMIT, reading).await.unwrap().unwrap().is_err());
}

#[tokio::test(start_paused = true)]
async fn one_frame_may_open_fill_and_close_a_stream() -> io::Result<()> {
    let (near, far) = tokio::io::duplex(1024);
    let mut near = near.compat();
    let mut far = Multiplexer::ROOMY.start(far.compat(), Mode::Server);
    let syn_and_fin = 1 | 4;
    near.write_all(&[0, 0, 0, syn_and_fin, 0, 0, 0, 1, 0, 0, 0, 1, 7]).await?;
    assert_eq!(rest(&mut accept(&mut far).await).await, (vec![7], Ok(())));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nothing_is_remembered_of_streams_that_are_over() {
    let (near, far) = tokio::io::duplex(PIPE);
    let ends = StreamEnds::default();
    let connection = Connection::new(ends.watch(far.compat()), Config::default(), Mode::Server);
    let mut near = Multiplexer::ROOMY.start(near.compat(), Mode::Client);
    let mut far = DrivenMuxer::spawn(connection, ends.clone());
    for closes in [true, false] {
        let (_caller, mut called) = call(&mut near, &mut far).await;
        assert!(!ends.is_empty());
        if closes {
            called.close().await.unwrap();
        }
    }
    drop(open(&mut near, 1).await);
    settle().await;
    drop(accept(&mut far).await);
    let _open = open(&mut near, 1).await;
    drop(accept(&mut far).await);
    settle().await;
    assert!(ends.is_empty());
}
