//! `ETag`, `If-Match`, `If-None-Match` and `Idempotency-Key`.

use crate::test_server::TestServer;
use cluster_core::ports::consensus::{Precondition, RequestId};
use cluster_testkit::fake_api::{CID, etag};

#[tokio::test]
async fn tags_of_answers_can_be_used_as_conditions() {
    let server = TestServer::start().await;
    let tag = format!("\"{}\"", etag());
    for line in [format!("GET /allocations/{CID}"), format!("POST /pins/{CID}")] {
        assert_eq!(server.send(&line, &[]).await.header("etag"), Some(tag.as_str()), "{line}");
    }
    let line = format!("POST /pins/ipfs/{CID}");
    server.send(&line, &[&format!("If-Match: {tag}"), "Idempotency-Key: k-1"]).await;
    let request = server.api.pin_request();
    assert_eq!(request.precondition, Precondition::IfMatch(etag()));
    assert_eq!(request.request_id, RequestId::new("k-1"));
    server.send(&line, &["If-None-Match: *"]).await;
    assert_eq!(server.api.pin_request().precondition, Precondition::IfAbsent);
    server.send(&line, &[]).await;
    let request = server.api.pin_request();
    assert_eq!((request.precondition, request.request_id), (Precondition::None, None));

    server.api.calls();
    server.send(&format!("DELETE /pins/{CID}"), &[&format!("If-Match: {tag}"), "Idempotency-Key: k-2"]).await;
    let call = format!("unpin {CID} {:?} Some(\"k-2\")", Precondition::IfMatch(etag()));
    assert_eq!(server.api.calls(), [call]);
}

#[tokio::test]
async fn unsupported_conditions_are_refused() {
    let server = TestServer::start().await;
    let long = format!("Idempotency-Key: {}", "k".repeat(256));
    for header in ["If-Match: *", "If-Match: abc", "If-None-Match: \"x\"", "Idempotency-Key:", &long] {
        for line in [format!("POST /pins/{CID}"), format!("DELETE /pins/ipfs/{CID}")] {
            let answer = server.send(&line, &[header]).await;
            assert_eq!(answer.status, 400, "{line} {header}");
        }
    }
    assert!(server.api.calls().is_empty());
}
