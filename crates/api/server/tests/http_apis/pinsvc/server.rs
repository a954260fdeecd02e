//! Test helper that starts a Pinning Service API server backed by a fake cluster.

use crate::{
    raw_client::{self, Answer},
    test_server::{TestServer, config},
};
use cluster_api_server::{Credentials, ServerConfig};
use cluster_testkit::fake_api::{FakeApi, pinset::Pinset};
use std::{ops::Deref, sync::Arc};

/// A running server; dropping it stops it.
pub(crate) struct TestService {
    pub(crate) pinset: Arc<Pinset>,
    server: TestServer,
}

impl Deref for TestService {
    type Target = TestServer;

    fn deref(&self) -> &TestServer {
        &self.server
    }
}

impl TestService {
    pub(crate) async fn start() -> Self {
        Self::for_users(None).await
    }

    pub(crate) async fn for_users(credentials: Option<Credentials>) -> Self {
        let pinset = Arc::new(Pinset::default());
        let api = Arc::new(FakeApi::with_pinset(pinset.clone()));
        let server =
            cluster_pinsvc::bind(ServerConfig { credentials, ..config() }, api.ports()).await.unwrap();
        Self { pinset, server: TestServer::serve(server, api) }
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
