//! Tests of HTTPS: HTTP/1.1 and HTTP/2, renewed and corrupt certificates, and clients that send plain HTTP.

use crate::{
    logs,
    raw_client::{DEADLINE, connect, exchange, parse, read_all},
    test_server::{TestServer, config, hold_clock},
};
use cluster_api_server::{ConnectionLimits, ServerConfig, TlsFiles};
use cluster_core::{Pin, ports::cluster_api::ApiError};
use cluster_testkit::fake_api::{CID, FakeApi};
use futures_util::stream;
use rcgen::{CertificateParams, KeyPair};
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::oneshot,
    time::timeout,
};
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{
        ClientConfig, RootCertStore,
        pki_types::{CertificateDer, ServerName},
    },
};

const SHORT: Duration = Duration::from_millis(200);

/// A folder with a certificate and its key.
struct Pair {
    folder: tempfile::TempDir,
}

impl Pair {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a fresh certificate and key.
    fn write(&self) -> CertificateDer<'static> {
        let key = KeyPair::generate().unwrap();
        let own = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().self_signed(&key).unwrap();
        self.write_certificate(&own.pem());
        fs::write(self.path("key.pem"), key.serialize_pem()).unwrap();
        own.der().clone()
    }

    fn write_certificate(&self, text: &str) {
        fs::write(self.path("cert.pem"), text).unwrap();
        // The kernel's own timestamps are too coarse to tell two quick writes apart.
        fs::File::open(self.path("cert.pem")).unwrap().set_modified(SystemTime::now()).unwrap();
    }

    fn config(&self) -> ServerConfig {
        let files = TlsFiles { cert: self.path("cert.pem"), key: self.path("key.pem") };
        ServerConfig { tls: Some(files), ..config() }
    }
}

/// Opens a TLS connection that trusts only this certificate.
async fn secure(
    address: SocketAddr,
    certificate: &CertificateDer<'static>,
    protocols: &[&str],
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    let mut tls = ClientConfig::builder_with_provider(cluster_runtime::tls_cryptography())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    tls.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
    let name = ServerName::from(address.ip());
    TlsConnector::from(Arc::new(tls)).connect(name, connect(address).await).await
}

async fn send(mut stream: TlsStream<TcpStream>, line: &str) -> crate::raw_client::Answer {
    let request = format!("{line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut bytes = Vec::new();
    timeout(DEADLINE, stream.read_to_end(&mut bytes)).await.expect("the server closes in time").unwrap();
    parse(&String::from_utf8(bytes).unwrap())
}

/// Skips the seconds in which the server reloads its files, and returns whether it then presents `certificate`.
async fn serves_after_reload(address: SocketAddr, certificate: &CertificateDer<'static>) -> bool {
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(5)).await;
    tokio::time::resume();
    secure(address, certificate, &[]).await.is_ok()
}

#[tokio::test]
async fn both_versions_of_http_by_alpn_and_the_first_without_it() {
    let pair = Pair::new();
    let certificate = pair.write();
    let server = TestServer::with(pair.config(), ConnectionLimits::default()).await;
    for (offered, chosen) in [
        (&["h2", "http/1.1"][..], Some(&b"h2"[..])),
        (&["http/1.1"][..], Some(&b"http/1.1"[..])),
        (&[][..], None),
    ] {
        let mut stream = secure(server.address, &certificate, offered).await.unwrap();
        assert_eq!(stream.get_ref().1.alpn_protocol(), chosen, "{offered:?}");
        if chosen == Some(b"h2") {
            stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.unwrap();
            stream.write_all(b"\0\0\x03\x01\x05\0\0\0\x01\x82\x86\x84").await.unwrap();
            let text = "{\"code\":404,\"message\":\"not found\"}\n";
            let mut bytes = Vec::new();
            let mut buffer = [0; 1024];
            while !bytes.windows(text.len()).any(|w| w == text.as_bytes()) {
                let got = timeout(DEADLINE, stream.read(&mut buffer)).await.unwrap().unwrap();
                assert_ne!(got, 0, "{bytes:?}");
                bytes.extend_from_slice(&buffer[..got]);
            }
            continue;
        }
        let pins = || Ok::<_, ApiError>(vec![Pin::new(CID.parse().unwrap()); 500]);
        server.api.stream_pins(stream::iter([pins(), pins()]));
        let answer = send(stream, "GET /allocations").await;
        assert_eq!((answer.status, answer.body.lines().count()), (200, 1000));
        // The client did not request trailers, but gets them.
        assert_eq!(answer.trailer("x-stream-error"), [""]);
    }
}

#[tokio::test]
async fn a_renewed_certificate_is_served_and_a_damaged_one_is_not() {
    let pair = Pair::new();
    let first = pair.write();
    let server = TestServer::with(pair.config(), ConnectionLimits::default()).await;
    assert!(serves_after_reload(server.address, &first).await);
    let second = pair.write();
    assert!(serves_after_reload(server.address, &second).await);
    assert!(secure(server.address, &first, &[]).await.is_err(), "the old one is gone");
    for damage in ["no certificate", "-----BEGIN CERTIFICATE-----\nMII!\n-----END CERTIFICATE-----\n"] {
        pair.write_certificate(damage);
        assert!(serves_after_reload(server.address, &second).await, "{damage}");
        assert!(
            logs::take().contains("cannot use the new certificate, keeping the previous one"),
            "{damage}"
        );
    }
    let third = pair.write();
    assert!(serves_after_reload(server.address, &third).await);
}

