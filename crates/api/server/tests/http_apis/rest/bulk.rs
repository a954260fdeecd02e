//! Tests of bulk requests (`POST /pins`), which pin or unpin many CIDs at once.

use crate::{
    raw_client::{connect, parse, read_all, read_until, send_with_body},
    test_server::{TestServer, config},
};
use cluster_api_server::{ConnectionLimits, Credentials};
use cluster_core::{
    UnixSeconds,
    ports::{cluster_api::ApiError, consensus::Precondition},
};
use cluster_testkit::fake_api::{CID, RESOLVED};
use std::time::Duration;
use tokio::io::AsyncWriteExt;

const CHUNKED: &[u8] = b"POST /pins HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n";
const WITH_EXPECT: &[u8] =
    b"POST /pins HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n";

/// Returns one bulk request line that pins `CID`, framed for chunked transfer encoding.
fn chunk() -> Vec<u8> {
    let line = format!("{{\"cid\":\"{CID}\"}}\n");
    format!("{:x}\r\n{line}\r\n", line.len()).into_bytes()
}

fn outcomes(body: &str) -> Vec<(u64, u64, String)> {
    body.lines()
        .map(|line| {
            let outcome: serde_json::Value = serde_json::from_str(line).unwrap();
            let error = outcome["error"].as_str().unwrap_or_default().to_owned();
            (outcome["line"].as_u64().unwrap(), outcome["code"].as_u64().unwrap(), error)
        })
        .collect()
}

#[tokio::test]
async fn every_line_has_its_outcome() {
    let server = TestServer::start().await;
    let body = format!(
        "{{\"cid\":\"{CID}\",\"name\":\"a\",\"mode\":\"direct\",\"metadata\":{{\"k\":\"v\"}},\"replication_factor_min\":1,\"replication_factor_max\":2,\"expire_in\":\"1h\",\"if_absent\":true,\"idempotency_key\":\"i\"}}\n\
         \n\
         {{\"op\":\"unpin\",\"cid\":\"{CID}\",\"if_match\":\"{tag}\"}}\n\
         not json\n\
         {{\"cid\":\"nope\"}}\n\
         {{\"cid\":\"{RESOLVED}\",\"expire_in\":\"1ms\"}}\n\
         {{\"op\":\"unpin\",\"cid\":\"{RESOLVED}\"}}",
        tag = "0a".repeat(16),
    );
    let answer = send_with_body(server.address, "POST /pins", &body).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    let found = outcomes(&answer.body);
    let codes: Vec<_> = found.iter().map(|(line, code, _)| (*line, *code)).collect();
    assert_eq!(codes, [(1, 200), (3, 200), (4, 400), (5, 400), (6, 400), (7, 200)]);
    assert!(found[2].2.starts_with("the line is not a valid change: "));
    assert!(found[3].2.starts_with("error decoding Cid: "));
    assert_eq!(found[4].2, "expire-in duration too short");
    let calls = server.api.calls();
    assert_eq!(calls[0], format!("pin {CID}"));
    assert!(calls[1].starts_with(&format!("unpin {CID} IfMatch(")), "{calls:?}");
    assert_eq!(calls[2], format!("unpin {RESOLVED} None None"));
    let request = server.api.pin_request();
    assert_eq!((request.precondition, request.request_id.unwrap().as_str()), (Precondition::IfAbsent, "i"));
    assert_eq!((request.pin.options.name.as_str(), request.pin.options.replication.max), ("a", 2));
    assert_eq!(request.pin.depth, cluster_core::PinDepth::DIRECT);
    assert!(request.pin.options.expire_at > Some(UnixSeconds(1_700_000_000)));

    server.api.fail_with(|| ApiError::NotPinned);
    let refused =
        send_with_body(server.address, "POST /pins", &format!("{{\"op\":\"unpin\",\"cid\":\"{CID}\"}}\n"))
            .await;
    assert_eq!(outcomes(&refused.body), [(1, 404, "pin is not part of the pinset".to_owned())]);
    let nothing = send_with_body(server.address, "POST /pins", "").await;
    assert_eq!((nothing.status, nothing.body.as_str()), (200, ""));
}

