//! Tests the limits on HTTP/2 clients that stop reading responses, using hand-built frames without TLS.

use crate::{
    raw_client::DEADLINE,
    test_server::{TestServer, config},
};
use cluster_api_server::ConnectionLimits;
use std::time::Duration;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream},
    time::timeout,
};

const SHORT: Duration = Duration::from_millis(200);

const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const END_STREAM_AND_HEADERS: u8 = 5;

/// HPACK encoding of `:method GET`, `:scheme http`, `:path /`, using the static table.
const GET_NOTHING: &[u8] = b"\x82\x86\x84";
/// Like `GET_NOTHING`, but with `:path /events`.
const GET_EVENTS: &[u8] = b"\x82\x86\x04\x07/events";
/// A SETTINGS payload that sets `SETTINGS_INITIAL_WINDOW_SIZE` to 0, which stops the server from sending body data.
const NO_WINDOW: &[u8] = &[0, 4, 0, 0, 0, 0];

fn frame(kind: u8, flags: u8, stream: u8, payload: &[u8]) -> Vec<u8> {
    let length = u8::try_from(payload.len()).unwrap();
    [&[0, 0, length, kind, flags, 0, 0, 0, stream][..], payload].concat()
}

async fn begin(server: &TestServer, settings: &[u8], request: &[u8]) -> DuplexStream {
    let mut stream = server.pipe().await;
    let request = frame(HEADERS, END_STREAM_AND_HEADERS, 1, request);
    let bytes =
        [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &frame(SETTINGS, 0, 0, settings), &request].concat();
    stream.write_all(&bytes).await.unwrap();
    stream
}

/// Reads until the received bytes contain `text`.
async fn read_until(stream: &mut DuplexStream, text: &[u8]) {
    let mut bytes = Vec::new();
    let mut buffer = [0; 1024];
    while !bytes.windows(text.len()).any(|window| window == text) {
        let got = timeout(DEADLINE, stream.read(&mut buffer)).await.unwrap().unwrap();
        assert_ne!(got, 0, "{bytes:?}");
        bytes.extend_from_slice(&buffer[..got]);
    }
}

/// Reads until the server closes or resets the connection.
async fn closed(stream: &mut DuplexStream) {
    let _ = timeout(DEADLINE, stream.read_to_end(&mut Vec::new())).await.expect("closed in time");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_accepts_no_answer_is_disconnected() {
    let limits =
        ConnectionLimits { write_timeout: Some(SHORT), idle_timeout: None, ..ConnectionLimits::default() };
    let server = TestServer::with(config(), limits).await;
    closed(&mut begin(&server, NO_WINDOW, GET_NOTHING).await).await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_waits_for_events_stays_connected() {
    let limits = ConnectionLimits { write_timeout: Some(SHORT), ..ConnectionLimits::default() };
    let server = TestServer::with(config(), limits).await;
    server.api.make_events_endless();
    let mut stream = begin(&server, &[], GET_EVENTS).await;
    read_until(&mut stream, b"\"quiet\"").await;
    // To be sure that the write timeout has elapsed, connect a stalled client and wait for the server to drop it.
    closed(&mut begin(&server, NO_WINDOW, GET_NOTHING).await).await;
    stream.write_all(&frame(PING, 0, 0, b"12345678")).await.unwrap();
    read_until(&mut stream, &frame(PING, 1, 0, b"12345678")).await;
}

#[tokio::test(start_paused = true)]
async fn pings_do_not_keep_a_connection_open() {
    let limits = ConnectionLimits { idle_timeout: Some(SHORT), ..ConnectionLimits::default() };
    let server = TestServer::with(config(), limits).await;
    let mut stream = begin(&server, &[], GET_NOTHING).await;
    read_until(&mut stream, b"not found").await;
    let (mut reader, mut writer) = tokio::io::split(stream);
    let pinging = async {
        while writer.write_all(&frame(PING, 0, 0, b"12345678")).await.is_ok() {
            tokio::time::sleep(SHORT / 10).await;
        }
    };
    let reading = async { drop(reader.read_to_end(&mut Vec::new()).await) };
    timeout(DEADLINE, async { tokio::join!(pinging, reading) }).await.expect("closed in time");
}

#[tokio::test(start_paused = true)]
async fn the_number_of_concurrent_requests_is_limited() {
    let server = TestServer::start().await;
    let mut stream = begin(&server, &[], GET_NOTHING).await;
    // Expect the server to advertise `SETTINGS_MAX_CONCURRENT_STREAMS` (ID 3) as 32.
    read_until(&mut stream, &[0, 3, 0, 0, 0, 32]).await;
}
