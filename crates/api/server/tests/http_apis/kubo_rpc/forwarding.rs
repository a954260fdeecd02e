//! Forwarding to the daemon, and authentication.

use super::server::{TestProxy, ann, is_error};
use crate::{
    raw_client::{exchange, parse},
    test_server::reserved_address,
};
use cluster_core::Multiaddr;
use multiaddr::Protocol;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixListener,
};

const STREAM: &str = "HTTP/1.1 200 OK\r\nTrailer: X-Stream-Error\r\nTransfer-Encoding: chunked\r\nX-Own: a\r\nX-Own: b\r\nConnection: close\r\n\r\n3\r\none\r\n0\r\nX-Stream-Error: it broke\r\n\r\n";
const VERSION: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nX-Own: a\r\nVary: Origin\r\nAccess-Control-Allow-Origin: http://127.0.0.1:5001\r\nConnection: close\r\n\r\n{}";
const FORBIDDEN: &str =
    "HTTP/1.1 403 Forbidden\r\nContent-Length: 15\r\nConnection: close\r\n\r\n403 - Forbidden";

#[tokio::test(start_paused = true)]
async fn requests_and_answers_are_forwarded_unchanged() {
    let proxy = TestProxy::before(STREAM).await;
    let target = "/api/v0/files/write?arg=/it's%20{here}&x=%2F+|";
    let request = format!(
        "POST {target} HTTP/1.1\r\nHost: my.host\r\nConnection: close, X-Hop\r\nX-Hop: 1\r\nAuthorization: Bearer x\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n"
    );
    let answer = parse(&exchange(proxy.address, request.as_bytes()).await);
    assert_eq!((answer.status, answer.body.as_str()), (200, "one"));
    assert_eq!(answer.all("x-own"), ["a", "b"]);
    assert_eq!(answer.trailer("x-stream-error"), ["it broke"]);
    assert_eq!(answer.header("server"), None);
    let sent = proxy.daemon.requests().remove(0);
    assert!(sent.starts_with(&format!("POST {target} HTTP/1.1\r\n")), "{sent}");
    let lower = sent.to_lowercase();
    assert!(lower.contains("host: my.host\r\n") && lower.contains("authorization: bearer x\r\n"), "{sent}");
    assert!(!lower.contains("x-hop") && sent.ends_with("4\r\nbody\r\n0\r\n\r\n"), "{sent}");
}

#[tokio::test(start_paused = true)]
async fn if_the_daemon_is_down_only_forwarded_calls_fail() {
    let closed = reserved_address();
    let proxy = TestProxy::with(VERSION, |config| {
        // Nothing listens on this port.
        config.node = closed.parse().ok();
    })
    .await;
    is_error(&proxy.post("version").await, 502, &format!("cannot reach the IPFS daemon at {closed}: "));
    // Intercepted calls still work while the daemon is down.
    assert_eq!(proxy.post("pin/ls").await.body, "{\"Keys\":{}}\n");
}

#[tokio::test(start_paused = true)]
async fn a_daemon_may_listen_on_a_unix_socket() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("api.sock");
    let listener = UnixListener::bind(&path).unwrap();
    let proxy = TestProxy::with(VERSION, |config| {
        config.node = Some(Multiaddr::empty().with(Protocol::Unix(path.to_str().unwrap().into())));
    })
    .await;
    let answering = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let read = stream.read(&mut [0; 4096]).await.unwrap();
        stream.write_all(VERSION.as_bytes()).await.unwrap();
        read
    };
    let (answer, read) = tokio::join!(proxy.post("version"), answering);
    assert_eq!((answer.status, answer.body.as_str()), (200, "{}"));
    assert!(read > 0 && proxy.daemon.requests().is_empty());
}

#[tokio::test(start_paused = true)]
async fn credentials_of_the_proxy_are_not_sent_to_the_daemon() {
    let proxy = TestProxy::with(VERSION, |config| config.server.credentials = ann()).await;
    for call in ["version", "pin/ls"] {
        is_error(&proxy.post(call).await, 401, "unauthorized: no auth provided");
    }
    let ann = ["Authorization: Basic YW5uOnNlY3JldA=="];
    assert_eq!(proxy.send("POST /api/v0/version", &ann).await.status, 200);
    let token = proxy.send("POST /token", &ann).await.json()["token"].as_str().unwrap().to_owned();
    let bearer = format!("Authorization: Bearer {token}");
    assert_eq!(proxy.send("POST /api/v0/pin/ls", &[&bearer]).await.status, 200);
    let sent = proxy.daemon.requests().concat().to_lowercase();
    assert!(sent.contains("authorization: bearer daemon") && !sent.contains("basic"), "{sent}");
}

