//! Measures the REST server alone, in front of a fake peer.
//!
//! `cargo xtask bench rest-handlers [seconds] [connections]` prints requests per second, the server's CPU time per
//! request, the cost of routing, and the speed of a stream of a million pins. The clients run in another process, so
//! that their CPU time does not count.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use cluster_api_server::{CorsRules, ServerConfig};
use cluster_core::Pin;
use cluster_testkit::fake_api::{CID, FakeApi};
use futures_util::stream;
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::SocketAddr,
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const STREAMED: usize = 1_000_000;
const PAGE: usize = 1000;

fn config() -> ServerConfig {
    ServerConfig {
        listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
        tls: None,
        log_file: None,
        read_header_timeout: Some(Duration::from_secs(5)),
        max_header_bytes: 4096,
        credentials: None,
        headers: Default::default(),
        cors: CorsRules::default(),
    }
}

fn request() -> Vec<u8> {
    format!(
        "POST /pins/ipfs/{CID}?mode=recursive&name=item-123456&replication-max=-1&replication-min=-1&shard-size=0\
         &user-allocations= HTTP/1.1\r\nHost: 127.0.0.1:9094\r\nUser-Agent: bench\r\nContent-Length: 0\r\n\
         Accept-Encoding: gzip\r\n\r\n"
    )
    .into_bytes()
}

#[tokio::main(flavor = "current_thread")]
async fn client(address: SocketAddr, seconds: u64, connections: usize) {
    let until = Instant::now() + Duration::from_secs(seconds);
    let mut tasks = Vec::new();
    for _ in 0..connections {
        tasks.push(tokio::spawn(async move {
            let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
            stream.set_nodelay(true).unwrap();
            let request = request();
            let mut buffer = vec![0; 8192];
            let mut count = 0u64;
            while Instant::now() < until {
                stream.write_all(&request).await.unwrap();
                // One read is enough: responses are small and written in one piece.
                let got = stream.read(&mut buffer).await.unwrap();
                assert!(buffer[..got].starts_with(b"HTTP/1.1 200") && buffer[..got].ends_with(b"}\n"));
                count += 1;
            }
            count
        }));
    }
    let mut total = 0;
    for task in tasks {
        total += task.await.unwrap();
    }
    println!("{total}");
}

/// Returns the CPU time that this process has used, in microseconds.
fn cpu() -> u64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let fields: Vec<u64> = stat
        .rsplit(')')
        .next()
        .unwrap()
        .split_whitespace()
        .skip(11)
        .take(2)
        .map(|f| f.parse().unwrap())
        .collect();
    fields.iter().sum::<u64>() * 1_000_000 / rustix::param::clock_ticks_per_second()
}

fn drive(address: SocketAddr, seconds: u64, connections: usize) {
    let before = cpu();
    let started = Instant::now();
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["client", &address.to_string(), &seconds.to_string(), &connections.to_string()])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let output = child.wait_with_output().unwrap();
    let total: u64 = String::from_utf8(output.stdout).unwrap().trim().parse().unwrap();
    let rate = total as f64 / started.elapsed().as_secs_f64();
    let cost = (cpu() - before) as f64 / total as f64;
    println!("{connections} connections: {rate:.0} requests/s, {cost:.1} us of server CPU a request");
}

fn stream_pins(address: SocketAddr) {
    let before = cpu();
    let started = Instant::now();
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    stream.write_all(b"GET /allocations HTTP/1.0\r\n\r\n").unwrap();
    let mut reader = BufReader::with_capacity(1 << 20, stream);
    let mut line = String::new();
    reader.read_line(&mut line).unwrap();
    let first = started.elapsed();
    let mut bytes = 0;
    let mut buffer = vec![0; 1 << 20];
    loop {
        match reader.read(&mut buffer).unwrap() {
            0 => break,
            got => bytes += got,
        }
    }
    println!(
        "{STREAMED} pins: first byte {first:.1?}, total {:.2?}, {} MB, {:.2} s of server CPU",
        started.elapsed(),
        bytes / 1_000_000,
        (cpu() - before) as f64 / 1e6
    );
}

/// Benchmarks axum's router against matching path segments by hand.
async fn routing() {
    use axum::{Router, body::Body, routing::get};
    use tower::Service;
    const ROUNDS: u32 = 1_000_000;
    let answer = || async { http::Response::new(Body::empty()) };
    let mut router = Router::new();
    for path in [
        "/id",
        "/version",
        "/peers",
        "/pins",
        "/pins/{hash}",
        "/pins/{hash}/recover",
        "/pins/recover",
        "/allocations",
    ] {
        router = router.route(path, get(answer).post(answer));
    }
    for namespace in ["ipfs", "ipns", "ipld"] {
        router = router.route(&format!("/pins/{namespace}/{{*path}}"), get(answer).post(answer));
    }
    let uri: http::Uri = format!("/pins/ipfs/{CID}?name=x").parse().unwrap();
    let make = || http::Request::post(uri.clone()).body(Body::empty()).unwrap();
    let started = Instant::now();
    for _ in 0..ROUNDS {
        std::hint::black_box(router.clone().call(make()).await.unwrap());
    }
    let framework = started.elapsed() / ROUNDS;
    let started = Instant::now();
    for _ in 0..ROUNDS {
        let request = make();
        let mut segments = request.uri().path().split('/').skip(1);
        let found = match (request.method().as_str(), segments.next(), segments.next(), segments.next()) {
            ("POST", Some("pins"), Some("ipfs" | "ipns" | "ipld"), Some(_)) => answer().await,
            _ => panic!(),
        };
        std::hint::black_box(found);
    }
    println!("routing: {framework:.0?} with the framework, {:.0?} by hand", started.elapsed() / ROUNDS);
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.first().is_some_and(|a| a == "client") {
        let number = |i: usize| arguments[i].parse().unwrap();
        return client(arguments[1].parse().unwrap(), number(2) as u64, number(3));
    }
    let number = |i: usize, or: u64| arguments.get(i).map_or(or, |a| a.parse().unwrap());
    let seconds = number(0, 5);
    let connections = number(1, 256) as usize;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        routing().await;
        let api = Arc::new(FakeApi::for_benchmark());
        let pin = Pin::new(CID.parse().unwrap());
        api.stream_pins(stream::iter((0..STREAMED / PAGE).map(move |_| Ok(vec![pin.clone(); PAGE]))));
        let server = cluster_rest::bind(config(), api.ports()).await.unwrap();
        let address = server.local_addrs()[0];
        let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
        let serving = tokio::spawn(server.serve(async { drop(stopped.await) }));
        tokio::task::spawn_blocking(move || {
            for connections in [1, 16, connections] {
                drive(address, seconds, connections);
            }
            stream_pins(address);
        })
        .await
        .unwrap();
        drop(stop);
        serving.await.unwrap();
    });
}
