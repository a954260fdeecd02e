//! The settings of the REST API's listener: HTTPS, tokens, the file of the access log, limits and time-outs.

use anyhow::Result;
use cluster_client::{CertificateCheck, Client, Host, TlsProblem};
use cluster_testkit::{
    mock_kubo::MockKubo,
    peer::{LIMIT, Mock, TestPeer},
    ports::free_ports,
    programs::Programs,
    service::Service,
};
use rcgen::{CertificateParams, KeyPair};
use std::{
    fs,
    io::{ErrorKind, Read, Write},
    net::TcpStream,
    path::PathBuf,
    process::{Command, Output},
    time::{Duration, Instant},
};

const FILES: [(&str, &str); 2] =
    [("CLUSTER_RESTAPI_SSLCERTFILE", "cert.pem"), ("CLUSTER_RESTAPI_SSLKEYFILE", "key.pem")];

type Peer = TestPeer<MockKubo>;

fn make(environment: &[(&str, &str)]) -> Peer {
    let one = TestPeer::new("crdt", Mock, environment).unwrap();
    // Write an unrelated certificate, to serve as the trust root of a client that must reject the peer's certificate.
    fs::write(one.path("others.pem"), certificate(4000).1).unwrap();
    one
}

/// Writes a new key and a certificate for this machine that expires at the start of the year `until`.
fn write_certificate(one: &Peer, until: i32) {
    let (key, certificate) = certificate(until);
    fs::write(one.peer.base().join("key.pem"), key).unwrap();
    fs::write(one.peer.base().join("cert.pem"), certificate).unwrap();
}

/// Runs `cluster-ctl` against the peer. `trusts` says whether it trusts the peer's certificate.
fn ctl(one: &Peer, trusts: bool, arguments: &[&str]) -> Output {
    let mut command = Command::new(Programs::build().unwrap().ctl);
    let trusted = if trusts { one.peer.base().join("cert.pem") } else { one.path("others.pem") };
    command.env("SSL_CERT_FILE", trusted).env_remove("SSL_CERT_DIR").env_remove("CLUSTER_CREDENTIALS");
    command.args(["--host", one.peer.rest()]).args(arguments).output().unwrap()
}

/// Sends bytes, and returns everything that the peer sends until it closes the connection.
fn exchange(one: &Peer, bytes: &[u8]) -> String {
    let mut stream = connect(one);
    stream.write_all(bytes).unwrap();
    read_all(&mut stream)
}

fn connect(one: &Peer) -> TcpStream {
    let stream = TcpStream::connect(one.peer.socket().unwrap()).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream
}

/// Generates a key and a certificate for this machine that expires at the start of the year `until`.
fn certificate(until: i32) -> (String, String) {
    let key = KeyPair::generate().unwrap();
    let mut wanted = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    wanted.not_before = rcgen::date_time_ymd(2000, 1, 1);
    wanted.not_after = rcgen::date_time_ymd(until, 1, 1);
    let own = wanted.self_signed(&key).unwrap();
    let pem = |label: &str, bytes: &[u8]| {
        format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", data_encoding::BASE64.encode(bytes))
    };
    (pem("PRIVATE KEY", key.serialized_der()), pem("CERTIFICATE", own.der()))
}

fn read_all(stream: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    match stream.read_to_end(&mut bytes) {
        // Treat a connection reset as EOF.
        Err(error) if error.kind() != ErrorKind::ConnectionReset => panic!("{error}"),
        _ => String::from_utf8(bytes).unwrap(),
    }
}

fn get(path: &str, headers: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{headers}\r\n").into_bytes()
}

async fn client(peer: &Service, check: CertificateCheck) -> Result<Client> {
    Ok(Client::builder(vec![Host::parse(peer.rest())?]).https(check).build().await?)
}

