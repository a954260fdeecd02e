//! Connections and streams.

use cluster_core::{
    Multiaddr,
    ports::{
        Network,
        swarm::{ConnectError, PeerEvent},
    },
};
use cluster_net::{
    HostParts, OWN_RPC_PROTOCOL, OpenError, OpenStreams, RPC_PROTOCOL, ResourceLimits, SwarmConfig,
    SwarmError,
};
use cluster_testkit::{
    swarm_host::{Heard, Host, LIMIT, RPC, config, echo, reserved_address},
    waiting::eventually,
};
use libp2p::{PeerId, StreamProtocol, multiaddr::Protocol};
use std::{net::Ipv4Addr, sync::Arc};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

const OLD_BITSWAP: &[StreamProtocol] =
    &[StreamProtocol::new("/unknown/1"), StreamProtocol::new("/ipfs/bitswap/1.1.0")];
const UNKNOWN: &[StreamProtocol] = &[StreamProtocol::new("/unknown/1")];

#[tokio::test]
async fn two_hosts_meet_and_open_streams_both_ways() {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    assert_eq!(a.swarm.is_rust_peer(&b.id()), None);
    a.meet(&b).await;
    assert_eq!(a.swarm.is_rust_peer(&b.id()), Some(true));
    assert_eq!(b.swarm.is_rust_peer(&a.id()), Some(true));

    let (protocol, stream) = a.swarm.open(b.id(), RPC).await.unwrap();
    assert_eq!(protocol, OWN_RPC_PROTOCOL);
    assert_eq!(echo(stream).await, "/cluster/rpc/1.0.0ping");
    let (protocol, stream) = b.swarm.open(a.id(), OLD_BITSWAP).await.unwrap();
    assert_eq!(protocol, OLD_BITSWAP[1]);
    assert_eq!(echo(stream).await, "/ipfs/bitswap/1.1.0ping");
    let refused = a.swarm.open(b.id(), UNKNOWN).await.err();
    assert_eq!(refused, Some(OpenError::Unsupported("/unknown/1")));
    assert_eq!(a.swarm.addresses_of(&b.id()), [b.address().with(Protocol::P2p(b.id()))]);
}

#[tokio::test]
async fn a_stream_to_a_known_peer_dials_it() {
    let (a, stopped) = host_whose_peer_stopped().await;
    let refused = a.swarm.open(stopped.keypair.public().to_peer_id(), RPC).await.err();
    assert!(matches!(refused, Some(OpenError::NotConnected(_))), "{refused:?}");
}

#[tokio::test]
async fn dialling_works_while_another_program_holds_the_port_at_another_address() {
    let a = Host::start(SwarmConfig { listen: vec![reserved_address()], ..config() }).await;
    let b = Host::start(config()).await;
    let _foreign = std::net::TcpListener::bind((Ipv4Addr::new(127, 0, 0, 2), a.port())).unwrap();
    a.meet(&b).await;
}

#[tokio::test]
async fn host_names_in_addresses_are_resolved() {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    let name: Multiaddr = format!("/dns4/localhost/tcp/{}", b.port()).parse().unwrap();
    a.swarm.connect(b.id(), vec![name.clone()]).await.unwrap();
    a.identified(b.id()).await;
    // `b` also advertises an IP address, but `addresses_of` reports only the DNS address when it knows one.
    assert_eq!(a.swarm.addresses_of(&b.id()), [name.with(Protocol::P2p(b.id()))]);
}

#[tokio::test]
async fn web_sockets_carry_streams() {
    let mut listening = config();
    listening.listen = vec!["/ip4/127.0.0.1/tcp/0/ws".parse().unwrap()];
    let a = Host::start(config()).await;
    let b = Host::start(listening).await;
    assert!(b.address().to_string().ends_with("/ws"));
    a.meet(&b).await;
    let (_, stream) = a.swarm.open(b.id(), &RPC[1..]).await.unwrap();
    assert_eq!(echo(stream).await, "/ipfscluster/1.0/rpcping");
}

