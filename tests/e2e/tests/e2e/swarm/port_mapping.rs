//! Tests port mapping against a fake home router. The peer and the router run in isolated network namespaces.

use cluster_core::{Multiaddr, ports::Network};
use cluster_e2e::namespaces::{Lines, MACHINE, command};
use cluster_testkit::{
    home_router::{self, OTHER_PORT},
    swarm_host::{Host, config},
    two_sides::TwoSides,
    waiting::eventually,
};
use libp2p::{identity::Keypair, multiaddr::Protocol};
use std::{
    env,
    net::Ipv4Addr,
    process::{Command, Stdio},
    time::Duration,
};
use tokio::process::Child;

/// The router's external address.
const OUTSIDE: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 7);

const PEER: u8 = 0;
const ROUTER: u8 = 1;

/// The environment variable that tells the fake router process which port mapping protocol and address to use.
const SPEAKS: &str = "CLUSTER_TEST_ROUTER";

/// The port that the peer listens at.
const PORT: u16 = 9096;

fn keypair() -> Keypair {
    Keypair::ed25519_from_bytes([1; 32]).unwrap()
}

/// Runs `command` in `machine`'s network namespace and waits for it to exit.
fn run(machines: &TwoSides, machine: u8, command: &str) {
    let launcher = machines.launcher(machine);
    let done = Command::new(&launcher[0]).args(&launcher[1..]).args(command.split(' ')).output().unwrap();
    assert!(done.status.success(), "{command}: {done:?}");
}

/// Child process that runs the peer. Does nothing unless spawned by another test.
#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn peer_child() {
    if env::var_os(MACHINE).is_none() {
        return;
    }
    let mut settings = config();
    settings.keypair = keypair();
    settings.listen = vec![format!("/ip4/0.0.0.0/tcp/{PORT}").parse().unwrap()];
    settings.port_mapping = true;
    let host = Host::start(settings).await;
    let outside = |address: &Multiaddr| address.iter().next() == Some(Protocol::Ip4(OUTSIDE));
    eventually("the router has reported its external address", || {
        host.swarm.local_addresses().iter().any(outside)
    })
    .await;
    let address = host.swarm.local_addresses().into_iter().find(outside).unwrap();
    println!("\nadvertises {address}");
    // Wait for the parent to close stdin, which it does once the mapping has been renewed.
    tokio::task::spawn_blocking(|| std::io::stdin().read_line(&mut String::new())).await.unwrap().unwrap();
    host.swarm.stop().await;
    assert!(host.tasks.stop(Duration::from_secs(10)).await);
}

/// Child process that runs the fake router. Does nothing unless spawned by another test.
#[test]
#[ignore = "helper: the child of another test"]
fn router_child() {
    if let Ok(speaks) = env::var(SPEAKS) {
        let (protocol, inside) = speaks.split_once(' ').unwrap();
        home_router::run(protocol, inside.parse().unwrap(), OUTSIDE);
    }
}

/// Spawns `test` from this test binary in `machine`'s network namespace. It runs until its stdin is closed.
fn spawn(machines: &TwoSides, machine: u8, test: &str, speaks: &str) -> Child {
    command(machines, machine, &env::current_exe().unwrap())
        .args(["--exact", test, "--ignored", "--nocapture"])
        .env(SPEAKS, speaks)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

#[tokio::test]
#[ignore = "needs root"]
async fn the_port_is_requested_from_the_router_and_given_back() {
    let machines = TwoSides::build(1, 1).unwrap();
    for machine in [PEER, ROUTER] {
        // Delete the network interface `control`, which leads to the test host, so that no packet can leave the two
        // machines.
        run(&machines, machine, "ip link del control");
    }
    let inside = machines.address(ROUTER);
    run(&machines, PEER, &format!("ip route add default via {inside}"));
    let id = keypair().public().to_peer_id();
    for (protocol, outside) in [("nat-pmp", PORT), ("pcp", OTHER_PORT), ("upnp", PORT)] {
        let speaks = format!("{protocol} {inside}");
        let mut router = spawn(&machines, ROUTER, "swarm::port_mapping::router_child", &speaks);
        let mut of_router = Lines::of(&mut router);
        of_router.wait("ready").await;
        let mut peer = spawn(&machines, PEER, "swarm::port_mapping::peer_child", "");
        let mut of_peer = Lines::of(&mut peer);
        of_router.wait(&format!("mapped {PORT}")).await;
        of_peer.wait(&format!("advertises /ip4/{OUTSIDE}/tcp/{outside}/p2p/{id}")).await;
        if protocol != "upnp" {
            // The lease is very short, so the peer soon renews the mapping.
            of_router.wait(&format!("mapped {PORT}")).await;
        }
        drop(peer.stdin.take());
        of_router.wait(&format!("released {PORT}")).await;
        assert!(peer.wait().await.unwrap().success(), "{protocol}");
        router.kill().await.unwrap();
    }
}
