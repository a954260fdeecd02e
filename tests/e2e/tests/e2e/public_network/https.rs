//! Certificates from Pebble, and what is served with them (reference/https.md).

use super::{
    add, fetch,
    pebble::{Pebble, peer_at},
};
use cluster_e2e::closed_network::{
    ClosedNetwork, TCP, doctor, gauge, metric, problem, public_addresses, public_id, until,
};
use cluster_testkit::peer::TestPeer;
use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    sync::Arc,
};
use tokio_rustls::rustls::{
    ClientConfig, ClientConnection, RootCertStore, StreamOwned,
    pki_types::{CertificateDer, pem::PemObject},
};

const DOMAINS: &str = "CLUSTER_HTTPS_DOMAINS";
const NAME: &str = "ipfs.example.org";

/// A connection of HTTP/1.1 that stays open.
struct Held(StreamOwned<ClientConnection, TcpStream>);

impl Held {
    fn open(pebble: &Pebble, ip: &str) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(
            CertificateDer::pem_file_iter(pebble.path("trusted.pem")).unwrap().flatten(),
        );
        let tls = ClientConfig::builder_with_provider(cluster_runtime::tls_cryptography())
            .with_safe_default_protocol_versions();
        let tls = Arc::new(tls.unwrap().with_root_certificates(roots).with_no_client_auth());
        let session = ClientConnection::new(tls, NAME.try_into().unwrap()).unwrap();
        Self(StreamOwned::new(session, TcpStream::connect((ip, 443)).unwrap()))
    }

    /// Makes a request, and returns the server's certificate.
    fn certificate(&mut self) -> Vec<u8> {
        write!(self.0, "HEAD /ipfs/bafkqaaa HTTP/1.1\r\nHost: {NAME}\r\n\r\n").unwrap();
        let head: Vec<_> = BufReader::new(&mut self.0)
            .lines()
            .map(Result::unwrap)
            .take_while(|line| !line.is_empty())
            .collect();
        assert_eq!(head[0], "HTTP/1.1 200 OK");
        self.0.conn.peer_certificates().unwrap()[0].to_vec()
    }
}