#[tokio::test]
async fn without_a_secret_the_network_is_open() {
    let mut open = config();
    open.keyring = None;
    let a = Host::start(open.clone()).await;
    let b = {
        open.keypair = libp2p::identity::Keypair::generate_ed25519();
        Host::start(open).await
    };
    a.meet(&b).await;
}

#[tokio::test]
async fn both_may_dial_at_the_same_moment() {
    for _ in 0..10 {
        let a = Host::start(config()).await;
        let b = Host::start(config()).await;
        let (there, back) = tokio::join!(
            a.swarm.connect(b.id(), vec![b.address()]),
            b.swarm.connect(a.id(), vec![a.address()])
        );
        assert_eq!((there, back), (Ok(()), Ok(())));
        a.identified(b.id()).await;
        b.identified(a.id()).await;
        let (_, stream) = a.swarm.open(b.id(), RPC).await.unwrap();
        assert_eq!(echo(stream).await, "/cluster/rpc/1.0.0ping");
    }
}

#[tokio::test]
async fn two_peers_on_one_port_of_a_machine_cause_no_warning() {
    let a = Host::start(SwarmConfig { listen: vec![reserved_address()], ..config() }).await;
    let mut beside = config();
    beside.listen = vec![format!("/ip4/127.0.0.2/tcp/{}", a.port()).parse().unwrap()];
    let b = Host::start(beside).await;
    // Both peers listen on the same port. If one dials from this port, it may connect to itself.
    let (there, back) =
        tokio::join!(a.swarm.connect(b.id(), vec![b.address()]), b.swarm.connect(a.id(), vec![a.address()]));
    assert_eq!((there, back), (Ok(()), Ok(())));
    a.identified(b.id()).await;
    b.identified(a.id()).await;
    for host in [&a, &b] {
        assert_eq!(host.swarm.counters().handshake_warnings.get(), 0);
    }
}

/// Connects two hosts and stops one. Returns the running host, and a config for restarting the other at the same
/// address.
async fn host_whose_peer_stopped() -> (Host, SwarmConfig) {
    let settings = SwarmConfig { listen: vec![reserved_address()], ..config() };
    let a = Host::start(config()).await;
    let b = Host::start(settings.clone()).await;
    a.meet(&b).await;
    b.swarm.stop().await;
    a.disconnected(b.id()).await;
    (a, settings)
}

#[tokio::test]
async fn a_restarted_peer_is_the_same_peer() {
    let (a, settings) = host_whose_peer_stopped().await;
    let b = Host::start(settings).await;
    let (_, stream) = a.swarm.open(b.id(), RPC).await.unwrap();
    assert_eq!(echo(stream).await, "/cluster/rpc/1.0.0ping");
    let (_, stream) = b.swarm.open(a.id(), RPC).await.unwrap();
    assert_eq!(echo(stream).await, "/cluster/rpc/1.0.0ping");
}

#[tokio::test]
async fn a_lost_peer_is_dialled_again() {
    let (a, settings) = host_whose_peer_stopped().await;
    // The restarted peer has no known addresses, so the surviving host must redial it.
    let b = Host::start(settings).await;
    b.identified(a.id()).await;
}

#[tokio::test]
async fn a_connection_that_opened_while_a_go_peer_was_starting_is_replaced() {
    const GO_PROTOCOLS: &[StreamProtocol] = &[RPC_PROTOCOL];
    let ours = Host::start(config()).await;
    let go = Host::start(config()).await;
    *go.protocols.lock() = &[];
    ours.swarm.connect(go.id(), vec![go.address()]).await.unwrap();
    eventually("identified", || ours.swarm.is_rust_peer(&go.id()) == Some(false)).await;

    *go.protocols.lock() = GO_PROTOCOLS;
    let (_, call) = ours.swarm.open(go.id(), RPC).await.unwrap();
    assert_eq!(echo(call).await, "/ipfscluster/1.0/rpcping");
    let connected = Heard::Peer(PeerEvent::Connected(ours.id()));
    let connections = || go.heard.heard().iter().filter(|heard| **heard == connected).count();
    eventually("connected again", || connections() == 2).await;
}

