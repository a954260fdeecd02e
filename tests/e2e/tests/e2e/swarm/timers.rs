//! Tests the host's timeouts and grace periods. They run on the real clock, as libp2p's own timers do.

use cluster_core::{
    Multiaddr,
    ports::{
        Network,
        swarm::{ConnectError, PeerEvent},
    },
};
use cluster_net::{ConnectionManagerConfig, OpenStreams, SwarmConfig};
use cluster_testkit::{
    swarm_host::{Heard, Host, OnStream, RPC, config, secret},
    waiting::eventually,
};
use libp2p::PeerId;
use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    time::timeout,
};

#[tokio::test]
async fn an_address_that_does_not_answer_costs_the_dial_timeout() {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let full = socket.listen(0).unwrap();
    let address = full.local_addr().unwrap();
    let mut held = Vec::new();
    while let Ok(stream) = timeout(Duration::from_millis(300), TcpStream::connect(address)).await {
        held.push(stream.unwrap());
    }
    let host = Host::start(SwarmConfig { dial_timeout: Duration::from_millis(400), ..config() }).await;
    let silent: Multiaddr = format!("/ip4/127.0.0.1/tcp/{}", address.port()).parse().unwrap();
    let began = Instant::now();
    let error = host.swarm.connect(PeerId::random(), vec![silent]).await.unwrap_err().to_string();
    assert!(error.contains("no answer in time"), "{error}");
    assert!(began.elapsed() < Duration::from_secs(3), "the default");
}

#[tokio::test]
async fn another_secret_is_named_as_the_cause() {
    let mut other = config();
    other.keyring = secret(8).map(|secret| cluster_core::keyring::Keyring::fixed(secret).into());
    let mut none = config();
    none.keyring = None;
    let a = Host::start(config()).await;
    let other = Host::start(other).await;
    let none = Host::start(none).await;
    // A listener that accepts connections and sends nothing.
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let port = silent.local_addr().unwrap().port();
    let there: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}").parse().unwrap();
    let nobody = PeerId::random();
    let limit = Duration::from_secs(15);
    let (first, second, third) = tokio::join!(
        timeout(limit, a.swarm.connect(other.id(), vec![other.address()])),
        timeout(limit, a.swarm.connect(none.id(), vec![none.address()])),
        timeout(limit, a.swarm.connect(nobody, vec![there])),
    );
    assert!(matches!(first, Ok(Err(ConnectError::Secret { peer, .. })) if peer == other.id()), "{first:?}");
    // These give no evidence, so the secret is only one possible cause.
    for result in [second, third] {
        assert!(
            matches!(&result, Ok(Err(ConnectError::Failed { cause, .. })) if cause.contains("cluster.secret")),
            "{result:?}"
        );
    }
    assert_eq!(a.swarm.counters().handshake_warnings.get(), 1);
    assert!(a.swarm.counters().handshake_failures.get() >= 3);
    eventually("the other side warns too", || other.swarm.counters().handshake_warnings.get() == 1).await;
}

#[tokio::test]
async fn too_many_connections_are_closed_but_not_those_that_matter() {
    let mut settings = config();
    settings.connection_manager =
        ConnectionManagerConfig { low_water: 2, high_water: 3, grace_period: Duration::from_secs(1) };
    let hub = Host::with(settings, OnStream::Hold).await;
    let protected = Host::start(config()).await;
    hub.swarm.protect(vec![protected.id()]);
    protected.swarm.connect(hub.id(), vec![hub.address()]).await.unwrap();
    let idle = [Host::start(config()).await, Host::start(config()).await];
    for host in &idle {
        host.swarm.connect(hub.id(), vec![hub.address()]).await.unwrap();
    }
    // Keep a stream open on the newest connection, which would be trimmed first if it were idle.
    let busy = Host::start(config()).await;
    busy.swarm.connect(hub.id(), vec![hub.address()]).await.unwrap();
    let (_, open) = busy.swarm.open(hub.id(), RPC).await.unwrap();
    for host in &idle {
        hub.disconnected(host.id()).await;
    }
    for kept in [&protected, &busy] {
        assert!(!hub.heard.heard().contains(&Heard::Peer(PeerEvent::Disconnected(kept.id()))));
    }
    assert_eq!(hub.swarm.counters().trimmed_connections.get(), 2);
    drop(open);
}

#[tokio::test]
async fn a_peer_of_another_cluster_with_our_secret_is_noticed_on_both_sides() {
    let mut other = config();
    other.cluster_name = "other".into();
    let a = Host::start(config()).await;
    let b = Host::start(other).await;
    let c = Host::start(config()).await;
    a.meet(&b).await;
    a.meet(&c).await;
    for host in [&a, &b] {
        eventually("noticed", || host.swarm.counters().foreign_topics.get() > 0).await;
    }
    assert_eq!(a.swarm.counters().foreign_topics.get(), 1, "one of the two shares the topic");
}
