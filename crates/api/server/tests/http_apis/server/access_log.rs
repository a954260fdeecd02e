//! The access log. A line is written before its connection closes.

use crate::{logs, test_server::TestServer};

#[tokio::test]
async fn each_request_is_one_line_in_the_common_format() {
    let server = TestServer::start().await;
    let body = server.send("GET /version?x=y", &[]).await.body.len();
    server.send("HEAD /nothing", &[]).await;
    let text = logs::take();
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 2, "{text}");
    assert!(lines[0].contains(" restapilog: 127.0.0.1 - - ["), "{text}");
    assert!(lines[0].ends_with(&format!(" +0000] \"GET /version?x=y HTTP/1.1\" 200 {body}")), "{text}");
    assert!(lines[1].contains("\"HEAD /nothing HTTP/1.1\" 404 "), "{text}");

    let _scope = tracing::subscriber::set_default(logs::subscriber("restapilog=warn"));
    server.send("GET /version", &[]).await;
    assert_eq!(logs::take(), "");
}
