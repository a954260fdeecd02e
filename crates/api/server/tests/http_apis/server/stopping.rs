//! Tests of server shutdown while never-ending requests are in flight. Time is paused.

use crate::{
    raw_client::{DEADLINE, parse, read_all, read_until},
    test_server::TestServer,
};
use cluster_testkit::fake_api::CID;
use std::time::Duration;
use tokio::{
    io::AsyncWriteExt,
    time::{Instant, timeout},
};

/// Shorter than the server's shutdown grace period (`DRAIN_LIMIT`).
const SOON: Duration = Duration::from_secs(4);

#[tokio::test(start_paused = true)]
async fn a_stream_with_follow_ends_properly() {
    let server = TestServer::start().await;
    server.api.make_events_endless();
    let mut stream = server.pipe().await;
    stream.write_all(b"GET /events HTTP/1.1\r\nHost: x\r\nTE: trailers\r\n\r\n").await.unwrap();
    let mut text = read_until(&mut stream, "\"quiet\"").await;
    let begin = Instant::now();
    let stopped = server.stop();
    text.push_str(&String::from_utf8(read_all(&mut stream).await).unwrap());
    let answer = parse(&text);
    assert_eq!((answer.body.lines().count(), answer.trailer("x-stream-error")), (4, vec![""]), "{text}");
    timeout(DEADLINE, stopped).await.expect("stops in time").unwrap();
    assert!(begin.elapsed() < SOON, "{:?}", begin.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_stream_without_follow_does_not_look_complete_when_it_is_cut() {
    let server = TestServer::start().await;
    server.api.make_events_endless();
    let mut stream = server.pipe().await;
    stream.write_all(b"GET /events?follow=false HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    read_until(&mut stream, "\"quiet\"").await;
    timeout(DEADLINE, server.stop()).await.expect("stops in time").unwrap();
    let rest = String::from_utf8(read_all(&mut stream).await).unwrap();
    assert!(!rest.contains("0\r\n"), "the stream looks complete: {rest}");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_waits_for_its_next_line_ends_with_an_outcome() {
    let server = TestServer::start().await;
    let mut stream = server.pipe().await;
    stream.write_all(b"POST /pins HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n").await.unwrap();
    let line = format!("{{\"cid\":\"{CID}\"}}\n");
    stream.write_all(format!("{:x}\r\n{line}\r\n", line.len()).as_bytes()).await.unwrap();
    let mut text = read_until(&mut stream, "\"code\":200").await;
    let begin = Instant::now();
    let stopped = server.stop();
    if !text.ends_with("X-Stream-Error: \r\n\r\n") {
        text.push_str(&read_until(&mut stream, "X-Stream-Error: \r\n\r\n").await);
    }
    let last = parse(&text).body.lines().last().unwrap().to_owned();
    assert_eq!(
        last,
        "{\"line\":2,\"cid\":null,\"code\":503,\"error\":\"the peer is stopping; the remaining lines of the \
         request were not processed\"}"
    );
    stream.write_all(b"0\r\n\r\n").await.unwrap();
    assert!(read_all(&mut stream).await.is_empty());
    timeout(DEADLINE, stopped).await.expect("stops in time").unwrap();
    assert!(begin.elapsed() < SOON, "{:?}", begin.elapsed());
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_head_does_not_delay_the_stop() {
    let server = TestServer::start().await;
    let mut stream = server.pipe().await;
    stream.write_all(b"GET /ver").await.unwrap();
    // Paused time advances only once the server has read the partial request.
    tokio::time::sleep(Duration::from_millis(200)).await;
    let begin = Instant::now();
    timeout(DEADLINE, server.stop()).await.expect("stops in time").unwrap();
    assert!(begin.elapsed() < SOON, "{:?}", begin.elapsed());
}
