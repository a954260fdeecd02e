//! Requesting, replacing and removing pins, and authentication.

use super::server::{TestService, is_error};
use cluster_api_server::Credentials;
use cluster_core::{Pin, PinKind, TrackerStatus};
use cluster_testkit::fake_api::pinset::{NOW, cid};
use serde_json::json;

const ORIGIN: &str = "/ip4/192.0.2.1/tcp/4001/p2p/12D3KooWEYiwqqAvdV2G1mmn2CEdw4gn8dAcgiHLpKmGt9AuaGHW";

#[tokio::test]
async fn a_pin_is_requested_found_and_removed() {
    let server = TestService::start().await;
    let id = cid(1).to_string();
    let body = json!({"cid": id, "name": "a", "origins": [ORIGIN], "meta": {"app": "x"}});
    let made = server.post("/pins", &body.to_string()).await;
    assert_eq!((made.status, made.header("content-type")), (202, Some("application/json")));
    let made = made.json();
    assert_eq!((&made["requestid"], &made["status"], &made["pin"]), (&json!(id), &json!("queued"), &body));
    // `delegates` lists only the allocated peer's IPFS daemon, since no other daemon will fetch the content.
    assert_eq!(made["delegates"], json!(["/dns4/1.example/tcp/4001"]));
    assert!(made["created"].as_str().unwrap().starts_with("2026-01-31T10:20:30."), "{made}");

    // The pin can be looked up before any peer reports a status for it.
    let found = server.send(&format!("GET /pins/{id}"), &[]).await;
    assert_eq!((found.status, found.json()), (200, made.clone()));
    for (status, word) in [(TrackerStatus::Pinning, "pinning"), (TrackerStatus::Pinned, "pinned")] {
        server.pinset.put(server.pinset.pin_of(cid(1)).unwrap(), status);
        assert_eq!(server.send(&format!("GET /pins/{id}"), &[]).await.json()["status"], word);
    }
    server.pinset.put(server.pinset.pin_of(cid(1)).unwrap(), TrackerStatus::PinError);
    let failed = server.send(&format!("GET /pins/{id}"), &[]).await.json();
    assert_eq!(
        (&failed["status"], &failed["info"]["status_details"]),
        (&json!("pinning"), &json!("peer 1: no space"))
    );

    let removed = server.send(&format!("DELETE /pins/{id}"), &[]).await;
    assert_eq!((removed.status, removed.body.as_str()), (202, ""));
    for method in ["GET", "DELETE"] {
        let gone = server.send(&format!("{method} /pins/{id}"), &[]).await;
        is_error(&gone, 404, "NOT_FOUND", "pin is not part of the pinset");
    }
}

