//! Tests DNS changes and `/dnsaddr/` domains. Each test runs in its own network namespace.

use cluster_core::{
    Multiaddr,
    ports::{Network, swarm::ConnectError},
};
use cluster_net::SwarmConfig;
use cluster_testkit::{
    name_server::{NameServer, Record},
    own_network::OwnNetwork,
    swarm_host::{Host, LIMIT, config},
    waiting::eventually,
};
use libp2p::multiaddr::Protocol;
use std::{fs, net::Ipv4Addr};

const DOMAIN: &str = "/dnsaddr/cluster.example";
const RECORDS: &str = "_dnsaddr.cluster.example";

fn domain() -> Multiaddr {
    DOMAIN.parse().unwrap()
}

/// Builds dnsaddr TXT records that list `hosts`.
fn naming(hosts: &[&Host]) -> Vec<Record> {
    let record = |host: &&Host| format!("dnsaddr={}", host.address().with(Protocol::P2p(host.id())));
    hosts.iter().map(record).map(Record::Txt).collect()
}

#[tokio::test]
#[ignore = "needs namespaces"]
async fn a_name_is_looked_up_again_after_it_led_nowhere() {
    let Some(network) = OwnNetwork::enter().unwrap() else {
        return;
    };
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    let names = NameServer::start().await.unwrap();
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    let place: Multiaddr = format!("/dns4/b.example/tcp/{}", b.port()).parse().unwrap();
    names.set("b.example", [Record::A(Ipv4Addr::new(127, 0, 0, 9))]);
    a.swarm.connect(b.id(), vec![place.clone()]).await.unwrap_err();
    names.set("b.example", [Record::A(Ipv4Addr::LOCALHOST)]);
    a.swarm.connect(b.id(), vec![place]).await.unwrap();
}

#[tokio::test]
#[ignore = "needs namespaces"]
async fn name_servers_may_come_later_and_change() {
    let Some(network) = OwnNetwork::enter().unwrap() else {
        return;
    };
    let names = NameServer::start().await.unwrap();
    names.set("b.example", [Record::A(Ipv4Addr::LOCALHOST)]);
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    let c = Host::start(config()).await;
    let place = |host: &Host| vec![format!("/dns4/b.example/tcp/{}", host.port()).parse().unwrap()];
    a.swarm.connect(b.id(), place(&b)).await.unwrap_err();
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    a.swarm.connect(b.id(), place(&b)).await.unwrap();
    // No name server answers at this address.
    network.resolve_by("nameserver 127.0.0.12\noptions timeout:1 attempts:1\n").unwrap();
    a.swarm.connect(c.id(), place(&c)).await.unwrap_err();
}

#[tokio::test]
#[ignore = "needs namespaces"]
async fn a_configured_domain_leads_to_its_peers_also_when_they_move() {
    let Some(network) = OwnNetwork::enter().unwrap() else { return };
    let names = NameServer::start().await.unwrap();
    let moving = config();
    let resting = Host::start(config()).await;
    let first = Host::start(moving.clone()).await;
    let mut settings = config();
    settings.peer_addresses = vec![domain()];
    // In practice all peers share one configuration, so the domain's records also list this peer itself.
    let own = settings.keypair.public().to_peer_id();
    let itself = Record::Txt(format!("dnsaddr=/ip4/127.0.0.1/tcp/1/p2p/{own}"));
    names.set(RECORDS, naming(&[&first, &resting]).into_iter().chain([itself]));
    let host = Host::start(settings).await;
    // Configure the name server only after the peer has started.
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    host.identified(first.id()).await;
    host.identified(resting.id()).await;

    first.swarm.stop().await;
    host.disconnected(first.id()).await;
    let second = Host::start(moving).await;
    assert_ne!(first.port(), second.port());
    names.set(RECORDS, naming(&[&second, &resting]));
    // Redialling the lost peer's old address fails, which triggers a new lookup of the domain.
    second.identified(own).await;
}

#[tokio::test]
#[ignore = "needs namespaces"]
async fn a_domain_in_the_file_of_peers_is_queried_and_stays() {
    let Some(network) = OwnNetwork::enter().unwrap() else {
        return;
    };
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    let names = NameServer::start().await.unwrap();
    let b = Host::start(config()).await;
    names.set(RECORDS, naming(&[&b]));
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("peerstore");
    fs::write(&path, format!("{DOMAIN}\n")).unwrap();
    let a = Host::start(SwarmConfig { peerstore_file: Some(path.clone()), ..config() }).await;
    a.identified(b.id()).await;
    a.swarm.mark_ready();
    a.swarm.stop().await;
    let line = b.address().with(Protocol::P2p(b.id()));
    assert_eq!(fs::read_to_string(&path).unwrap(), format!("{DOMAIN}\n{line}\n"));
}

#[tokio::test]
#[ignore = "needs namespaces"]
async fn a_domain_names_several_peers_through_other_domains_and_by_any_transport() {
    let Some(network) = OwnNetwork::enter().unwrap() else { return };
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    let names = NameServer::start().await.unwrap();
    let mut sockets = config();
    sockets.listen = vec!["/ip4/127.0.0.1/tcp/0/ws".parse().unwrap()];
    let plain = Host::start(config()).await;
    let sockets = Host::start(sockets).await;
    // Two domains refer to each other. The lookup must still terminate.
    let there = Record::Txt(format!("dnsaddr=/dnsaddr/more.example/p2p/{}", sockets.id()));
    names.set(RECORDS, naming(&[&plain]).into_iter().chain([there, Record::Txt("v=spf1 -all".to_owned())]));
    let back = Record::Txt(format!("dnsaddr={DOMAIN}/p2p/{}", sockets.id()));
    names.set("_dnsaddr.more.example", naming(&[&plain, &sockets]).into_iter().chain([back]));

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("peerstore");
    let a = Host::start(SwarmConfig { peerstore_file: Some(path.clone()), ..config() }).await;
    let mut expected = [plain.id(), sockets.id()];
    expected.sort();
    assert_eq!(a.swarm.peers_at(domain()).await.unwrap(), expected);
    for peer in expected {
        a.swarm.connect(peer, Vec::new()).await.unwrap();
    }
    eventually("the domain is remembered", || {
        fs::read_to_string(&path).is_ok_and(|text| text.starts_with(&format!("{DOMAIN}\n")))
    })
    .await;

    // A `/dnsaddr/` address can also be used to dial one specific peer that it lists.
    let b = Host::start(config()).await;
    b.swarm.connect(sockets.id(), vec![domain()]).await.unwrap();

    names.set(RECORDS, [Record::Txt(format!("dnsaddr=/ip4/127.0.0.1/tcp/1/p2p/{}", a.id()))]);
    let alone = a.swarm.peers_at(domain()).await.unwrap_err();
    assert!(
        matches!(&alone, ConnectError::NobodyNamed { cause, .. } if cause.contains("only this peer")),
        "{alone}"
    );
    names.set(RECORDS, []);
    let nobody = tokio::time::timeout(LIMIT, a.swarm.peers_at(domain())).await.unwrap().unwrap_err();
    assert!(nobody.to_string().contains("_dnsaddr.cluster.example"), "{nobody}");
}