#[tokio::test]
async fn failures_say_what_happened() {
    let a = Host::start(config()).await;
    let nobody = PeerId::random();
    assert_eq!(a.swarm.connect(nobody, Vec::new()).await, Err(ConnectError::NoAddress { peer: nobody }));
    let failed = a.swarm.connect(nobody, vec![reserved_address()]).await;
    assert!(matches!(failed, Err(ConnectError::Failed { .. })), "{failed:?}");
    let b = Host::start(config()).await;
    let mistaken = a.swarm.connect(nobody, vec![b.address()]).await;
    assert!(matches!(mistaken, Err(ConnectError::Failed { .. })), "{mistaken:?}");
    a.swarm.stop().await;
    assert_eq!(a.swarm.connect(b.id(), vec![b.address()]).await, Err(ConnectError::Stopping));
}

#[tokio::test]
async fn a_forgotten_peer_stays_out_until_it_is_allowed() {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    a.meet(&b).await;
    a.swarm.forget(b.id());
    a.disconnected(b.id()).await;
    b.disconnected(a.id()).await;
    assert_eq!(
        a.swarm.connect(b.id(), vec![b.address()]).await,
        Err(ConnectError::Forgotten { peer: b.id() })
    );
    assert_eq!(a.swarm.addresses_of(&b.id()), []);
    // A connection from the other side is refused, or closed again at once.
    let _ = b.swarm.connect(a.id(), vec![a.address()]).await;
    eventually("refused", || a.swarm.counters().refused_connections.get() > 0).await;
    assert!(a.swarm.known_peers().iter().all(|known| !known.connected));
    a.swarm.allow(b.id());
    a.swarm.connect(b.id(), vec![b.address()]).await.unwrap();
    assert!(a.swarm.known_peers().iter().any(|known| known.connected && known.id == b.id()));
}

#[tokio::test]
async fn what_is_announced_is_what_others_learn() {
    let shown = reserved_address();
    let hidden = shown.replace(0, |_| Some(Ipv4Addr::new(127, 16, 0, 1).into())).unwrap();
    let mut settings = config();
    settings.announce = vec![shown.clone(), hidden];
    settings.no_announce = vec!["/ip4/127.16.0.0/ipcidr/12".parse().unwrap()];
    let a = Host::start(settings).await;
    let b = Host::start(config()).await;
    let advertised = [shown.with(Protocol::P2p(a.id()))];
    assert_eq!(a.swarm.local_addresses(), advertised);
    // `a` dials, so `b` knows only the addresses that `a` advertises.
    a.meet(&b).await;
    assert_eq!(b.swarm.addresses_of(&a.id()), advertised);
}

#[tokio::test]
async fn a_taken_port_is_named() {
    let a = Host::start(config()).await;
    let mut same = config();
    same.listen = vec!["/ip4/127.0.0.1/udp/0/quic-v1".parse().unwrap(), a.address()];
    let parts = |listener| HostParts {
        trusted: Arc::new(|_| true),
        listener,
        inbound: Arc::new(Nobody),
        tasks: a.tasks.clone(),
        decode_metric: |_| None,
        encode_metric: |_| Vec::new(),
    };
    match cluster_net::Host::start(same.clone(), parts(a.heard.clone())).await {
        Err(SwarmError::AddressInUse { address }) => assert_eq!(address, a.address()),
        other => panic!("{:?}", other.err()),
    }
    same.listen.pop();
    let refused = cluster_net::Host::start(same, parts(a.heard.clone())).await.err();
    assert!(matches!(refused, Some(SwarmError::NoListenAddress)), "{refused:?}");
}

struct Nobody;

impl cluster_net::InboundStreams for Nobody {
    fn protocols(&self) -> &'static [StreamProtocol] {
        cluster_net::STREAM_PROTOCOLS
    }

    fn on_stream(&self, _: PeerId, _: StreamProtocol, _: cluster_net::BoxedStream) {}
}

#[tokio::test]
async fn without_memory_to_spare_no_connection_is_taken_but_some_are_made() {
    let mut settings = config();
    settings.resource_limits = Some(ResourceLimits { memory_bytes: 1, ..ResourceLimits::default() });
    let a = Host::start(config()).await;
    let b = Host::start(settings).await;
    a.swarm.connect(b.id(), vec![b.address()]).await.unwrap_err();
    let counters = b.swarm.counters();
    eventually("it is logged once", || counters.refusal_warnings.get() == 1).await;
    assert!(counters.refused_connections.get() > 0);
    assert_eq!(b.swarm.known_peers().iter().filter(|peer| peer.connected).count(), 0);
    b.swarm.connect(a.id(), vec![a.address()]).await.unwrap();
    a.identified(b.id()).await;
}