#[tokio::test]
async fn bodies_without_a_valid_pin_are_refused() {
    let server = TestService::start().await;
    let name = "x".repeat(256);
    for (body, details) in [
        ("", ""),
        ("{}", "cid is missing"),
        (r#"{"cid":"x"}"#, "cid: "),
        (&format!(r#"{{"cid":"bafkqaaa","name":"{name}"}}"#), "name is longer than 255 characters"),
        (r#"{"cid":"bafkqaaa","origins":["x"]}"#, "origins: \"x\" is not a multiaddress"),
        (r#"{"cid":"bafkqaaa","meta":{"k":1}}"#, "invalid type"),
    ] {
        let details = format!("error decoding request body: {details}");
        is_error(&server.post("/pins", body).await, 400, "BAD_REQUEST", &details);
        is_error(&server.post("/pins/bafkqaaa", body).await, 400, "BAD_REQUEST", &details);
    }
    is_error(&server.send("GET /pins/x", &[]).await, 400, "BAD_REQUEST", "error decoding requestID: ");
    is_error(&server.send("GET /pins?limit=0", &[]).await, 400, "BAD_REQUEST", "limit must be");
    is_error(&server.send("GET /other", &[]).await, 404, "NOT_FOUND", "not found");
    assert!(server.pinset.pin_of("bafkqaaa".parse().unwrap()).is_none());
}

#[tokio::test]
async fn a_replaced_pin_keeps_what_the_client_does_not_mention() {
    let server = TestService::start().await;
    let old = json!({"cid": cid(1).to_string(), "name": "a", "meta": {"app": "x"}});
    server.post("/pins", &old.to_string()).await;
    let replace = async |from: usize, to: serde_json::Value| {
        let made = server.post(&format!("/pins/{}", cid(from)), &to.to_string()).await;
        assert_eq!((made.status, &made.json()["requestid"]), (202, &to["cid"]), "{made:?}");
        if to["cid"] != cid(from).to_string() {
            assert_eq!(server.send(&format!("GET /pins/{}", cid(from)), &[]).await.status, 404);
        }
        made.json()["pin"].clone()
    };
    // The new pin refers to the old one, so that the IPFS daemon fetches only the difference.
    let next = replace(1, json!({"cid": cid(2).to_string(), "name": "b"})).await;
    assert_eq!(next, json!({"cid": cid(2).to_string(), "name": "b", "meta": {"app": "x"}}));
    assert_eq!(server.pinset.pin_of(cid(2)).unwrap().options.pin_update, Some(cid(1)));

    let next =
        replace(2, json!({"cid": cid(3).to_string(), "meta": {"app": "y"}, "origins": [ORIGIN]})).await;
    let expected = json!({"cid": cid(3).to_string(), "name": "b", "meta": {"app": "y"}, "origins": [ORIGIN]});
    assert_eq!(next, expected);

    // If the replacement has the same CID as the old pin, that CID must stay pinned.
    let next = replace(3, json!({"cid": cid(3).to_string(), "name": "", "origins": []})).await;
    assert_eq!(next, json!({"cid": cid(3).to_string(), "meta": {"app": "y"}}));
    assert!(server.pinset.pin_of(cid(3)).is_some());

    let body = json!({"cid": cid(5).to_string()}).to_string();
    is_error(&server.post(&format!("/pins/{}", cid(4)), &body).await, 404, "NOT_FOUND", "pin is not");
    assert!(server.pinset.pin_of(cid(5)).is_none());
}

#[tokio::test]
async fn users_and_tokens_work_as_in_the_other_apis() {
    let users = Credentials::new([("ann".to_owned(), "secret".to_owned())]);
    let server = TestService::for_users(Some(users)).await;
    let basic = "Authorization: Basic YW5uOnNlY3JldA==";
    assert_eq!(server.send("GET /health", &[]).await.status, 204);
    let refused = server.send("GET /pins", &[]).await;
    is_error(&refused, 401, "UNAUTHORIZED", "unauthorized: no auth provided");
    assert_eq!(refused.all("www-authenticate").len(), 2);
    let invalid = server.send("GET /pins", &["Authorization: Bearer purposefullyInvalid"]).await;
    is_error(&invalid, 401, "UNAUTHORIZED", "unauthorized: invalid token");
    let token = server.send("POST /token", &[basic]).await.json()["token"].as_str().unwrap().to_owned();
    for who in [basic, &format!("Authorization: Bearer {token}")] {
        assert_eq!(server.send("GET /pins", &[who]).await.body, "{\"count\":0,\"results\":[]}\n");
    }
}

#[tokio::test]
async fn pins_of_sharded_content_are_hidden() {
    let server = TestService::start().await;
    let pin = Pin { kind: PinKind::Meta, ..Pin::new(cid(1)) };
    server.pinset.put(pin, TrackerStatus::Sharded);
    server.pinset.add(cid(2), "", Some(NOW), TrackerStatus::Pinned);
    assert_eq!(server.send("GET /pins", &[]).await.json()["count"], 1);
    assert_eq!(server.send(&format!("DELETE /pins/{}", cid(1)), &[]).await.status, 404);
    assert!(server.pinset.pin_of(cid(1)).is_some());
}

#[tokio::test]
async fn a_peer_that_has_not_caught_up_lists_nothing() {
    let server = TestService::start().await;
    server.api.unready();
    for path in ["/pins", "/pins/bafkqaaa"] {
        let answer = server.send(&format!("GET {path}"), &[]).await;
        is_error(&answer, 503, "SERVICE_UNAVAILABLE", "this peer is not ready");
    }
}

#[tokio::test]
async fn a_web_page_of_another_origin_changes_nothing() {
    let server = TestService::start().await;
    server.pinset.add(cid(1), "", Some(NOW), TrackerStatus::Pinned);
    let path = format!("/pins/{}", cid(1));
    for line in ["POST /pins".to_owned(), format!("POST {path}"), format!("DELETE {path}")] {
        let answer = server.send(&line, &["Origin: https://blog.example"]).await;
        is_error(&answer, 403, "FORBIDDEN", "a web page of the origin https://blog.example");
        assert!(answer.body.contains("api.pinsvcapi.cors_allowed_origins"), "{answer:?}");
    }
    assert_eq!(server.send(&format!("GET {path}"), &[]).await.status, 200);
}
