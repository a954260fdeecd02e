//! Tracing: the spans that a peer sends to a collector.

use cluster_client::{TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    mock_kubo::MockKubo,
    peer::{LIMIT, TestPeer},
    ports::{free_ports, loopback},
    waiting::holds_within,
};
use opentelemetry_proto::tonic::{
    collector::trace::v1::ExportTraceServiceRequest,
    common::v1::{KeyValue, any_value::Value},
    resource::v1::Resource,
    trace::v1::{
        Span,
        span::SpanKind::{Client, Server},
    },
};
use prost::Message;
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    sync::mpsc::{Receiver, channel},
};

/// Starts a trace collector. Returns its port and a channel of the received requests, each with its HTTP request line.
fn collector() -> (u16, Receiver<(String, ExportTraceServiceRequest)>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let (came, taken) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let came = came.clone();
            std::thread::spawn(move || {
                let mut stream = BufReader::new(stream.unwrap());
                let mut first = String::new();
                while stream.read_line(&mut first).unwrap() > 0 {
                    let mut length = 0;
                    let mut line = String::new();
                    while stream.read_line(&mut line).unwrap() > 2 {
                        let (name, value) = line.split_once(':').unwrap();
                        if name.eq_ignore_ascii_case("content-length") {
                            length = value.trim().parse().unwrap();
                        }
                        line.clear();
                    }
                    let mut body = vec![0; length];
                    stream.read_exact(&mut body).unwrap();
                    let request = ExportTraceServiceRequest::decode(&*body).unwrap();
                    came.send((std::mem::take(&mut first), request)).unwrap();
                    stream.get_mut().write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").unwrap();
                }
            });
        }
    });
    (port, taken)
}

fn text_of<'a>(attributes: &'a [KeyValue], key: &str) -> &'a str {
    let attribute = attributes.iter().find(|attribute| attribute.key == key);
    match attribute.and_then(|attribute| attribute.value.as_ref()?.value.as_ref()) {
        Some(Value::StringValue(text)) => text,
        other => panic!("{key} is {other:?} in {attributes:?}"),
    }
}

/// Runs a peer with the sampling probability `share`: pins a CID, sends a request with a client trace context, and
/// stops the peer. Returns the spans and OpenTelemetry resource that the collector received, and the peer ID.
async fn traced(share: &str) -> (Vec<Span>, Option<Resource>, String) {
    let (port, taken) = collector();
    let endpoint = format!("/ip4/127.0.0.1/tcp/{port}");
    let environment = [
        ("CLUSTER_PEERNAME", "seen"),
        ("CLUSTER_TRACING_ENABLETRACING", "true"),
        ("CLUSTER_TRACING_JAEGERAGENTENDPOINT", endpoint.as_str()),
        ("CLUSTER_TRACING_SAMPLINGPROB", share),
        ("CLUSTER_TRACING_SERVICENAME", "pinning"),
        // Set an unreachable proxy, to check that the peer bypasses it for a collector on localhost.
        ("http_proxy", "http://127.0.0.1:1"),
    ];
    let mut one = TestPeer::with_mock(&environment).await.unwrap();
    let cid = made_up_cid(1).unwrap();
    one.pin(&cid, &PinOptions::default()).await.unwrap();
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
    let mut stream = TcpStream::connect(one.peer.socket().unwrap()).unwrap();
    let head = "GET /allocations/nonsense HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\
                traceparent: 00-0102030405060708090a0b0c0d0e0f10-1112131415161718-01\r\n\r\n";
    stream.write_all(head.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 400"), "{answer}");
    // When it stops, the peer sends the remaining spans.
    one.peer.stop().unwrap();
    let mut spans = Vec::new();
    let mut resource = None;
    for (first, request) in taken.try_iter() {
        assert!(first.starts_with("POST /v1/traces "), "{first}");
        for of_resource in request.resource_spans {
            resource = of_resource.resource;
            spans.extend(of_resource.scope_spans.into_iter().flat_map(|scope| scope.spans));
        }
    }
    (spans, resource, one.peer.id().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_calls_are_traced() {
    let (spans, resource, id) = traced("1").await;
    let resource = resource.unwrap();
    assert_eq!(text_of(&resource.attributes, "service.name"), "pinning-seen");
    assert_eq!(text_of(&resource.attributes, "cluster_id"), id);
    let named = |name: &str| {
        let found = spans.iter().find(|span| span.name == name);
        found.unwrap_or_else(|| {
            panic!("no {name} among {:?}", spans.iter().map(|s| &s.name).collect::<Vec<_>>())
        })
    };
    let listing = named("GET /allocations");
    assert_eq!(listing.trace_id, (1..=16).collect::<Vec<u8>>());
    assert_eq!(listing.parent_span_id, (0x11..=0x18).collect::<Vec<u8>>());
    assert_eq!(listing.kind, Server as i32);
    assert_eq!(text_of(&listing.attributes, "url.path"), "/allocations/nonsense");
    assert!(listing.end_time_unix_nano > listing.start_time_unix_nano);
    let pinned = named("POST /pins");
    assert!(pinned.parent_span_id.is_empty());
    let tracked = named("tracker pin");
    let call = named("ipfs pin/add");
    assert_eq!(text_of(&tracked.attributes, "cid"), made_up_cid(1).unwrap().to_string());
    assert!(tracked.parent_span_id.is_empty());
    assert_eq!((call.kind, &call.parent_span_id), (Client as i32, &tracked.span_id));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_collector_is_logged_once() {
    let [endpoint] = free_ports::<1>().unwrap().map(loopback);
    let environment = [
        ("CLUSTER_TRACING_ENABLETRACING", "true"),
        ("CLUSTER_TRACING_JAEGERAGENTENDPOINT", endpoint.as_str()),
        ("CLUSTER_TRACING_SAMPLINGPROB", "1"),
    ];
    let mut one = TestPeer::with_mock(&environment).await.unwrap();
    let warnings = |one: &TestPeer<MockKubo>| one.peer.log_text().matches("cannot send traces").count();
    let is_logged = async || {
        one.client.id().await.unwrap();
        warnings(&one) > 0
    };
    assert!(holds_within(LIMIT, is_logged).await, "{}", one.peer.log_text());
    one.client.id().await.unwrap();
    one.peer.stop().unwrap();
    assert_eq!(warnings(&one), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_sampling_0_only_the_traces_of_clients_are_sent() {
    let (spans, ..) = traced("0").await;
    let names: Vec<&str> = spans.iter().map(|span| span.name.as_str()).collect();
    assert_eq!(names, ["GET /allocations"]);
}
