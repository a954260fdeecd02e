//! Test helper that starts an IPFS proxy backed by a fake peer.

use super::daemon::Daemon;
use crate::{
    raw_client::Answer,
    test_server::{ClockGuard, TestServer, config, hold_clock},
};
use cluster_api_server::Credentials;
use cluster_kubo_rpc::ProxyConfig;
use cluster_testkit::fake_api::{FakeApi, peer};
use std::{ops::Deref, sync::Arc, time::Duration};

/// A running proxy; dropping it stops it.
pub(crate) struct TestProxy {
    pub(crate) daemon: Daemon,
    server: TestServer,
    _clock: ClockGuard,
}

impl Deref for TestProxy {
    type Target = TestServer;

    fn deref(&self) -> &TestServer {
        &self.server
    }
}

impl TestProxy {
    /// Starts a proxy for a daemon that gives every request the same response.
    pub(crate) async fn before(answer: &'static str) -> Self {
        Self::with(answer, |_| ()).await
    }

    pub(crate) async fn with(answer: &'static str, change: impl FnOnce(&mut ProxyConfig)) -> Self {
        let daemon = Daemon::answering(answer).await;
        let mut config = ProxyConfig {
            server: config(),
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
        let server = cluster_kubo_rpc::bind(config, api.ports(), None).await.unwrap();
        Self { daemon, server: TestServer::serve(server, api), _clock: hold_clock() }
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
