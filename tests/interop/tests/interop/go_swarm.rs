//! Tests the libp2p host of the private swarm against a Go peer.

use cluster_core::{
    Multiaddr, PeerId,
    ports::{
        Network as _,
        swarm::{ConnectError, PeerEvent},
    },
};
use cluster_e2e::namespaces::{Lines, discover_by_mdns, run_test};
use cluster_net::{OpenStreams, RPC_PROTOCOL};
use cluster_testkit::{
    cluster::Cluster,
    mock_kubo::MockKubo,
    peer::{Mock, Network, Program, TestPeer},
    swarm_host::{Heard, Host, RPC, config, secret},
    two_sides::TwoSides,
    waiting::{eventually, until},
};
use std::sync::Arc;

/// The secret all hosts of these tests share.
const SECRET: &str = "0707070707070707070707070707070707070707070707070707070707070707";

fn start(network: Network, more: &[(&str, &str)]) -> TestPeer<MockKubo> {
    let variables = [
        ("CLUSTER_SECRET", SECRET),
        ("CLUSTER_CRDT_CLUSTERNAME", "test"),
        ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ];
    let cluster = <Cluster>::new(&variables).unwrap().program(Program::Go).network(network);
    cluster.make(Mock, more).unwrap().started().unwrap()
}

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn a_go_peer_connects_subscribes_and_broadcasts() {
    let go = start(Network::Loopback, &[]);
    let (listen, peer) = go.peer.swarm_address().split_once("/p2p/").unwrap();
    let peer: PeerId = peer.parse().unwrap();
    let host = Host::start(config()).await;
    let address: Multiaddr = listen.parse().unwrap();
    let connecting = async {
        // The Go peer needs a moment until it listens.
        while host.swarm.connect(peer, vec![address.clone()]).await.is_err() {}
    };
    tokio::time::timeout(cluster_testkit::swarm_host::LIMIT, connecting).await.unwrap();
    for event in [PeerEvent::Identified { peer, is_rust_peer: false }, PeerEvent::ListensToMetrics(peer)] {
        host.heard.wait("the Go peer", |heard| *heard == Heard::Peer(event)).await;
    }
    assert_eq!(host.swarm.is_rust_peer(&peer), Some(false));
    // The Go peer registers its RPC protocol a little after it starts listening.
    let protocol = until("the Go peer offers its RPC", async || {
        let (protocol, _stream) = host.swarm.open(peer, RPC).await.ok()?;
        Some(protocol)
    });
    assert_eq!(protocol.await, RPC_PROTOCOL);
    // The test harness uses its own metric encoding, so a metric from the Go peer shows up as rejected.
    eventually("a metric comes", || host.swarm.counters().rejected_metrics.get() > 0).await;
    assert_eq!(host.swarm.counters().handshake_failures.get(), 0);

    let mut other = config();
    other.keyring = secret(8).map(|secret| cluster_core::keyring::Keyring::fixed(secret).into());
    let stranger = Host::start(other).await;
    let refused = stranger.swarm.connect(peer, vec![address]).await;
    assert!(matches!(refused, Err(ConnectError::Secret { .. })), "{refused:?}");
}

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_go_peer_of_the_local_network_is_found_and_finds_us() {
    let machines = Arc::new(TwoSides::build(1, 1).unwrap());
    let discovery =
        [("CLUSTER_LISTENMULTIADDRESS", "/ip4/0.0.0.0/tcp/9096"), ("CLUSTER_MDNSINTERVAL", "10s")];
    let _go = start(Network::Namespaces(machines.clone()), &discovery);
    let mut host = run_test(&machines, 1, "go_swarm::mdns_child");
    Lines::of(&mut host).wait("found").await;
}

#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn mdns_child() {
    discover_by_mdns().await;
}
