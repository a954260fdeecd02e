//! Tests the server with a minimal API, to show that it does not depend on any particular one.

use super::*;
use crate::{
    admission::{Admission, ForTenants::Refused, Permission},
    config,
    credentials::Credentials,
    reply,
    request_body::BodyUse,
    routes::{self, get, post},
};
use http::StatusCode;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::oneshot,
};

/// Builds an error response in a format that differs from the REST API's.
fn error(status: StatusCode, message: &str) -> Reply {
    reply::object(status, &[message])
}

#[tokio::test]
async fn an_api_needs_only_its_routes_and_its_form_of_errors() {
    let config = ServerConfig {
        listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
        tls: None,
        read_header_timeout: None,
        max_header_bytes: 4096,
        credentials: Some(Credentials::new([("ann".to_owned(), "secret".to_owned())])),
        log_file: None,
        headers: [("X-Extra".to_owned(), vec!["a".to_owned()])].into(),
        cors: config::CorsRules::default(),
    };
    let table = vec![
        get("/echo/{name}", Permission::READ, Refused, async || "nothing"),
        post("/echo/{name}", Permission::PIN, Refused, async |body: String| body).body(BodyUse::Whole),
    ];
    let router = routes::router(table, (), Admission::new(&config, ApiName::Rest, error, None));
    let server = HttpServer::bind(ApiName::Rest, router, config).await.unwrap();
    let address = server.local_addrs()[0];
    let (stop, stopped) = oneshot::channel::<()>();
    let serving = tokio::spawn(server.serve(async { drop(stopped.await) }));
    let send = async |line: &str, length: usize, headers: &str| {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let head =
            format!("{line} HTTP/1.1\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n");
        stream.write_all(&[head.as_bytes(), b"hello"].concat()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    };
    let ann = "Authorization: Basic YW5uOnNlY3JldA==\r\n";
    for (line, length, headers, status, end) in [
        ("POST /echo/x", 5, ann, "200 OK", "hello"),
        ("POST /echo/x", 5, "", "401 Unauthorized", "[\"unauthorized: no auth provided\"]\n"),
        ("POST /echo", 5, ann, "404 Not Found", "[\"not found\"]\n"),
        (
            "POST /echo/x",
            70_000,
            ann,
            "413 Payload Too Large",
            "[\"the body of the request is larger than 65536 bytes\"]\n",
        ),
    ] {
        let answer = send(line, length, headers).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")) && answer.ends_with(end), "{answer}");
        assert!(answer.contains("\r\nX-Extra: a\r\n"), "{answer}");
    }
    drop(stop);
    serving.await.unwrap();
}