#[tokio::test(start_paused = true)]
async fn plain_http_is_referred_to_https_and_other_bytes_are_not_answered() {
    let _clock = hold_clock();
    let pair = Pair::new();
    let certificate = pair.write();
    let server = TestServer::with(pair.config(), ConnectionLimits::default()).await;
    let line = "POST /pins/ipfs/x HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n";
    for request in ["GET /id HTTP/1.0\r\n\r\n".to_owned(), line.to_owned() + &"x".repeat(50_000)] {
        let mut stream = connect(server.address).await;
        stream.write_all(request.as_bytes()).await.unwrap();
        let answer = parse(&String::from_utf8(read_all(&mut stream).await).unwrap());
        answer.is_error(
            400,
            "this port speaks HTTPS, but the request was plain HTTP: use https (cluster-ctl --https)",
        );
    }
    let mut stream = connect(server.address).await;
    stream.write_all(b"\0\x01\x02\x03").await.unwrap();
    let mut answer = Vec::new();
    // Ignore errors: the server may reset the connection.
    let _ = timeout(DEADLINE, stream.read_to_end(&mut answer)).await.expect("the server closes in time");
    assert!(answer.is_empty());
    assert!(server.api.calls().is_empty());
    let stream = secure(server.address, &certificate, &[]).await.unwrap();
    assert_eq!(send(stream, "GET /version").await.status, 200);
}

#[tokio::test]
async fn the_limits_of_connections_hold_over_tls_too() {
    let pair = Pair::new();
    let certificate = pair.write();
    // Each server has one short limit, so that no other can fire first.
    let config = ServerConfig { read_header_timeout: Some(SHORT), ..pair.config() };
    let server = TestServer::with(config, ConnectionLimits::default()).await;
    for start in [&b""[..], b"\x16\x03\x01\x02\0\x01"] {
        assert_eq!(exchange(server.address, start).await, "", "a handshake that does not end");
    }

    let limits = ConnectionLimits { idle_timeout: Some(SHORT), ..ConnectionLimits::default() };
    let server = TestServer::with(pair.config(), limits).await;
    let mut stream = secure(server.address, &certificate, &[]).await.unwrap();
    stream.write_all(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    let mut rest = Vec::new();
    // Ignore errors: the server closes the connection without TLS's `close_notify`.
    let _ = timeout(DEADLINE, stream.read_to_end(&mut rest)).await.expect("closed when idle for too long");
    assert!(rest.ends_with(b"}\n"));

    let limits = ConnectionLimits { write_timeout: Some(SHORT), ..ConnectionLimits::default() };
    let server = TestServer::with(pair.config(), limits).await;
    let (given_up, noticed) = oneshot::channel::<()>();
    let endless = stream::unfold(given_up, |held| async move {
        Some((Ok::<_, ApiError>(vec![Pin::new(CID.parse().unwrap()); 1000]), held))
    });
    server.api.stream_pins(endless);
    let mut stream = secure(server.address, &certificate, &[]).await.unwrap();
    stream.write_all(b"GET /allocations HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    assert!(timeout(DEADLINE, noticed).await.expect("given up in time").is_err());
}

#[tokio::test]
async fn files_that_cannot_be_used_are_named_with_what_is_wrong() {
    let pair = Pair::new();
    let other = Pair::new();
    other.write();
    let secret = fs::read_to_string(other.path("key.pem")).unwrap();
    let first_line = secret.lines().nth(1).unwrap();
    let bind = |pair: &Pair| cluster_rest::bind(pair.config(), Arc::new(FakeApi::default()).ports());
    let write = |name: &str, text: &str| fs::write(pair.path(name), text).unwrap();
    let certificate = fs::read_to_string(other.path("cert.pem")).unwrap();
    let encrypted = secret.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    let cut = &secret[..secret.len() / 2];
    for (cert, key, words) in [
        (None, secret.as_str(), &["ssl_cert_file: cannot read", "cert.pem", "No such file"][..]),
        (Some("x"), &secret, &["ssl_cert_file", "holds no certificate in PEM"]),
        (Some(&*certificate), "x", &["ssl_key_file", "key.pem", "no private key in PEM"]),
        (Some(&*certificate), &encrypted, &["ssl_key_file", "decrypt it first"]),
        (Some(&*certificate), cut, &["ssl_key_file", "is not a valid PEM file", "an END line is missing"]),
        (
            Some("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
            &secret,
            &["ssl_cert_file", "cannot be used"],
        ),
    ] {
        match cert {
            Some(text) => write("cert.pem", text),
            None => drop(fs::remove_file(pair.path("cert.pem"))),
        }
        write("key.pem", key);
        let error = bind(&pair).await.unwrap_err().to_string();
        assert!(error.starts_with("cannot set up TLS for api.restapi: ssl_"), "{error}");
        assert!(words.iter().all(|word| error.contains(word)), "{words:?}: {error}");
        assert!(!error.contains(first_line), "the key is shown: {error}");
    }
    pair.write();
    write("key.pem", &secret);
    let error = bind(&pair).await.unwrap_err().to_string();
    let named = |path: &Path| error.contains(&path.display().to_string());
    assert!(error.contains("does not belong to the first certificate"), "{error}");
    assert!(named(&pair.path("cert.pem")) && named(&pair.path("key.pem")), "{error}");
}
