//! Three peers with embedded nodes replicate content, and one catches up after `kill -9`.

use cluster_testkit::{
    cluster::Cluster,
    content::random_bytes,
    peer::{Holder::Node, TestPeer},
};
use std::fs;

/// A busy machine must not cause an election, during which an add would have an unknown outcome.
const PATIENT: [(&str, &str); 2] =
    [("CLUSTER_RAFT_HEARTBEATTIMEOUT", "10s"), ("CLUSTER_RAFT_ELECTIONTIMEOUT", "10s")];

/// Adds a file of several blocks to `peer` alone, and returns its CID and its bytes.
fn add(peer: &TestPeer, seed: u64) -> (String, Vec<u8>) {
    let file = peer.path("file");
    let bytes = random_bytes(seed, 1 << 20);
    fs::write(&file, &bytes).unwrap();
    (peer.add(&file, &[]).unwrap(), bytes)
}

fn replicate_and_catch_up(consensus: &'static str) {
    let mut peers = Cluster::start(consensus, &[Node; 3], &PATIENT).unwrap().members;
    let early = add(&peers[0], 1);
    peers.iter().for_each(|peer| peer.until_pinned(&early.0).unwrap());

    let mut killed = peers.pop().unwrap();
    killed.peer.kill().unwrap();
    let missed = add(&peers[1], 2);
    killed.start_again().unwrap();
    killed.until_pinned(&missed.0).unwrap();

    // With the others gone, the bytes can only come from its own disk.
    drop(peers);
    for (cid, bytes) in [early, missed] {
        assert!(killed.get(&format!("/ipfs/{cid}"), &[]).unwrap().body == bytes, "{cid}");
    }
    killed.peer.kill().unwrap();
    killed.peer.run(&["state", "check"]).unwrap();
}

#[test]
fn a_killed_peer_catches_up_with_the_merkle_crdt() {
    replicate_and_catch_up("crdt");
}

#[test]
fn a_killed_peer_catches_up_with_raft() {
    replicate_and_catch_up("raft");
}
