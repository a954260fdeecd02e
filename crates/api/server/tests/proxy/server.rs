//! Test helper that starts an IPFS proxy backed by a fake peer.

use crate::{
    daemon::Daemon,
    fake_api::{FakeApi, peer},
    raw_client::{self, Answer},
};
use cluster_api::{CorsRules, Credentials, HttpServer, ProxyConfig, ServerConfig};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::sync::oneshot;

/// A running proxy; dropping it stops it.
pub(crate) struct TestProxy {
    pub(crate) address: SocketAddr,
    pub(crate) api: Arc<FakeApi>,
    pub(crate) daemon: Daemon,
    _stop: oneshot::Sender<()>,
}

impl TestProxy {
    /// Starts a proxy for a daemon that gives every request the same response.
    pub(crate) async fn before(answer: &'static str) -> Self {
        Self::with(answer, |_| ()).await
    }

    pub(crate) async fn with(answer: &'static str, change: impl FnOnce(&mut ProxyConfig)) -> Self {
        let daemon = Daemon::answering(answer).await;
        let mut config = ProxyConfig {
            server: ServerConfig {
                listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
                tls: None,
                log_file: None,
                read_header_timeout: None,
                max_header_bytes: 4096,
                credentials: None,
                headers: Default::default(),
                cors: CorsRules::default(),
            },
            node: format!("/ip4/127.0.0.1/tcp/{}", daemon.address.port()).parse().ok(),
            node_https: false,
            node_authorization: Some("Bearer daemon".parse().unwrap()),
            copied_headers: Vec::new(),
            copied_headers_path: "/api/v0/version".to_owned(),
            copied_headers_ttl: Duration::ZERO,
            peer: peer(1),
        };
        change(&mut config);
        let api = Arc::new(FakeApi::default());
        let server = HttpServer::bind_proxy(config, api.clone(), None).await.unwrap();
        let address = server.local_addrs()[0];
        let (stop, stopped) = oneshot::channel();
        tokio::spawn(server.serve(async { drop(stopped.await) }));
        Self { address, api, daemon, _stop: stop }
    }

    pub(crate) async fn send(&self, line: &str, headers: &[&str]) -> Answer {
        raw_client::send(self.address, line, headers).await
    }

    pub(crate) async fn post(&self, call: &str) -> Answer {
        self.send(&format!("POST /api/v0/{call}"), &[]).await
    }
}

pub(crate) fn ann() -> Option<Credentials> {
    Some(Credentials::new([("ann".to_owned(), "secret".to_owned())]))
}

/// Asserts that `answer` is a Kubo-style error with the given status, whose text starts with `message`.
#[track_caller]
pub(crate) fn is_error(answer: &Answer, status: u16, message: &str) {
    assert_eq!(answer.status, status, "{answer:?}");
    let json = answer.json();
    assert!(json["Message"].as_str().unwrap().starts_with(message), "{answer:?}");
    assert_eq!((&json["Code"], &json["Type"]), (&0.into(), &"error".into()));
    assert_eq!(answer.header("content-type"), Some("application/json"));
}
