//! Tests that two firewalled peers connect through a relay, and then directly by hole punching.

use cluster_core::{
    Multiaddr, PeerId,
    ports::{Network, swarm::PeerEvent},
};
use cluster_e2e::namespaces::{Lines, MACHINE, run_test};
use cluster_net::{BoxedStream, OpenError, OpenStreams, SwarmConfig};
use cluster_testkit::{
    swarm_host::{Heard, Host, LIMIT, RPC, config, echo},
    two_sides::TwoSides,
    waiting::eventually,
};
use futures_util::{AsyncReadExt, AsyncWriteExt};
use libp2p::{StreamProtocol, identity::Keypair, multiaddr::Protocol};
use std::{net::Ipv4Addr, time::Duration};
use tokio::time::{sleep, timeout};

/// The simulated network's prefix. It is a public range, so that the peers believe they are on the internet.
const NETWORK: [u8; 3] = [5, 5, 5];

/// Indices of the simulated machines: two relays, followed by two peers behind firewalls.
const RELAYS: [u8; 2] = [0, 1];
const NEAR: u8 = 2;
const FAR: u8 = 3;

/// Timeout for a peer to determine its NAT status. The first AutoNAT probe runs 15 s after startup.
const REACHABILITY_LIMIT: Duration = Duration::from_secs(60);

/// The Kademlia protocol of the WAN DHT.
const WAN: &[StreamProtocol] = &[StreamProtocol::new("/ipfs/kad/1.0.0")];

/// The port that every host listens at. It is free, because each machine is a namespace of its own.
const PORT: u16 = 9096;

/// Returns a deterministic keypair for `machine`, so that every test process knows its peer ID.
fn keypair(machine: u8) -> Keypair {
    Keypair::ed25519_from_bytes([machine; 32]).unwrap()
}

fn id(machine: u8) -> PeerId {
    keypair(machine).public().to_peer_id()
}

fn ip(machine: u8) -> Ipv4Addr {
    let [a, b, c] = NETWORK;
    Ipv4Addr::new(a, b, c, machine + 1)
}

fn address(machine: u8) -> Multiaddr {
    format!("/ip4/{}/tcp/{PORT}", ip(machine)).parse().unwrap()
}

/// Starts the libp2p host for the given simulated machine.
async fn start(machine: u8) -> Host {
    let settings = SwarmConfig { keypair: keypair(machine), listen: vec![address(machine)], ..config() };
    Host::start(settings).await
}

/// Connects `host` to the relays, retrying until they are up.
async fn meet_relays(host: &Host) {
    for relay in RELAYS.into_iter().filter(|relay| id(*relay) != host.id()) {
        let connecting = async {
            while host.swarm.connect(id(relay), vec![address(relay)]).await.is_err() {
                sleep(Duration::from_millis(50)).await;
            }
        };
        timeout(LIMIT, connecting).await.expect("no relay");
        host.identified(id(relay)).await;
    }
}

fn has_circuit(host: &Host) -> bool {
    let found = host.swarm.local_addresses();
    found.iter().any(|address| address.iter().any(|part| part == Protocol::P2pCircuit))
}

/// Sends a Kademlia FIND_NODE request for `peer` on `stream`, and returns the raw response.
async fn who_is_near(mut stream: BoxedStream, peer: PeerId) -> Vec<u8> {
    // Encode the protobuf by hand: a length prefix, the type FIND_NODE (field 1) and the key (field 2). The response is
    // length-prefixed too.
    let key = peer.to_bytes();
    let message = [&[4 + key.len() as u8, 0x08, 4, 0x12, key.len() as u8], key.as_slice()].concat();
    stream.write_all(&message).await.unwrap();
    stream.close().await.unwrap();
    // Like Kademlia itself, read exactly one message: a reset may follow it.
    let mut answer = Vec::new();
    let reading = async {
        while !is_one_message(&answer) {
            let mut byte = [0];
            stream.read_exact(&mut byte).await.unwrap();
            answer.extend(byte);
        }
    };
    timeout(LIMIT, reading).await.unwrap();
    answer
}