#[tokio::test]
async fn memory_of_the_store_does_not_count_against_the_limit() {
    let mut settings = config();
    let store_bytes = 1 << 40;
    settings.resource_limits = Some(ResourceLimits { memory_bytes: 1, store_bytes, file_descriptors: 0 });
    let a = Host::start(config()).await;
    let b = Host::start(settings).await;
    a.meet(&b).await;
}

#[tokio::test]
async fn stopping_ends_connections_and_requests() {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    a.meet(&b).await;
    a.swarm.stop().await;
    b.disconnected(a.id()).await;
    assert_eq!(a.swarm.open(b.id(), RPC).await.err(), Some(OpenError::Stopping));
    assert!(a.tasks.stop(LIMIT).await, "no task is left");
}

#[tokio::test]
async fn the_table_of_the_local_network_finds_a_third_peer() {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    let c = Host::start(config()).await;
    b.meet(&a).await;
    c.meet(&a).await;
    b.swarm.connect(c.id(), Vec::new()).await.unwrap();
    b.identified(c.id()).await;
    assert!(!b.swarm.addresses_of(&c.id()).is_empty());
}

#[tokio::test]
async fn more_openers_than_places_are_refused() {
    let victim = Host::start(config()).await;
    let greedy = Host::start(config()).await;
    greedy.meet(&victim).await;
    let opening = (0..400).map(|_| greedy.swarm.open(victim.id(), RPC));
    let opened = futures_util::future::join_all(opening).await;
    assert!(opened.iter().any(Result::is_ok));
    let refused = opened.iter().filter(|result| result.is_err()).count();
    assert_eq!(u64::try_from(refused).unwrap(), greedy.swarm.counters().refused_outbound_streams.get());
}

#[tokio::test]
async fn probes_that_hang_up_cause_no_warning() {
    let victim = Host::start(config()).await;
    for _ in 0..5 {
        drop(TcpStream::connect((Ipv4Addr::LOCALHOST, victim.port())).await.unwrap());
    }
    let honest = Host::start(config()).await;
    honest.meet(&victim).await;
    assert_eq!(victim.swarm.counters().handshake_warnings.get(), 0);
}

#[tokio::test]
async fn a_bad_address_fails_only_its_own_dial() {
    let a = Host::start(config()).await;
    let b = Host::start(config()).await;
    let other = Host::start(config()).await;
    // The right address answers only after the wrong peer has finished its handshake.
    let slow = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = Multiaddr::from(Ipv4Addr::LOCALHOST).with(Protocol::Tcp(slow.local_addr().unwrap().port()));
    let forward = async {
        other.disconnected(a.id()).await;
        let mut onward = TcpStream::connect((Ipv4Addr::LOCALHOST, b.port())).await.unwrap();
        tokio::io::copy_bidirectional(&mut slow.accept().await.unwrap().0, &mut onward).await
    };
    tokio::select! {
        connected = a.swarm.connect(b.id(), vec![a.address(), other.address(), address]) => connected.unwrap(),
        ended = forward => panic!("the dial was dropped: {ended:?}"),
    }
    assert_eq!([&a, &b, &other].map(|host| host.swarm.counters().handshake_warnings.get()), [0; 3]);
}

#[tokio::test]
async fn a_handshake_that_is_abandoned_does_not_blame_the_secret() {
    let host = Host::start(config()).await;
    let mut dialler = TcpStream::connect((Ipv4Addr::LOCALHOST, host.port())).await.unwrap();
    dialler.write_all(&[1; 24]).await.unwrap();
    dialler.shutdown().await.unwrap();
    eventually("the handshake fails", || host.swarm.counters().handshake_failures.get() == 1).await;
    assert_eq!(host.swarm.counters().handshake_warnings.get(), 0);
}
