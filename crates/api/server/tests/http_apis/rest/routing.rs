//! Tests of how requests are matched to endpoints (reference/rest-api.md#server).

use crate::test_server::{TestServer, config};
use cluster_api_server::ConnectionLimits;
use cluster_testkit::fake_api::CID;

#[tokio::test]
async fn unknown_paths_are_404() {
    let server = TestServer::start().await;
    for line in [
        "GET /",
        "GET /nothing",
        "POST /pins/a/b",
        "GET /pins/a/b/c",
        "GET /api/v0/id",
        "GET /allocations/a/b",
        "PATCH /nothing",
        "HEAD /nothing",
        "OPTIONS /nothing",
    ] {
        let answer = server.send(line, &[]).await;
        if line.starts_with("HEAD") {
            assert_eq!((answer.status, answer.body.as_str()), (404, ""), "{line}");
        } else {
            answer.is_error(404, "not found");
        }
    }
}

#[tokio::test]
async fn other_methods_are_405_without_a_body() {
    let server = TestServer::start().await;
    for path in
        ["/id", "/version", "/pins", "/allocations", "/health", "/peers", "/token", "/add", "/ipfs/gc"]
    {
        for method in ["PUT", "HEAD", "OPTIONS", "TRACE", "STRANGE"] {
            let answer = server.send(&format!("{method} {path}"), &[]).await;
            assert_eq!((answer.status, answer.body.as_str()), (405, ""), "{method} {path}");
            assert_eq!(answer.header("content-type"), None);
            let allowed = answer.header("allow").unwrap();
            assert!(!allowed.is_empty() && !allowed.contains("HEAD"), "{method} {path}: {allowed}");
        }
    }
    for line in [
        format!("GET /pins/ipfs/{CID}"),
        format!("GET /pins/{CID}/recover"),
        format!("PUT /pins/{CID}"),
        format!("POST /allocations/{CID}"),
        "GET /pins/ipfs/recover".to_owned(),
        "PUT /pins/recover".to_owned(),
        "GET /peers/x".to_owned(),
    ] {
        assert_eq!(server.send(&line, &[]).await.status, 405, "{line}");
    }
}

#[tokio::test]
async fn a_large_upload_with_put_is_told_the_right_method() {
    let server = TestServer::start().await;
    for (line, allowed) in [("PUT /add", "POST"), ("PUT /pins", "GET, POST")] {
        let answer = server.send(line, &["Content-Length: 2000000", "Expect: 100-continue"]).await;
        assert_eq!((answer.status, answer.header("allow")), (405, Some(allowed)), "{line}");
    }
}

#[tokio::test]
async fn names_that_begin_like_fixed_segments_are_cids() {
    let server = TestServer::start().await;
    for name in ["recoverx", "recov", "ipfsx", "ip", "ipn", "r"] {
        let answer = server.send(&format!("GET /pins/{name}"), &[]).await;
        assert_eq!(answer.status, 400, "{name}: it is a CID, if a bad one");
        let answer = server.send(&format!("POST /pins/{name}/recover"), &[]).await;
        assert_eq!(answer.status, 400, "{name}");
    }
}

#[tokio::test]
async fn slashes_and_dots_are_redirected() {
    let server = TestServer::start().await;
    for (path, status, location) in [
        ("/pins/?local=true&filter=a%20b", 307, "/pins?local=true&filter=a%20b"),
        ("/id/", 307, "/id"),
        ("//pins", 301, "/pins"),
        ("/pins//x?y=1", 301, "/pins/x?y=1"),
        ("/pins/../id", 301, "/id"),
        ("/pins/./x/", 301, "/pins/x/"),
        ("//example.org/", 301, "/example.org/"),
    ] {
        for method in ["GET", "POST"] {
            let answer = server.send(&format!("{method} {path}"), &[]).await;
            assert_eq!((answer.status, answer.header("location")), (status, Some(location)), "{path}");
        }
    }
}

#[tokio::test]
async fn configured_headers_are_added() {
    let mut config = config();
    config.headers.insert("X-Extra".to_owned(), vec!["a".to_owned(), "b".to_owned()]);
    config.headers.insert("Content-Type".to_owned(), vec!["text/odd".to_owned()]);
    config.headers.insert("bad name".to_owned(), vec!["c".to_owned()]);
    let server = TestServer::with(config, ConnectionLimits::default()).await;
    for line in ["GET /version", "GET /nothing", "GET /health", "GET /pins/bad"] {
        let answer = server.send(line, &[]).await;
        assert_eq!(answer.all("x-extra"), ["a", "b"], "{line}");
        assert_eq!(answer.all("content-type"), ["text/odd", "application/json"], "{line}");
    }
    for line in ["PUT /id", "GET /id/", "GET //id", "OPTIONS /id"] {
        let answer = server.send(line, &["Access-Control-Request-Method: GET"]).await;
        assert!(answer.all("x-extra").is_empty(), "{line}");
    }
}

#[tokio::test]
async fn the_openapi_document_has_the_paths_of_the_routes() {
    let answer = TestServer::start().await.send("GET /openapi.json", &[]).await;
    assert_eq!(answer.header("content-type"), Some("application/json"));
    let paths = &answer.json()["paths"];
    assert_eq!(paths["/pins/ipfs/{path}"]["delete"]["operationId"], "unpinIpfsPath");
    assert_eq!(paths["/health"]["get"]["security"].to_string(), "[]");
}

#[tokio::test]
async fn a_request_may_have_an_absolute_url() {
    let server = TestServer::start().await;
    assert_eq!(server.send("GET http://other:1234/version?x=y", &[]).await.status, 200);
}
