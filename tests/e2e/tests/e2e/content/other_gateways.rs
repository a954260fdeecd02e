//! Tests how a node fetches from gateways outside the cluster: a real Kubo, behind fronts that misbehave.

use cluster_testkit::{
    content::random_bytes,
    file_server::FileServer,
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, TestPeer},
};
use parking_lot::Mutex;
use std::{
    fs,
    io::{self, BufRead, BufReader, Read, Write},
    net::TcpListener,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivateKeyDer};

/// A Kubo whose gateway serves only what it has.
struct Origin {
    kubo: Kubo,
    port: u16,
    folder: tempfile::TempDir,
}

/// What a front answers: the status line's end with further headers, and the body.
type Answer = (&'static str, Vec<u8>);

/// The paths that a front was asked for.
type Asked = Arc<Mutex<Vec<String>>>;

impl Origin {
    fn start() -> Self {
        let mut kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
        kubo.ipfs(&["config", "--json", "Gateway.NoFetch", "true"]).unwrap();
        kubo.restart().unwrap();
        let port = kubo.gateway().unwrap().rsplit(':').next().unwrap().parse().unwrap();
        Self { kubo, port, folder: tempfile::tempdir().unwrap() }
    }

    /// Runs a command of `ipfs` on a file with these `bytes`.
    fn put(&self, command: &str, bytes: impl AsRef<[u8]>) -> String {
        let file = self.folder.path().join("input");
        fs::write(&file, bytes).unwrap();
        self.kubo.ipfs(&[command.split(' ').collect(), vec![file.to_str().unwrap()]].concat()).unwrap()
    }

    /// Adds a file of so many blocks, in two levels if there are more than 174.
    fn file(&self, seed: u64, blocks: usize) -> String {
        self.put("add -Q --chunker=size-100", random_bytes(seed << 32, blocks * 100))
    }

    /// Starts a front. `change` gets each path with Kubo's body, and makes the answer.
    fn front(
        &self,
        tls: Option<ServerConfig>,
        change: impl Fn(&str, Vec<u8>) -> Answer + Send + 'static,
    ) -> (u16, Asked) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let asked = Asked::default();
        let front = (listener.local_addr().unwrap().port(), asked.clone());
        let kubo = self.port;
        let tls = tls.map(Arc::new);
        let answer = move |path: &str| {
            asked.lock().push(path.to_owned());
            change(path, Connection::open(kubo).unwrap().request("GET", path).unwrap().body)
        };
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                _ = match &tls {
                    Some(tls) => {
                        serve(StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), stream), &answer)
                    }
                    None => serve(stream, &answer),
                };
            }
        });
        front
    }

    /// Pins `cid` on `node`, and checks that it has the same blocks as Kubo.
    fn assert_fetched(&self, node: &TestPeer, cid: &str) {
        node.ctl(&["pin", "add", "--no-status", cid]).unwrap();
        node.until_pinned(cid).unwrap();
        let theirs = Connection::open(self.port).unwrap().request("GET", &format!("/ipfs/{cid}?format=car"));
        assert!(node.own_blocks(cid).unwrap() == theirs.unwrap().body, "{cid}");
    }
}