#[tokio::test(start_paused = true)]
async fn web_pages_that_the_daemon_refuses_cannot_change_pins() {
    let proxy = TestProxy::before(FORBIDDEN).await;
    for header in ["Referer: https://evil.example/", "User-Agent: Mozilla/5.0"] {
        let answer = proxy.send("GET /api/v0/pin/rm?arg=bafkqaaa", &[header]).await;
        assert_eq!((answer.status, answer.body.as_str()), (403, "403 - Forbidden"), "{header}");
        assert!(proxy.daemon.requests().remove(0).to_lowercase().contains(&header.to_lowercase()));
    }
    assert!(proxy.api.calls().is_empty());
    assert_eq!(proxy.post("pin/rm?arg=bafkqaaa").await.status, 200);
}

#[tokio::test(start_paused = true)]
async fn a_web_page_needs_a_daemon_that_names_its_origin() {
    const FOR_ALL: &str =
        "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nAccess-Control-Allow-Origin: *\r\nConnection: close\r\n\r\n";
    for daemon in [FORBIDDEN, FOR_ALL, VERSION] {
        let proxy = TestProxy::before(daemon).await;
        for line in
            ["GET /api/v0/pin/rm?arg=bafkqaaa", "POST /api/v0/repo/gc", "POST /api/v0/files/rm?arg=/a"]
        {
            for headers in [
                &["Origin: https://evil.example"][..],
                &["Sec-Fetch-Site: cross-site"],
                &["Host: evil.example:9095", "Origin: http://evil.example:9095"],
                &["Host: evil.example:9095", "User-Agent: Mozilla/5.0", "Accept-Language: en"],
            ] {
                let answer = proxy.send(line, headers).await;
                is_error(&answer, 403, "");
                assert!(answer.body.contains("API.HTTPHeaders.Access-Control-Allow-Origin"), "{answer:?}");
            }
        }
        assert!(proxy.api.calls().is_empty());
        assert!(proxy.daemon.requests().iter().all(|sent| sent.starts_with("POST /api/v0/version ")));
    }
    let proxy = TestProxy::before(VERSION).await;
    for line in ["POST /api/v0/pin/rm?arg=bafkqaaa", "POST /api/v0/files/rm?arg=/a"] {
        let answer = proxy.send(line, &["Origin: http://127.0.0.1:5001", "Sec-Fetch-Site: same-site"]).await;
        assert_eq!(answer.status, 200, "{answer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn with_an_embedded_node_no_web_page_may_call() {
    let proxy = TestProxy::with(VERSION, |config| config.node = None).await;
    for header in ["Origin: https://evil.example", "Sec-Fetch-Site: same-site", "User-Agent: Mozilla/5.0"] {
        is_error(&proxy.send("GET /api/v0/pin/rm?arg=bafkqaaa", &[header]).await, 403, "web pages may not");
    }
    assert!(proxy.api.calls().is_empty());
}

#[tokio::test(start_paused = true)]
async fn ipfs_desktop_is_no_web_page() {
    const AGENT: &str = "User-Agent: Mozilla/5.0 (X11) ipfs-desktop/0.41.0 Chrome/130.0 Electron/33.2.1";
    let proxy = TestProxy::with(VERSION, |config| config.node = None).await;
    for call in ["POST /api/v0/version", "POST /api/v0/pin/ls"] {
        let headers = [AGENT, "Accept-Language: en", "Sec-Fetch-Site: cross-site"];
        assert_eq!(proxy.send(call, &headers).await.status, 200, "{call}");
        is_error(&proxy.send(call, &[AGENT, "Origin: https://page.example"]).await, 403, "web pages may not");
    }
    is_error(&proxy.send("GET /api/v0/pin/rm?arg=bafkqaaa", &[AGENT]).await, 403, "web pages may not");
}

#[tokio::test(start_paused = true)]
async fn configured_headers_are_copied_from_the_daemon() {
    let extra = |config: &mut cluster_kubo_rpc::ProxyConfig| config.copied_headers = vec!["X-Own".to_owned()];
    let proxy = TestProxy::with(VERSION, extra).await;
    for _ in 0..2 {
        let answer = proxy.post("pin/ls").await;
        assert_eq!((answer.header("x-own"), answer.header("vary")), (Some("a"), None));
        assert!(answer.header("server").unwrap().starts_with("ipfs-cluster/ipfsproxy/"));
    }
    assert_eq!(proxy.daemon.requests().len(), 1, "the headers are cached");
    let page = proxy.send("POST /api/v0/pin/ls", &["Origin: http://127.0.0.1:5001"]).await;
    assert_eq!((page.status, page.header("vary")), (200, Some("Origin")));
}