#[tokio::test]
async fn outcomes_are_sent_while_the_request_is_still_running() {
    let server = TestServer::start().await;
    let mut stream = connect(server.address).await;
    stream.write_all(CHUNKED).await.unwrap();
    for number in 1..=3 {
        stream.write_all(&chunk()).await.unwrap();
        read_until(&mut stream, &format!("{{\"line\":{number},\"cid\":\"{CID}\",\"code\":200,")).await;
    }
    stream.write_all(b"0\r\n\r\n").await.unwrap();
    read_until(&mut stream, "0\r\n").await;
    assert_eq!(server.api.calls().len(), 3);
}

#[tokio::test]
async fn a_line_that_is_too_long_is_refused() {
    let server = TestServer::start().await;
    let answer = send_with_body(server.address, "POST /pins", &"x".repeat(3 << 20)).await;
    let found = outcomes(&answer.body);
    assert_eq!((found.len(), found[0].1), (1, 400));
    assert!(found[0].2.starts_with("the line is longer than 2097152 bytes"), "{found:?}");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_pauses_for_too_long_gets_an_error() {
    let limits =
        ConnectionLimits { read_timeout: Some(Duration::from_millis(300)), ..ConnectionLimits::default() };
    let server = TestServer::with(config(), limits).await;
    let mut stream = server.pipe().await;
    stream.write_all(CHUNKED).await.unwrap();
    stream.write_all(&chunk()).await.unwrap();
    let text = String::from_utf8(read_all(&mut stream).await).unwrap();
    let silent = "{\"line\":2,\"cid\":null,\"code\":400,\"error\":\"the request was interrupted: the body of the request did not arrive in time;";
    assert!(text.contains(silent), "{text}");
    assert!(text.ends_with("X-Stream-Error: \r\n\r\n"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn the_server_sends_100_continue_before_the_answer() {
    let server = TestServer::start().await;
    let mut stream = server.pipe().await;
    stream.write_all(WITH_EXPECT).await.unwrap();
    let interim = read_until(&mut stream, "\r\n\r\n").await;
    assert_eq!(interim, "HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(&chunk()).await.unwrap();
    let answer = read_until(&mut stream, "\"code\":200").await;
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");

    // The server must not deadlock with a client that waits for the response headers before sending its body.
    let mut stream = server.pipe().await;
    stream.write_all(WITH_EXPECT).await.unwrap();
    read_until(&mut stream, "HTTP/1.1 200 OK\r\n").await;
    stream.write_all(&chunk()).await.unwrap();
    read_until(&mut stream, "\"code\":200").await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_is_still_sending_gets_the_refusal() {
    /// A body size that exceeds all buffers of the connection.
    const LARGE: usize = 12 << 20;
    let mut config = config();
    config.credentials = Some(Credentials::new([("ann".to_owned(), "secret".to_owned())]));
    let server = TestServer::with(config, ConnectionLimits::default()).await;
    let long =
        format!("POST /pins HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {LARGE}\r\n\r\n")
            + &"x".repeat(LARGE);
    let refused = parse(&server.exchange(long.as_bytes()).await);
    refused.is_error(401, "unauthorized: no auth provided");
    // A keep-alive client also gets the 401, along with `Connection: close`.
    let mut stream = server.pipe().await;
    stream.write_all(CHUNKED).await.unwrap();
    let answer = read_until(&mut stream, "}\n").await;
    assert!(answer.starts_with("HTTP/1.1 401 ") && answer.contains("\r\nConnection: close\r\n"), "{answer}");
    // A client that is waiting for `100 Continue` also gets the 401.
    let mut stream = server.pipe().await;
    stream.write_all(WITH_EXPECT).await.unwrap();
    let answer = String::from_utf8(read_all(&mut stream).await).unwrap();
    assert!(answer.starts_with("HTTP/1.1 401 "), "{answer}");

    let server = TestServer::start().await;
    let answer = parse(&server.exchange(long.as_bytes()).await);
    assert_eq!((answer.status, answer.body.lines().count()), (200, 1));
}
