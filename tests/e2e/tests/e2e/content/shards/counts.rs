//! A root is one pin wherever pins are counted (reference/shards.md#counts).

use super::Archive;
use cluster_e2e::operator::json;
use cluster_testkit::{cluster::WATCHFUL, peer::Holder::Node};

/// Makes two pins that are allocated to both of two peers: the root, and a whole file.
fn root_and_file(environment: &[(&str, &str)]) -> Archive {
    let archive = Archive::empty("crdt", &[Node; 2], environment).added(2);
    archive.run("echo whole >file; ctl add -Q --replication 2 --wait file");
    archive
}

#[test]
fn health_counts_a_root_once_for_each_holder() {
    let mut archive = root_and_file(&WATCHFUL);
    archive.until("ctl health content");
    let health = json(archive.peer(), "/health/content");
    let peers = health["peers"].as_array().unwrap();
    assert!(peers.len() == 2 && peers.iter().all(|peer| peer["pins"] == 2), "{health}");

    archive.cluster.members[1].peer.kill().unwrap();
    archive.until("ctl health content >health || true; grep '> 2 pins: .* is silent' health");
}
