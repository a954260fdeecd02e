//! Circuits through a relay.

use cluster_core::{peer_state::Path, ports::Network};
use cluster_net::{OpenStreams, SwarmConfig, Visitor};
use cluster_testkit::{
    ports::free_ports,
    swarm_host::{Host, RPC, config, echo, reserved_address},
    waiting::eventually,
};
use futures_util::AsyncWriteExt;
use libp2p::{StreamProtocol, multiaddr::Protocol};

/// A host reads and drops whatever comes on this protocol.
const SINK: &[StreamProtocol] = &[StreamProtocol::new("/cluster/heartbeat/1.0.0")];

/// Starts a relay, and two hosts that reach only the relay. They are seen at an IP address on which they do not listen, so
/// no hole can be punched.
async fn star(relay: SwarmConfig) -> [Host; 3] {
    let hidden = || SwarmConfig {
        listen: vec![format!("/ip4/127.0.0.2/tcp/{}/ws", free_ports::<1>().unwrap()[0]).parse().unwrap()],
        announce: vec![reserved_address()],
        keyring: relay.keyring.clone(),
        ..config()
    };
    let a = Host::start(hidden()).await;
    let b = Host::start(hidden()).await;
    let relay = Host::start(relay).await;
    a.meet(&relay).await;
    b.meet(&relay).await;
    [relay, a, b]
}

fn path(from: &Host, to: &Host) -> Option<Path> {
    Some(from.swarm.connectivity(&to.id()).link?.path)
}

/// Sends more than the limit of a circuit and the windows on the way together.
async fn can_send_bulk(from: &Host, to: &Host) -> bool {
    let (_, mut stream) = from.swarm.open(to.id(), SINK).await.unwrap();
    stream.write_all(&vec![0; 1 << 20]).await.is_ok()
}

#[tokio::test]
async fn a_relay_limits_a_circuit_only_if_it_trusts_neither_end() {
    for untrusted in 0..=2 {
        let [relay, a, b] = star(config()).await;
        relay.distrusted.lock().extend(&[a.id(), b.id()][..untrusted]);
        let (_, stream) = a.swarm.open(b.id(), RPC).await.unwrap();
        assert_eq!(echo(stream).await, "/cluster/rpc/1.0.0ping");
        let expected = if untrusted == 2 { Path::Limited(relay.id()) } else { Path::Relayed(relay.id()) };
        b.identified(a.id()).await;
        assert_eq!([path(&a, &b), path(&b, &a)], [Some(expected); 2]);
        assert_eq!(can_send_bulk(&a, &b).await, untrusted < 2);
    }
}

#[tokio::test]
async fn followers_and_peers_without_a_secret_limit_every_circuit() {
    for relay in [SwarmConfig { follower: true, ..config() }, SwarmConfig { keyring: None, ..config() }] {
        let [relay, a, b] = star(relay).await;
        a.swarm.connect(b.id(), Vec::new()).await.unwrap();
        assert_eq!(path(&a, &b), Some(Path::Limited(relay.id())));
    }
}

#[tokio::test]
async fn relaying_can_be_disabled() {
    let [_relay, a, b] = star(SwarmConfig { enable_relay_hop: false, ..config() }).await;
    assert!(a.swarm.connect(b.id(), Vec::new()).await.is_err());
}

#[tokio::test]
async fn writers_connect_by_themselves_and_lose_the_circuit_with_their_trust() {
    let [relay, a, b] = star(config()).await;
    a.swarm.keep_connected(vec![b.id()]);
    eventually("they are connected", || path(&b, &a) == Some(Path::Relayed(relay.id()))).await;
    relay.distrusted.lock().extend([a.id(), b.id()]);
    eventually("the new circuit is limited", || path(&b, &a) == Some(Path::Limited(relay.id()))).await;
}

/// A visitor has libp2p's relay client.
#[tokio::test]
async fn a_visitor_and_a_newcomer_need_only_the_address_of_a_circuit() {
    let [relay, a, _] = star(config()).await;
    let circuit = relay.address().with(Protocol::P2p(relay.id())).with(Protocol::P2pCircuit);
    let visitor =
        Visitor::new(config().keyring.map(|keyring| keyring.current()), circuit.clone()).await.unwrap();
    assert_eq!(echo(visitor.open(a.id(), RPC).await.unwrap().1).await, "/cluster/rpc/1.0.0ping");
    Host::start(config()).await.swarm.connect(a.id(), vec![circuit]).await.unwrap();
}