fn secure_addresses(peer: &TestPeer) -> Vec<String> {
    let all = public_addresses(peer).into_iter().filter(|address| address.contains("/tls/"));
    all.map(|address| address.split("/p2p/").next().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn a_certificate_is_renewed_without_dropping_a_connection_also_after_an_outage() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let mut pebble = Pebble::start(&network, 40);
    let ip = network.new_ip();
    // Without a DHT, it must ask whoever is connected.
    let reader = network.kubo_with("client", |config| {
        config["Internal"]["Bitswap"]["BroadcastControl"]["Enable"] = false.into()
    });
    pebble.point(NAME, &ip);
    let peer = peer_at(&network, None, &ip, &[(DOMAINS, NAME)]);
    until("both addresses are announced", || secure_addresses(&peer).len() == 2);
    reader
        .ipfs(&["swarm", "connect", &format!("/dns/{NAME}/tcp/443/tls/ws/p2p/{}", public_id(&peer))])
        .unwrap();
    let mut held = Held::open(&pebble, &ip);
    let first = held.certificate();

    pebble.stop();
    until("the renewal is overdue", || {
        held.certificate() == first && metric(&peer, "certificates_overdue") == 1
    });
    until("it has failed", || {
        held.certificate() == first && peer.peer.log_text().contains("cannot get a certificate")
    });
    let stored = peer.peer.base().join("certificates/localhost_14000_dir");
    until("the failure is noted", || stored.join(format!("{NAME}.failure")).exists());
    let cause = problem(&doctor(&peer), "certificate").unwrap();
    assert!(cause.contains(NAME) && cause.contains("cannot talk with the authority"), "{cause}");

    pebble.run();
    until("it is renewed", || held.certificate() == first && metric(&peer, "certificates_overdue") == 0);
    assert_ne!(Held::open(&pebble, &ip).certificate(), first);
    assert!(reader.ipfs(&["swarm", "peers"]).unwrap().contains("/tcp/443/"));
    fetch(&reader, &add(&peer, 1).0);
    assert!(gauge(&peer, "blocks_sent") > 0);
    assert!(!peer.peer.log_text().contains("PRIVATE KEY"));
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn names_addresses_and_wildcards_are_served_and_nothing_else_is_ordered() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let pebble = Pebble::start(&network, 3600);
    let ip = network.new_ip();
    pebble.point(NAME, &ip);
    pebble.point("elsewhere.example.org", &network.new_ip());
    let domains = format!("{NAME},{ip},*.ipfs.{NAME},elsewhere.example.org");
    let command = pebble.dns_command();
    let variables = [
        (DOMAINS, &*domains),
        ("CLUSTER_HTTPS_DNSCOMMAND", &command),
        ("CLUSTER_GATEWAY_SUBDOMAINHOSTS", NAME),
    ];
    let mut peer = peer_at(&network, None, &ip, &variables);
    let path = peer.path("file");
    fs::write(&path, "content").unwrap();
    let cid = peer.add(&path, &["--cid-version=1"]).unwrap();
    let subdomain = format!("{cid}.ipfs.{NAME}");
    for name in [&subdomain, "unlisted.example.org"] {
        pebble.point(name, &ip);
    }
    pebble.until_served(&peer, NAME);
    pebble.until_served(&peer, &format!("[{ip}]"));
    pebble.until_served(&peer, &subdomain);
    let curl = |arguments: &[&str]| pebble.curl(arguments).map(|bytes| String::from_utf8(bytes).unwrap());
    let followed = curl(&["-Lw", " %{http_version} %{url_effective}", &format!("http://{NAME}/ipfs/{cid}")]);
    assert_eq!(followed.unwrap(), format!("content 2 https://{subdomain}/"));
    assert_eq!(curl(&[&format!("https://{NAME}/ipfs/{cid}?format=raw")]).unwrap(), "content");
    assert!(curl(&["-XPUT", &format!("https://{NAME}/routing/v1/ipns/x")]).unwrap_err().contains("405"));
    assert!(curl(&["https://unlisted.example.org/"]).unwrap_err().contains("subject name"));
    let calls = format!("present _acme-challenge.ipfs.{NAME}.\ncleanup _acme-challenge.ipfs.{NAME}.\n");
    assert_eq!(fs::read_to_string(pebble.path("calls")).unwrap(), calls);

    until("the doctor names the order that fails", || {
        problem(&doctor(&peer), "certificate")
            .is_some_and(|cause| cause.contains("elsewhere") && cause.contains("the authority says"))
    });

    // Kubo prefers HTTPS if a provider has it.
    let reader = network.stranger();
    let (file, _) = add(&peer, 1);
    until("a server names the peer as provider", || network.providers(&file).contains(&public_id(&peer)));
    fetch(&reader, &file);

    peer.peer.stop().unwrap();
    peer.peer.set_variable("CLUSTER_HTTPS_APIS", "pinsvcapi,ipfsproxy");
    peer.peer.start().unwrap();
    for (api, path) in [("PINSVCAPI_HTTP", "pins"), ("IPFSPROXY_", "api/v0/version")] {
        let port =
            cluster_testkit::peer::port_in(&peer.peer, &format!("CLUSTER_{api}LISTENMULTIADDRESS")).unwrap();
        let method = if path == "pins" { "-XGET" } else { "-XPOST" };
        curl(&[
            method,
            "--resolve",
            &format!("{NAME}:{port}:127.0.0.1"),
            &format!("https://{NAME}:{port}/{path}"),
        ])
        .unwrap();
    }
    assert_eq!(pebble.issued(), 3);
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn peers_behind_one_name_share_the_certificate_and_the_challenge() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else {
        return;
    };
    let mut pebble = Pebble::start(&network, 3600);
    let ips = [(); 3].map(|()| network.new_ip());
    // The name leads only to the first, which cannot reach the authority.
    pebble.point(NAME, &ips[0]);
    pebble.point("second.example.org", &ips[1]);
    // No proxy is used for `localhost`.
    pebble.point("acme.example.org", "127.0.0.1");
    let directory = ("CLUSTER_HTTPS_ACMEDIRECTORY", "https://acme.example.org:14000/dir");
    let nowhere = ("HTTPS_PROXY", "http://127.0.0.1:1");
    let first =
        peer_at(&network, None, &ips[0], &[(DOMAINS, NAME), directory, nowhere, ("NO_PROXY", "127.0.0.1")]);
    let mut second = peer_at(
        &network,
        Some(&first),
        &ips[1],
        &[(DOMAINS, &format!("{NAME},second.example.org")), directory],
    );
    pebble.until_served(&first, NAME);
    pebble.until_served(&second, "second.example.org");
    assert_eq!(Held::open(&pebble, &ips[0]).certificate(), Held::open(&pebble, &ips[1]).certificate());
    assert_eq!(pebble.issued(), 2);
    let http = format!("/dns/{NAME}/tcp/443/tls/http");
    until("only names of one peer lead to a WebSocket", || {
        secure_addresses(&first) == [&*http]
            && secure_addresses(&second) == ["/dns/second.example.org/tcp/443/tls/ws", &http]
    });

    // A follower gets no key. It orders for itself, and nobody answers its challenge.
    let both = format!("{NAME},third.example.org");
    let follower = peer_at(
        &network,
        Some(&first),
        &ips[2],
        &[(DOMAINS, &both), directory, ("CLUSTER_FOLLOWERMODE", "true")],
    );
    until("it orders nothing", || {
        follower.peer.log_text().contains(&format!("names={NAME} error=the name leads to another web server"))
    });
    assert!(
        !follower.peer.base().join(format!("certificates/acme.example.org_14000_dir/{NAME}.pem")).exists()
    );
    // But it answers theirs.
    pebble.point("third.example.org", &ips[2]);
    pebble.stop();
    second.peer.stop().unwrap();
    second.peer.set_variable(DOMAINS, "third.example.org");
    second.peer.start().unwrap();
    second
        .until("it hears the follower", || {
            Ok(second.ctl(&["health", "metrics", "ping"])?.contains(follower.peer.id()))
        })
        .unwrap();
    pebble.run();
    second.until("it has the certificate", || Ok(metric(&second, "certificates_overdue") == 0)).unwrap();
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn a_certificate_from_files_serves_a_peer_that_dials_it_and_strangers_stay_bounded() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let pebble = Pebble::start(&network, 3600);
    let ip = network.new_ip();
    pebble.point(NAME, &ip);
    let own = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap();
    let [cert, key] = ["cert", "key"].map(|name| pebble.path(name).display().to_string());
    fs::write(&cert, own.cert.pem()).and_then(|()| fs::write(&key, own.signing_key.serialize_pem())).unwrap();
    fs::write(pebble.path("trusted.pem"), own.cert.pem()).unwrap();
    let peer = peer_at(
        &network,
        None,
        &ip,
        &[
            (DOMAINS, NAME),
            ("CLUSTER_HTTPS_SSLCERTFILE", &cert),
            ("CLUSTER_HTTPS_SSLKEYFILE", &key),
            ("CLUSTER_GATEWAY_MAXCONNECTIONS", "1024"),
        ],
    );
    let other = network.peer(None, &[]);
    let (file, _) = add(&peer, 1);
    other
        .rest("POST", &format!("/pins/{file}?origins=/dns/{NAME}/tcp/443/wss/p2p/{}", public_id(&peer)))
        .unwrap();
    other.until_pinned(&file).unwrap();
    assert_eq!((pebble.issued(), metric(&peer, "certificates_overdue")), (0, 0));

    // One machine gets a sixteenth of the connections, however many it opens. Another one is served meanwhile.
    for port in [443, 80] {
        let mut crowd: Vec<_> = (0..300).map(|_| TcpStream::connect((&*ip, port)).unwrap()).collect();
        crowd.iter().for_each(|one| one.set_nonblocking(true).unwrap());
        until("the crowd is cut", || {
            crowd.retain_mut(|one| {
                one.read(&mut [0]).is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)
            });
            crowd.len() <= 64
        });
        assert_eq!(crowd.len(), 64);
        pebble
            .curl(&["-L", "--interface", &network.new_ip(), &format!("http://{NAME}/ipfs/{file}")])
            .unwrap();
    }
}
