//! Tests discovery of peers whose addresses are not configured.

use cluster_e2e::namespaces::{Lines, discover_by_mdns, run_test};
use cluster_testkit::two_sides::TwoSides;

#[tokio::test]
#[ignore = "needs root"]
async fn multicast_finds_peers_of_the_local_network() {
    let machines = TwoSides::build(1, 1).unwrap();
    let mut hosts = [0, 1].map(|machine| run_test(&machines, machine, "swarm::mdns::mdns_child"));
    for host in &mut hosts {
        Lines::of(host).wait("found").await;
    }
    for host in &mut hosts {
        host.kill().await.unwrap();
    }
}

#[tokio::test]
#[ignore = "helper: the child of another test"]
async fn mdns_child() {
    discover_by_mdns().await;
}
