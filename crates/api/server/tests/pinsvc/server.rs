//! Test helper that starts a Pinning Service API server backed by a fake cluster.

use crate::{
    pinset::Pinset,
    raw_client::{self, Answer},
};
use cluster_api::{CorsRules, Credentials, HttpServer, ServerConfig};
use std::{net::SocketAddr, sync::Arc};
use tokio::sync::oneshot;

/// A running server; dropping it stops it.
pub(crate) struct TestServer {
    pub(crate) pinset: Arc<Pinset>,
    address: SocketAddr,
    _stop: oneshot::Sender<()>,
}

impl TestServer {
    pub(crate) async fn start() -> Self {
        Self::for_users(None).await
    }

    pub(crate) async fn for_users(credentials: Option<Credentials>) -> Self {
        let config = ServerConfig {
            listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
            tls: None,
            log_file: None,
            read_header_timeout: None,
            max_header_bytes: 4096,
            credentials,
            headers: Default::default(),
            cors: CorsRules::default(),
        };
        let pinset = Arc::new(Pinset::default());
        let server = HttpServer::bind_pinning(config, pinset.clone()).await.unwrap();
        let address = server.local_addrs()[0];
        let (stop, stopped) = oneshot::channel();
        tokio::spawn(server.serve(async { drop(stopped.await) }));
        Self { pinset, address, _stop: stop }
    }

    pub(crate) async fn send(&self, line: &str, headers: &[&str]) -> Answer {
        raw_client::send(self.address, line, headers).await
    }

    pub(crate) async fn post(&self, path: &str, body: &str) -> Answer {
        raw_client::send_with_body(self.address, &format!("POST {path}"), body).await
    }
}

/// Asserts that `answer` is an error with the given status and reason, and that its details start with `details`.
#[track_caller]
pub(crate) fn is_error(answer: &Answer, status: u16, reason: &str, details: &str) {
    assert_eq!(answer.status, status, "{answer:?}");
    let error = &answer.json()["error"];
    assert_eq!(error["reason"], reason);
    assert!(error["details"].as_str().unwrap().starts_with(details), "{answer:?}");
}
