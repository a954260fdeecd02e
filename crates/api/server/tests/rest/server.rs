//! Test helper that starts a REST API server backed by a fake peer.

use crate::{
    fake_api::FakeApi,
    raw_client::{self, Answer},
};
use cluster_api::{ConnectionLimits, CorsRules, HttpServer, ServerConfig};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{sync::oneshot, task::JoinHandle};

/// A running server; dropping it stops it.
pub(crate) struct TestServer {
    pub(crate) address: SocketAddr,
    pub(crate) api: Arc<FakeApi>,
    stop: Option<oneshot::Sender<()>>,
    serving: JoinHandle<()>,
}

pub(crate) fn config() -> ServerConfig {
    ServerConfig {
        listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
        tls: None,
        log_file: None,
        read_header_timeout: Some(Duration::from_secs(30)),
        max_header_bytes: 4096,
        credentials: None,
        headers: Default::default(),
        cors: CorsRules::default(),
    }
}

impl TestServer {
    pub(crate) async fn start() -> Self {
        Self::with(config(), ConnectionLimits::default()).await
    }

    pub(crate) async fn with(config: ServerConfig, limits: ConnectionLimits) -> Self {
        let api = Arc::new(FakeApi::default());
        let server = HttpServer::bind_rest(config, api.clone()).await.unwrap().with_limits(limits);
        let address = server.local_addrs()[0];
        let (stop, stopped) = oneshot::channel();
        let serving = tokio::spawn(server.serve(async { drop(stopped.await) }));
        Self { address, api, stop: Some(stop), serving }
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
