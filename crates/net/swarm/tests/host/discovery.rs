//! Tests discovery of peers whose addresses are not configured.

use crate::{
    harness::{Heard, Host, LIMIT, config},
    namespaces::{Lines, MACHINE, run_test},
};
use cluster_core::ports::{Network, swarm::PeerEvent};
use cluster_testkit::two_sides::TwoSides;
use tokio::time::timeout;

#[tokio::test]
async fn the_table_of_the_local_network_finds_a_third_peer() {
    let (a, b, c) = (Host::start(config()).await, Host::start(config()).await, Host::start(config()).await);
    b.meet(&a).await;
    c.meet(&a).await;
    b.swarm.connect(c.id(), Vec::new()).await.unwrap();
    b.identified(c.id()).await;
    assert!(!b.swarm.addresses_of(&c.id()).is_empty());
}

/// Child process that runs a host in its own network namespace. Does nothing unless spawned by another test.
#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn namespace_child() {
    if std::env::var_os(MACHINE).is_none() {
        return;
    }
    let mut settings = config();
    settings.listen = vec!["/ip4/0.0.0.0/tcp/0".parse().unwrap()];
    settings.mdns = true;
    let host = Host::start(settings).await;
    let met = |heard: &Heard| matches!(heard, Heard::Peer(PeerEvent::Identified { .. }));
    host.heard.wait("a peer of the local network", met).await;
    println!("\nfound");
    // Stay up so that the other host can discover this one. The parent test process kills this process.
    timeout(LIMIT, host.tasks.failed()).await.ok();
}

#[tokio::test]
#[ignore = "needs root"]
async fn multicast_finds_peers_of_the_local_network() {
    let machines = TwoSides::build(1, 1).unwrap();
    let mut hosts = [0, 1].map(|machine| run_test(&machines, machine, "discovery::namespace_child"));
    for host in &mut hosts {
        Lines::of(host).wait("found").await;
    }
    for host in &mut hosts {
        host.kill().await.unwrap();
    }
}
