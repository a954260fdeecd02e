//! Tests the host's limits against clients that open as many connections and streams as they can.

use cluster_core::{Multiaddr, PeerId, ports::Network};
use cluster_net::{OpenError, OpenStreams, RPC_PROTOCOL};
use cluster_testkit::{
    swarm_host::{Host, LIMIT, OnStream, config, echo},
    waiting::eventually,
};
use futures_util::StreamExt;
use libp2p::{
    StreamProtocol, SwarmBuilder, Transport,
    core::{
        transport::{ListenerId, TransportEvent},
        upgrade::Version,
    },
    identity::Keypair,
    noise, ping,
    pnet::{PnetConfig, PreSharedKey},
    swarm::{
        SwarmEvent,
        dial_opts::{DialOpts, PeerCondition},
    },
    tcp, yamux,
};
use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    net::{TcpSocket, TcpStream},
    sync::oneshot,
};

const RPC: &[StreamProtocol] = &[RPC_PROTOCOL];

async fn connect_from(source: Ipv4Addr, port: u16) -> Option<TcpStream> {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::from((source, 0))).unwrap();
    socket.connect(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).await.ok()
}

#[tokio::test]
async fn idle_strangers_do_not_keep_honest_peers_out() {
    let victim = Host::start(config()).await;
    let mut open = Vec::new();
    for _ in 0..400 {
        open.extend(connect_from(Ipv4Addr::new(127, 0, 0, 2), victim.port()).await);
    }
    eventually("most are refused", || victim.swarm.counters().refused_connections.get() >= 300).await;
    let honest = Host::start(config()).await;
    honest.meet(&victim).await;
    let (_, stream) = honest.swarm.open(victim.id(), RPC).await.unwrap();
    assert_eq!(echo(stream).await, "/ipfscluster/1.0/rpcping");
}

#[tokio::test]
async fn streams_of_one_peer_are_bounded_and_others_are_served() {
    let victim = Host::with(config(), OnStream::Hold).await;
    let greedy = Host::start(config()).await;
    let honest = Host::start(config()).await;
    greedy.meet(&victim).await;
    honest.meet(&victim).await;
    for _ in 0..30 {
        let opening = (0..100).map(|_| greedy.swarm.open(victim.id(), RPC));
        // Some streams are reset while opening, so not all of these succeed.
        let opened = futures_util::future::join_all(opening).await;
        assert!(opened.iter().any(Result::is_ok));
    }
    let counters = victim.swarm.counters();
    eventually("all but the allowed are dropped", || counters.dropped_inbound_streams.get() >= 3000 - 256)
        .await;
    let before = counters.dropped_inbound_streams.get();
    for _ in 0..50 {
        honest.swarm.open(victim.id(), RPC).await.unwrap();
    }
    assert_eq!(counters.dropped_inbound_streams.get(), before);
}

/// Dials `victim` repeatedly under the same peer identity, and counts the open connections in `open`.
async fn dial_with_one_key(victim: PeerId, address: Multiaddr, times: usize, open: Arc<AtomicUsize>) {
    let secret = PnetConfig::new(PreSharedKey::new([7; 32]));
    let mut swarm = SwarmBuilder::with_existing_identity(Keypair::generate_ed25519())
        .with_tokio()
        .with_other_transport(|key| {
            Ok(tcp::tokio::Transport::new(tcp::Config::default())
                .and_then(move |socket, _| secret.handshake(socket))
                .upgrade(Version::V1)
                .authenticate(noise::Config::new(key)?)
                .multiplex(yamux::Config::default()))
        })
        .unwrap()
        .with_behaviour(|_| ping::Behaviour::default())
        .unwrap()
        .with_swarm_config(|config| config.with_idle_connection_timeout(LIMIT))
        .build();
    let mut dialled = 0;
    let mut pending = 0;
    loop {
        // Dial a few at a time, to stay below the limit on pending handshakes.
        while dialled < times && pending < 8 {
            let options = DialOpts::peer_id(victim)
                .condition(PeerCondition::Always)
                .addresses(vec![address.clone()])
                .allocate_new_port()
                .build();
            swarm.dial(options).unwrap();
            dialled += 1;
            pending += 1;
        }
        match swarm.select_next_some().await {
            SwarmEvent::ConnectionEstablished { .. } => {
                pending -= 1;
                open.fetch_add(1, Ordering::Relaxed);
            }
            SwarmEvent::ConnectionClosed { .. } => {
                open.fetch_sub(1, Ordering::Relaxed);
            }
            SwarmEvent::OutgoingConnectionError { .. } => pending -= 1,
            _ => {}
        }
    }
}

#[tokio::test]
async fn connections_of_one_key_are_bounded() {
    let victim = Host::start(config()).await;
    let open = Arc::new(AtomicUsize::new(0));
    tokio::spawn(dial_with_one_key(victim.id(), victim.address(), 200, open.clone()));
    let refused = || victim.swarm.counters().refused_connections.get();
    eventually("all but eight are refused", || refused() == 192 && open.load(Ordering::Relaxed) == 8).await;
    let connected: Vec<_> = victim.swarm.known_peers().into_iter().filter(|known| known.connected).collect();
    assert_eq!(connected.len(), 1);
    let honest = Host::start(config()).await;
    honest.meet(&victim).await;
}

/// Accepts one connection and then ignores it: neither reads, nor answers, nor closes.
async fn take_and_ignore(keypair: Keypair, address: oneshot::Sender<Multiaddr>) {
    let secret = PnetConfig::new(PreSharedKey::new([7; 32]));
    let mut transport = tcp::tokio::Transport::new(tcp::Config::default())
        .and_then(move |socket, _| secret.handshake(socket))
        .upgrade(Version::V1)
        .authenticate(noise::Config::new(&keypair).unwrap())
        .multiplex(yamux::Config::default())
        .boxed();
    transport.listen_on(ListenerId::next(), "/ip4/127.0.0.1/tcp/0".parse().unwrap()).unwrap();
    let listening = transport.select_next_some().await;
    assert!(address.send(listening.into_new_address().unwrap()).is_ok());
    loop {
        if let TransportEvent::Incoming { upgrade, .. } = transport.select_next_some().await {
            let _taken = upgrade.await.unwrap();
            std::future::pending::<()>().await;
        }
    }
}

#[tokio::test]
async fn a_peer_that_never_answers_costs_an_opener_ten_seconds_and_loses_its_connection() {
    let host = Host::start(config()).await;
    let keypair = Keypair::generate_ed25519();
    let silent = keypair.public().to_peer_id();
    let (send, address) = oneshot::channel();
    tokio::spawn(take_and_ignore(keypair, send));
    host.swarm.connect(silent, vec![address.await.unwrap()]).await.unwrap();
    let opened = tokio::time::timeout(Duration::from_secs(20), host.swarm.open(silent, RPC)).await.unwrap();
    assert!(matches!(opened, Err(OpenError::Refused(_))), "{:?}", opened.err());
    host.disconnected(silent).await;
}
