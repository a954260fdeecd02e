//! What web pages may do through the operator's browser (reference/rest-api.md#web-pages).

use crate::test_server::{TestServer, config};
use cluster_api_server::{ConnectionLimits, CorsRules, Credentials, ServerConfig};

const LOCAL: &str = "Host: 127.0.0.1:9094";
const REBOUND: &str = "Host: evil.example:9094";
const SAME: &str = "Sec-Fetch-Site: same-origin";
const CROSS: &str = "Sec-Fetch-Site: cross-site";
const MOZILLA: &str = "User-Agent: Mozilla/5.0";
const LANGUAGE: &str = "Accept-Language: en";
const PIN: &str = "POST /pins/bafkqaaa";
const READ: &str = "GET /version";

async fn start(origins: &[&str], credentials: Option<Credentials>) -> TestServer {
    let allowed_origins = origins.iter().map(|origin| (*origin).to_owned()).collect();
    let cors = CorsRules { allowed_origins, ..CorsRules::default() };
    TestServer::with(ServerConfig { cors, credentials, ..config() }, ConnectionLimits::default()).await
}

async fn is_refused(server: &TestServer, line: &str, headers: &[&str]) {
    let before = server.api.calls().len();
    let answer = server.send(line, headers).await;
    assert_eq!(answer.status, 403, "{line} {headers:?}");
    assert!(answer.body.contains("api.restapi.cors_allowed_origins"), "{answer:?}");
    assert!(server.api.calls().len() <= before, "{line} {headers:?}");
}

async fn passes(server: &TestServer, line: &str, headers: &[&str]) {
    assert_eq!(server.send(line, headers).await.status, 200, "{line} {headers:?}");
}

#[tokio::test]
async fn pages_of_other_origins_read_but_change_nothing() {
    let server = TestServer::start().await;
    for headers in [
        &[LOCAL, "Origin: https://blog.example", CROSS][..],
        &[LOCAL, "Origin: https://blog.example"],
        &[LOCAL, CROSS],
        &[LOCAL, "Origin: null"],
        &[LOCAL, "Origin: null", SAME],
        &[LOCAL, "Origin: "],
        &[LOCAL, "Origin: http://127.0.0.1:8080"],
        &[LOCAL, "Origin: http://127.0.0.1:8080", "Sec-Fetch-Site: same-site"],
        &[LOCAL, "Origin: http://127.0.0.1:9094", CROSS],
        &[LOCAL, "Origin: chrome-extension://abc", "Sec-Fetch-Site: none"],
        &[LOCAL, MOZILLA, LANGUAGE, "Referer: https://blog.example/post"],
    ] {
        for line in [PIN, "DELETE /pins/bafkqaaa", "POST /pins", "POST /add", "POST /ipfs/gc", "POST //pins/"]
        {
            is_refused(&server, line, headers).await;
        }
        passes(&server, READ, headers).await;
    }
}

#[tokio::test]
async fn programs_and_the_own_origin_notice_nothing() {
    let server = TestServer::start().await;
    for headers in [
        &[REBOUND][..],
        &[REBOUND, "Sec-Fetch-Mode: cors", "Accept-Language: *", "User-Agent: node"],
        &[REBOUND, "User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4"],
        &[LOCAL, "Sec-Fetch-Site: none"],
        &[LOCAL, "Origin: http://127.0.0.1:9094"],
        &["Host: [::1]:9094", "Origin: http://[::1]:9094", SAME],
        &["Host: LocalHost:9094", "Origin: http://localhost:9094"],
        &["Host: cluster.localhost", SAME],
    ] {
        passes(&server, PIN, headers).await;
    }
}

#[tokio::test]
async fn without_a_password_a_browser_needs_a_listed_name() {
    let server = start(&["*", "https://cluster.example"], None).await;
    for headers in [
        &[REBOUND, "Origin: http://evil.example:9094"][..],
        &[REBOUND, SAME],
        &[REBOUND, "Sec-Fetch-Site: none"],
        &[REBOUND, MOZILLA, LANGUAGE],
        &[REBOUND, MOZILLA, LANGUAGE, "Referer: http://evil.example:9094/"],
        &[REBOUND, SAME, "X-Forwarded-Host: localhost"],
        &["Host: localhost.evil.example", SAME],
        &["Host: 127.0.0.1.evil.example", SAME],
        &[LOCAL, "Origin: https://evil.example", SAME],
    ] {
        is_refused(&server, PIN, headers).await;
        is_refused(&server, READ, headers).await;
    }
    passes(&server, READ, &["Host: cluster.example", SAME]).await;
    passes(&server, PIN, &[LOCAL, "Origin: https://cluster.example", SAME]).await;
    assert_eq!(server.send("GET /health", &[REBOUND, SAME]).await.status, 204);
}

#[tokio::test]
async fn listed_origins_may_change() {
    let server = start(&["*", "https://app.example", "https://*.apps.example"], None).await;
    for origin in ["Origin: https://app.example", "Origin: https://a.apps.example"] {
        passes(&server, PIN, &["Host: cluster.lan:9094", origin, CROSS]).await;
    }
    for origin in ["http://app.example", "https://app.example:8443", "https://app.example.evil", "*"] {
        is_refused(&server, PIN, &[LOCAL, &format!("Origin: {origin}"), CROSS]).await;
    }
}

#[tokio::test]
async fn a_remembered_password_allows_any_name_but_no_other_origin() {
    let server = start(&["*"], Some(Credentials::new([("ann".to_owned(), "secret".to_owned())]))).await;
    let ann = "Authorization: Basic YW5uOnNlY3JldA==";
    is_refused(&server, PIN, &[LOCAL, ann, "Origin: https://blog.example", CROSS]).await;
    is_refused(&server, PIN, &[LOCAL, "Origin: https://blog.example", CROSS]).await;
    passes(&server, PIN, &["Host: cluster.lan", ann, "Origin: http://cluster.lan"]).await;
    // A reverse proxy has changed `Host`.
    passes(&server, PIN, &[LOCAL, ann, "Origin: https://cluster.example", SAME]).await;
}