/// Checks the exit status and the output of `cluster-ctl`.
#[track_caller]
fn expect(output: &Output, code: i32, words: &[&str]) {
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{text}");
    for word in words {
        assert!(text.contains(word), "{word:?} is missing: {text}");
    }
    if code != 0 {
        let lines: Vec<&str> = text.lines().filter(|line| line.contains("Message: ")).collect();
        assert_eq!((lines.len(), text.lines().count()), (1, 3), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_api_over_https_is_reached_by_client_and_ctl() {
    let mut one = make(&FILES);
    write_certificate(&one, 4000);
    one.peer.start().unwrap();
    let id = one.peer.id().to_owned();
    let unchecked = client(&one.peer, CertificateCheck::Off).await.unwrap();
    assert_eq!(unchecked.id().await.unwrap().id.to_string(), id);
    let mut peers = unchecked.peers().await.unwrap();
    assert_eq!(peers.next().await.unwrap().unwrap().id.to_string(), id);
    let checked = client(&one.peer, CertificateCheck::Full).await.unwrap();
    let error = checked.id().await.unwrap_err();
    assert_eq!((error.code(), error.tls_problem()), (0, Some(TlsProblem::Untrusted)), "{error}");

    expect(&ctl(&one, true, &["--https", "id"]), 0, &[&id]);
    expect(&ctl(&one, false, &["--https", "--no-check-certificate", "id"]), 0, &[&id]);
    let refused = ctl(&one, false, &["--https", "id"]);
    expect(&refused, 1, &["Code: 0", "does not trust the issuer", "SSL_CERT_FILE", "--no-check-certificate"]);
    expect(&ctl(&one, true, &["id"]), 2, &["Code: 400", "this port speaks HTTPS", "cluster-ctl --https"]);
    let answer = exchange(&one, &get("/id", ""));
    assert!(answer.starts_with("HTTP/1.1 400 ") && answer.contains("\"code\":400"), "{answer}");

    // The peer serves its certificate even when it has expired, because some clients skip verification. The peer logs a
    // warning, and `cluster-ctl` explains how to fix the problem.
    write_certificate(&one, 2020);
    let started = Instant::now();
    let expired = loop {
        let error = checked.id().await.err().and_then(|error| error.tls_problem());
        if error == Some(TlsProblem::Expired) {
            break ctl(&one, true, &["--https", "id"]);
        }
        assert!(started.elapsed() < LIMIT, "{error:?}\n{}", one.peer.log_text());
        tokio::time::sleep(Duration::from_millis(50)).await;
    };
    expect(&expired, 1, &["Code: 0", "has expired: renew it on the host", "--no-check-certificate"]);
    let log = one.peer.log_with("REST API (HTTPS): ");
    assert!(log.contains("REST API (HTTPS): ") && log.contains("clients refuse it: renew it"), "{log}");
    one.peer.stop().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ctl_says_if_a_port_does_not_speak_https() {
    let one = make(&[]).started().unwrap();
    expect(&ctl(&one, false, &["--https", "id"]), 1, &["does not speak HTTPS", "leave out --https"]);
    let with_password = ctl(&one, false, &["--https", "--basic-auth", "ann:secret", "id"]);
    expect(&with_password, 1, &["does not speak HTTPS", "--force-http"]);
    // The password does not leave this machine.
    expect(&ctl(&one, false, &["--basic-auth", "ann:secret", "version"]), 0, &["1.1.6"]);
    expect(&ctl(&one, false, &["--basic-auth", "ann:secret", "--force-http", "version"]), 0, &["1.1.6"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_refuses_to_start_without_its_certificate_or_log_file() {
    let mut one = make(&FILES);
    let error = one.peer.start().unwrap_err().to_string();
    assert!(
        error.contains("api.restapi: ssl_cert_file: cannot read ") && error.contains("cert.pem"),
        "{error}"
    );
    one.peer.set_variable("CLUSTER_RESTAPI_SSLKEYFILE", "");
    let error = one.peer.start().unwrap_err().to_string();
    assert!(error.contains("a certificate without ssl_key_file"), "{error}");
    for (name, _) in FILES {
        one.peer.set_variable(name, "");
    }
    one.peer.set_variable("CLUSTER_RESTAPI_HTTPLOGFILE", "nowhere/rest.log");
    let error = one.peer.start().unwrap_err().to_string();
    assert!(error.contains("api.restapi.http_log_file: cannot open "), "{error}");
    assert!(error.contains("nowhere/rest.log") && error.contains("No such file"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_replaces_the_password_and_neither_is_logged() {
    let users = ("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "ann:correct-horse");
    let one = make(&[users, ("CLUSTER_RESTAPI_HTTPLOGFILE", "rest.log")]).started().unwrap();
    let basic = format!("Authorization: Basic {}\r\n", data_encoding::BASE64.encode(b"ann:correct-horse"));
    let post = |header: &str| {
        let head = "POST /token HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nConnection: close\r\n";
        exchange(&one, format!("{head}{header}\r\n").as_bytes())
    };
    let answer = post(&basic);
    assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    let body: serde_json::Value = serde_json::from_str(answer.split("\r\n\r\n").nth(1).unwrap()).unwrap();
    let token = body["token"].as_str().unwrap();
    let bearer = format!("Authorization: Bearer {token}\r\n");
    assert!(exchange(&one, &get("/version", &bearer)).starts_with("HTTP/1.1 200 "));
    assert!(post(&bearer).contains(token));
    for wrong in [format!("Authorization: Bearer {token}x\r\n"), String::new()] {
        let answer = post(&wrong);
        assert!(answer.starts_with("HTTP/1.1 401 ") && answer.contains("unauthorized"), "{answer}");
    }
    let log = fs::read_to_string(one.peer.base().join("rest.log")).unwrap_or_default() + &one.peer.log_text();
    assert!(!log.contains("correct-horse") && !log.contains(token), "{log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_access_log_is_written_to_its_file_also_after_a_rename() {
    let mut one = make(&[("CLUSTER_RESTAPI_HTTPLOGFILE", "rest.log")]).started().unwrap();
    let file = one.peer.base().join("rest.log");
    let moved = one.peer.base().join("rest.log.1");
    let until = |file: &PathBuf, line: &str| {
        let started = Instant::now();
        while !fs::read_to_string(file).unwrap_or_default().contains(line) {
            assert!(started.elapsed() < LIMIT, "no {line:?}");
            std::thread::sleep(Duration::from_millis(5));
        }
    };
    exchange(&one, &get("/version?n=1", ""));
    until(&file, "\"GET /version?n=1 HTTP/1.1\" 200 ");
    fs::rename(&file, &moved).unwrap();
    exchange(&one, &get("/version?n=2", ""));
    until(&file, "\"GET /version?n=2 HTTP/1.1\" 200 ");
    assert!(!fs::read_to_string(&moved).unwrap().contains("n=2"));
    exchange(&one, &get("/version?n=3", ""));
    one.peer.stop().unwrap();
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains("n=3") && text.starts_with("127.0.0.1 - - ["), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limits_and_time_outs_are_those_of_the_configuration() {
    let one = make(&[
        ("CLUSTER_RESTAPI_READTIMEOUT", "1s"),
        ("CLUSTER_RESTAPI_READHEADERTIMEOUT", "0s"),
        ("CLUSTER_RESTAPI_IDLETIMEOUT", "700ms"),
        ("CLUSTER_RESTAPI_MAXHEADERBYTES", "20000"),
    ])
    .started()
    .unwrap();
    // Without `read_header_timeout`, the timeout for the whole request also applies to the headers.
    for start in ["", "GET /vers", "GET /version HTTP/1.1\r\nHost: x\r\n"] {
        assert_eq!(exchange(&one, start.as_bytes()), "", "{start:?}");
    }
    let body = exchange(&one, b"POST /peers HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{");
    assert!(body.starts_with("HTTP/1.1 408 ") && body.contains("did not arrive in time"), "{body}");
    let idle = exchange(&one, b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n");
    assert!(idle.starts_with("HTTP/1.1 200 "), "{idle}");
    let large = |size: usize| exchange(&one, &get("/version", &format!("X: {}\r\n", "x".repeat(size))));
    assert!(large(19_000).starts_with("HTTP/1.1 200 "));
    assert!(large(40_000).starts_with("HTTP/1.1 431 "));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ipv6"]
async fn one_port_accepts_ipv4_and_ipv6() {
    let mut one = make(&[]);
    let rest: u16 = one.peer.socket().unwrap().rsplit(':').next().unwrap().parse().unwrap();
    let [swarm] = free_ports().unwrap();
    let both = |port: u16| format!("/ip6/::/tcp/{port},/ip4/127.0.0.1/tcp/{port}");
    one.peer.set_variable("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", &both(rest));
    one.peer.set_variable("CLUSTER_LISTENMULTIADDRESS", &both(swarm));
    one.peer.set_arguments(&["--allow-open-api"]);
    one.peer.start().unwrap();
    for port in [rest, swarm] {
        for host in ["127.0.0.1", "::1"] {
            TcpStream::connect((host, port)).unwrap_or_else(|error| panic!("{host} {port}: {error}"));
        }
    }
}
