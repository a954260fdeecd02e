//! Which of the addresses that others name a peer dials.

use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, address_of},
    hostile::Identity,
};
use cluster_e2e::{
    closed_network::{gauge, until},
    mock_dht::MockDht,
};
use cluster_testkit::name_server::{NameServer, Record};
use cluster_testkit::{
    file_server::FileServer,
    http::Connection,
    kubo::{Kubo, KuboBinary},
};
use serde_json::json;
use std::{fs, net::TcpListener, sync::Arc};
use tokio_rustls::rustls::{ServerConnection, StreamOwned};

#[test]
#[ignore = "needs namespaces"]
fn routers_http_providers_and_origins_are_used_but_no_private_address_of_a_stranger() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    // It listens on loopback only, and is in no DHT.
    let kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let gateway = kubo.gateway().unwrap().rsplit(':').next().unwrap().parse().unwrap();

    let ip = network.new_ip();
    let (tls, certificate) = crate::content::other_gateways::tls_for(&ip);
    let front = TcpListener::bind((&*ip, 443)).unwrap();
    std::thread::spawn(move || {
        let tls = Arc::new(tls);
        let answer =
            |path: &str| ("200 OK", Connection::open(gateway).unwrap().request("GET", path).unwrap().body);
        for stream in front.incoming().flatten() {
            _ = crate::content::other_gateways::serve(
                StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), stream),
                &answer,
            );
        }
    });
    let trusted = tempfile::NamedTempFile::new().unwrap();
    fs::write(&trusted, certificate).unwrap();

    let trap = TcpListener::bind("127.0.0.1:2222").unwrap();
    let relay = Identity::random().id();
    let provider =
        |address: &str| json!({"Schema": "peer", "ID": Identity::random().id(), "Addrs": [address]});
    let named = [
        "/ip4/127.0.0.1/tcp/2222",
        "/dns4/localhost/tcp/2222",
        "/dns4/localhost/tcp/2222/https",
        "/ip4/127.0.0.1/tcp/2222/tls/http",
        &format!("/dns4/localhost/tcp/2222/p2p/{relay}/p2p-circuit"),
        &format!("/ip6/{ip}/tcp/443/tls/http"),
    ];
    let router = FileServer::start(&json!({"Providers": named.map(provider)}).to_string()).unwrap();
    let url = router.url("");
    let trusted = trusted.path().to_str().unwrap();
    let peer = network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICROUTERS", &url), ("SSL_CERT_FILE", trusted)]);

    let over_https = kubo.add_random(2 << 20).unwrap();
    peer.ctl(&["pin", "add", "--no-status", &over_https]).unwrap();
    peer.until_pinned(&over_https).unwrap();
    trap.set_nonblocking(true).unwrap();
    assert!(trap.accept().is_err());

    let alone = network.peer(None, &[]);
    let from_origin = kubo.add_random(2 << 20).unwrap();
    assert_eq!(
        alone.rest("POST", &format!("/pins/{from_origin}?origins={}", address_of(&kubo))).unwrap().status,
        200
    );
    alone.until_pinned(&from_origin).unwrap();
}

#[test]
#[ignore = "needs namespaces"]
fn a_bootstrap_peer_is_reached_beside_silent_names_and_unreachable_ipv6_addresses() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let dht = MockDht::start(1, 0).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    network.own.resolve_by(NameServer::RESOLV_CONF).unwrap();
    let names = runtime.block_on(NameServer::start()).unwrap();
    let link = |to: &str| Record::Txt(format!("dnsaddr={to}"));
    names.set(
        "_dnsaddr.all.example",
        ["/dnsaddr/a.example", "/dnsaddr/b.example", "/dnsaddr/c.example"].map(link),
    );
    names.set("_dnsaddr.a.example", [Record::Silence]);
    names.set(
        "_dnsaddr.b.example",
        [link(&dht.bootstrap()[0].replace("/ip4/80.0.0.1", "/dns/server.example"))],
    );
    names.set("_dnsaddr.c.example", [Record::Silence]);
    let unreachable = (1..=5).map(|last| Record::Aaaa([0x3fff, 0xfff, 0, 0, 0, 0, 0, last].into()));
    names.set("server.example", unreachable.chain([Record::A([80, 0, 0, 1].into())]));

    let peer = network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICBOOTSTRAP", "/dnsaddr/all.example")]);
    let port = cluster_testkit::peer::port_in(&peer.peer, "CLUSTER_METRICS_PROMETHEUSENDPOINT").unwrap();
    until("it serves metrics", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    until("the peer has joined", || gauge(&peer, "dht_servers") == 1);
}
