//! Runs a server in front of a fake peer: the REST API, unless a test binds another.

use crate::{
    logs,
    raw_client::{self, Answer, DEADLINE, read_all},
};
use cluster_api_server::{ByteStream, ConnectionLimits, CorsRules, HttpServer, HttpStreams, ServerConfig};
use cluster_testkit::{fake_api::FakeApi, ports};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncWriteExt, DuplexStream},
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::timeout,
};

/// A running server; dropping it stops it.
pub(crate) struct TestServer {
    pub(crate) address: SocketAddr,
    pub(crate) api: Arc<FakeApi>,
    pipes: mpsc::Sender<Box<dyn ByteStream>>,
    stop: Option<oneshot::Sender<()>>,
    serving: JoinHandle<()>,
}

pub(crate) fn config() -> ServerConfig {
    logs::capture();
    ServerConfig {
        listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
        tls: None,
        log_file: None,
        read_header_timeout: Some(Duration::from_hours(1)),
        max_header_bytes: 4096,
        credentials: None,
        headers: Default::default(),
        cors: CorsRules::default(),
    }
}

/// Returns the multiaddress of a port that no other test gets, also while nothing listens on it.
pub(crate) fn reserved_address() -> String {
    let [port] = ports::free_ports().unwrap();
    ports::loopback(port)
}

/// Keeps paused time from advancing, so that none of the server's fixed timeouts fires while a test waits for TCP. Ends
/// when the guard is dropped, or after a real [`DEADLINE`].
pub(crate) fn hold_clock() -> ClockGuard {
    let (guard, dropped) = std::sync::mpsc::channel();
    // tokio does not advance paused time while a blocking task runs.
    tokio::task::spawn_blocking(move || dropped.recv_timeout(DEADLINE));
    guard
}

pub(crate) type ClockGuard = std::sync::mpsc::Sender<()>;

impl TestServer {
    pub(crate) async fn start() -> Self {
        Self::with(config(), ConnectionLimits::default()).await
    }

    pub(crate) async fn with(config: ServerConfig, limits: ConnectionLimits) -> Self {
        let api = Arc::new(FakeApi::default());
        let server = cluster_rest::bind(config, api.ports()).await.unwrap().with_limits(limits);
        Self::serve(server, api)
    }

    pub(crate) fn serve(server: HttpServer, api: Arc<FakeApi>) -> Self {
        let (pipes, incoming) = mpsc::channel(1);
        let server = server.with_streams(HttpStreams { name: "test".to_owned(), incoming: incoming.into() });
        let address = server.local_addrs()[0];
        let (stop, stopped) = oneshot::channel();
        let serving = tokio::spawn(server.serve(async { drop(stopped.await) }));
        Self { address, api, pipes, stop: Some(stop), serving }
    }

    /// Opens a connection in memory. Tests with paused time need it, because the clock jumps while they wait for TCP.
    pub(crate) async fn pipe(&self) -> DuplexStream {
        self.pipe_of(64 << 10).await
    }

    /// Like [`Self::pipe`], with a buffer of `capacity` bytes each way.
    pub(crate) async fn pipe_of(&self, capacity: usize) -> DuplexStream {
        let (client, served) = tokio::io::duplex(capacity);
        self.pipes.send(Box::new(served)).await.unwrap();
        client
    }

    /// Sends bytes through a pipe, and reads until the server closes.
    pub(crate) async fn exchange(&self, bytes: &[u8]) -> String {
        let mut pipe = self.pipe().await;
        timeout(DEADLINE, pipe.write_all(bytes)).await.expect("the server reads the request").unwrap();
        String::from_utf8(read_all(&mut pipe).await).unwrap()
    }

    /// Sends one request, `METHOD /path`, with extra header lines, and reads the response.
    pub(crate) async fn send(&self, line: &str, headers: &[&str]) -> Answer {
        raw_client::send(self.address, line, headers).await
    }

    /// Initiates shutdown. The returned task completes once the server has stopped.
    pub(crate) fn stop(mut self) -> JoinHandle<()> {
        drop(self.stop.take());
        self.serving
    }
}