/// Returns the settings of a server with a certificate that it has signed itself, and that certificate.
pub(crate) fn tls_for(host: &str) -> (ServerConfig, String) {
    let own = rcgen::generate_simple_self_signed([host.to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
    let tls = ServerConfig::builder_with_provider(cluster_runtime::tls_cryptography())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![own.cert.der().clone()], key);
    (tls.unwrap(), own.cert.pem())
}

pub(crate) fn serve(mut stream: impl Read + Write, answer: &impl Fn(&str) -> Answer) -> io::Result<()> {
    let head: Vec<_> = BufReader::new(&mut stream)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    // Like many real servers.
    head.iter()
        .find(|line| line.starts_with("user-agent: cluster-service/"))
        .ok_or(io::ErrorKind::PermissionDenied)?;
    let (status, body) =
        answer(head.first().and_then(|line| line.split(' ').nth(1)).ok_or(io::ErrorKind::UnexpectedEof)?);
    write!(stream, "HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len())?;
    stream.write_all(&body)?;
    stream.flush()
}

fn node_with(gateways: &str) -> TestPeer {
    TestPeer::start(Holder::Node, &[("CLUSTER_EMBEDDED_GATEWAYS", gateways)]).unwrap()
}

#[test]
fn a_dag_comes_as_one_car_file_over_https_and_a_dead_gateway_is_left() {
    let origin = Origin::start();
    let (tls, pem) = tls_for("127.0.0.1");
    let (port, asked) = origin.front(Some(tls), |_, body| ("200 OK", body));
    let certificate = origin.folder.path().join("ca.pem");
    fs::write(&certificate, pem).unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let broken = FileServer::start("").unwrap();
    broken.answer("504 Gateway Timeout", &[], "");
    let gateways =
        format!("{},http://{},https://127.0.0.1:{port}", broken.url(""), silent.local_addr().unwrap());
    let variables =
        [("CLUSTER_EMBEDDED_GATEWAYS", &*gateways), ("SSL_CERT_FILE", certificate.to_str().unwrap())];
    let node = TestPeer::start(Holder::Node, &variables).unwrap();

    let first = origin.file(1, 400);
    let second = origin.file(2, 20);
    origin.assert_fetched(&node, &first);
    assert_eq!(*asked.lock(), ["raw", "car"].map(|format| format!("/ipfs/{first}?format={format}")));
    // A direct pin gets one block. The rest still comes as a CAR file, although its root is stored by then.
    node.ctl(&["pin", "add", "--no-status", "--mode", "direct", &second]).unwrap();
    node.until_pinned(&second).unwrap();
    assert_eq!(asked.lock().len(), 3);
    origin.assert_fetched(&node, &second);
    silent.set_nonblocking(true).unwrap();
    assert_eq!(
        (asked.lock().len(), broken.request_count(), silent.incoming().map_while(Result::ok).count()),
        (5, 1, 1)
    );
}

#[test]
fn a_gateway_is_left_alone_for_the_time_that_it_names() {
    let origin = Origin::start();
    let refused = Arc::new(Mutex::new(Vec::new()));
    let times = refused.clone();
    // Refuses the first request for a block, and the first for a CAR file.
    let (port, asked) = origin.front(None, move |path, body| {
        let mut times = times.lock();
        times.push(Instant::now());
        match (times.len(), path.ends_with("car")) {
            (1, _) | (4, true) => ("429 Too Many Requests\r\nRetry-After: 2", Vec::new()),
            _ => ("200 OK", body),
        }
    });
    origin.assert_fetched(&node_with(&format!("http://127.0.0.1:{port}")), &origin.file(1, 20));
    let times = refused.lock();
    assert_eq!(times.len(), 5, "{asked:?}");
    assert!([0, 3].iter().all(|at| times[at + 1] - times[*at] >= Duration::from_secs(2)), "{times:?}");
}

#[test]
fn what_a_car_file_lacks_or_forges_comes_block_by_block_and_what_it_adds_is_not_stored() {
    let origin = Origin::start();
    let [forged, cut, refused, swapped, other] = [1, 2, 3, 4, 5].map(|seed| origin.file(seed, 20));
    let cars = [&forged, &cut, &refused, &swapped].map(|cid| format!("/ipfs/{cid}?format=car"));
    let other_car = Connection::open(origin.port)
        .unwrap()
        .request("GET", &format!("/ipfs/{other}?format=car"))
        .unwrap()
        .body;
    let (port, _) = origin.front(None, move |path, mut body| {
        let late = body.len().saturating_sub(400);
        match cars.iter().position(|car| car == path) {
            Some(0) => body[late] ^= 1,
            Some(1) => body.truncate(late),
            Some(2) => return ("406 Not Acceptable", Vec::new()),
            Some(_) => body.clone_from(&other_car),
            None => {}
        }
        ("200 OK", body)
    });
    let node = node_with(&format!("http://127.0.0.1:{port}"));
    [&forged, &cut, &refused, &swapped].into_iter().for_each(|cid| origin.assert_fetched(&node, cid));
    assert_eq!(node.get(&format!("/ipfs/{other}?format=raw"), &[]).unwrap().status, 404);
}

#[test]
fn what_kubo_stores_is_fetched_through_its_redirect_from_localhost() {
    let origin = Origin::start();
    let node = node_with(&format!("http://localhost:{}", origin.port));
    let long_hash = origin.put("block put --mhtype=blake3 --mhlen=128", "a long hash");
    let deep = format!(r#"{}{{"/":"{long_hash}"}}{}"#, "[".repeat(500), "]".repeat(500));
    let signed: cluster_client::Cid = origin.put("block put --cid-codec=dag-json", deep).parse().unwrap();
    let cid = signed.to_bytes();
    let signatures = b"\x6asignatures\x81\xa1\x69signature\x41x";
    let jose = [&b"\xa2\x67payload\x58"[..], &[cid.len() as u8], &cid, signatures].concat();
    let jose = origin.put("block put --cid-codec=dag-jose", jose);
    node.ctl(&["pin", "add", "--no-status", &jose]).unwrap();
    node.until_pinned(&jose).unwrap();
    assert_eq!(node.get(&format!("/ipfs/{long_hash}"), &[]).unwrap().body, b"a long hash");

    // From there to another node, to a Kubo, and out as a CAR file that is taken in again.
    for holder in [Holder::Node, Holder::Kubo] {
        let other = node.add_peer(holder, &[]).unwrap();
        other.until_pinned(&jose).unwrap();
        let only_own = [("Cache-Control", "only-if-cached")];
        assert_eq!(other.get(&format!("/ipfs/{long_hash}"), &only_own).unwrap().body, b"a long hash");
    }
    let car = node.path("car").display().to_string();
    let alone = TestPeer::start(Holder::Node, &[]).unwrap();
    node.ctl(&["get", "--car", "-o", &car, &jose]).unwrap();
    alone.ctl(&["add", "--format", "car", &car]).unwrap();
    alone.until_pinned(&jose).unwrap();
}