fn is_one_message(mut bytes: &[u8]) -> bool {
    prost::decode_length_delimiter(&mut bytes).is_ok_and(|length| length == bytes.len())
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

/// Returns the number of the simulated machine that this process runs on; `None` unless it is a test's child process.
fn machine() -> Option<u8> {
    std::env::var(MACHINE).ok().map(|machine| machine.parse().unwrap())
}

/// Child process that runs a relay. Does nothing unless spawned by another test.
#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn relay_child() {
    let Some(machine) = machine() else { return };
    let relay = start(machine).await;
    meet_relays(&relay).await;
    timeout(REACHABILITY_LIMIT + 4 * LIMIT, relay.tasks.failed()).await.ok();
}

/// Child process that runs the firewalled host `FAR`. Does nothing unless spawned by another test.
#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn far_child() {
    let Some(machine) = machine() else { return };
    let far = start(machine).await;
    meet_relays(&far).await;
    let reserved = async {
        while !has_circuit(&far) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(REACHABILITY_LIMIT, reserved).await.expect("nobody relays");
    println!("\nreserved");
    far.disconnected(id(RELAYS[0])).await;
    far.disconnected(id(RELAYS[1])).await;
    eventually("the relays are no addresses any more", || !has_circuit(&far)).await;
    println!("\nalone");
    // Keep running: the other host still talks to this one.
    sleep(2 * LIMIT).await;
}

/// Child process that runs the firewalled host `NEAR`. Does nothing unless spawned by another test.
#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn near_child() {
    let Some(machine) = machine() else { return };
    let near = start(machine).await;
    meet_relays(&near).await;
    let circuits = RELAYS.map(|relay| {
        address(relay).with(Protocol::P2p(id(relay))).with(Protocol::P2pCircuit).with(Protocol::P2p(id(FAR)))
    });
    near.swarm.connect(id(FAR), circuits.to_vec()).await.unwrap();
    near.identified(id(FAR)).await;
    let (_, stream) = near.swarm.open(id(FAR), RPC).await.unwrap();
    assert_eq!(echo(stream).await, "/cluster/rpc/1.0.0ping");

    // Only publicly reachable peers serve the WAN DHT and appear in its routing table.
    let (_, stream) = near.swarm.open(id(RELAYS[0]), WAN).await.unwrap();
    let found = who_is_near(stream, id(RELAYS[1])).await;
    assert!(contains(&found, &id(RELAYS[1]).to_bytes()), "{found:02x?}");
    assert!(!contains(&found, &id(FAR).to_bytes()), "{found:02x?}");
    let refused = near.swarm.open(id(FAR), WAN).await.err();
    assert!(matches!(refused, Some(OpenError::Unsupported(_))), "{refused:?}");

    // Neither firewall lets the other peer in, so a connection needs both to dial at the same moment.
    eventually("a connection of their own", || near.swarm.counters().punched_holes.get() > 0).await;
    println!("\npunched");
    near.disconnected(id(RELAYS[0])).await;
    near.disconnected(id(RELAYS[1])).await;
    let answered = async {
        loop {
            // Retry on failure: `open` may still pick the relayed connection while it is closing.
            if let Ok((_, stream)) = near.swarm.open(id(FAR), RPC).await {
                break echo(stream).await;
            }
        }
    };
    assert_eq!(timeout(LIMIT, answered).await.expect("no answer without relays"), "/cluster/rpc/1.0.0ping");
    let lost = Heard::Peer(PeerEvent::Disconnected(id(FAR)));
    assert!(!near.heard.heard().contains(&lost), "the connection of their own did not last");
    println!("\nalone");
}

#[tokio::test]
#[ignore = "needs root, nft"]
async fn who_cannot_be_reached_is_reached_through_a_relay_and_then_without() {
    let machines = TwoSides::build_in(NETWORK, 4, 0).unwrap();
    machines.wall(NEAR).and_then(|()| machines.wall(FAR)).unwrap();
    let relays = RELAYS.map(|relay| run_test(&machines, relay, "swarm::relaying::relay_child"));
    let mut far = run_test(&machines, FAR, "swarm::relaying::far_child");
    let mut far_lines = Lines::of(&mut far);
    far_lines.wait("reserved").await;
    let mut near = run_test(&machines, NEAR, "swarm::relaying::near_child");
    let mut near_lines = Lines::of(&mut near);
    near_lines.wait("punched").await;
    for mut relay in relays {
        relay.kill().await.unwrap();
    }
    near_lines.wait("alone").await;
    far_lines.wait("alone").await;
}
