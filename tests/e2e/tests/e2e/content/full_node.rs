//! Tests that an add which fails for lack of space leaves no node full.

use cluster_testkit::{
    kubo::write_random,
    peer::{Holder, TestPeer},
};

const ON_THIS_PEER: &[&str] = &["--local", "--rmin=1", "--rmax=1"];

/// Adds a new file.
fn add(peer: &TestPeer, mebibytes: u64, options: &[&str]) -> anyhow::Result<String> {
    let path = peer.path("file");
    write_random(&path, mebibytes << 20).unwrap();
    peer.ctl(&[&["add", path.to_str().unwrap()], options].concat())
}

#[test]
fn the_space_of_a_failed_add_is_free_again_on_every_node() {
    // Each node has room for 56 MiB.
    let space = [("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")];
    let tight = TestPeer::start(Holder::Node, &space).unwrap();
    let empty = tight.add_peer(Holder::Node, &space).unwrap();
    add(&tight, 44, ON_THIS_PEER).unwrap();
    // The empty node is interrupted in the first add, and gets all of the second.
    for mebibytes in [48, 13] {
        let error = add(&tight, mebibytes, &["--rmin=2", "--rmax=2"]).unwrap_err();
        assert!(error.to_string().contains("no space for more content"), "{error}");
    }
    add(&tight, 8, ON_THIS_PEER).unwrap();
    add(&empty, 48, ON_THIS_PEER).unwrap();
}

#[test]
fn an_upload_that_cannot_fit_evicts_nothing_on_any_node() {
    let space = [("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")];
    let first = TestPeer::start(Holder::Node, &space).unwrap();
    let second = first.add_peer(Holder::Node, &space).unwrap();
    add(&first, 24, &["--wait"]).unwrap();
    let cid = add(&first, 8, &["-Q", "--wait"]).unwrap();
    let blocks = first.own_blocks(&cid).unwrap();
    first.ctl(&["pin", "rm", "--wait", &cid]).unwrap();
    // One is larger than a node, and one only larger than what the pins leave.
    for mebibytes in [100, 40] {
        let error = add(&first, mebibytes, &[]).unwrap_err();
        assert!(error.to_string().contains("no space for more content"), "{error}");
    }
    // A roomy node takes it, and the small ones are then to fetch it.
    let roomy = first.add_peer(Holder::Node, &[]).unwrap();
    let large = add(&roomy, 70, &["-Q", "--local"]).unwrap();
    for peer in [&first, &second] {
        peer.until_status(&large, "the whole node takes only").unwrap();
        assert!(peer.own_blocks(&cid).unwrap() == blocks);
    }
    // This one only states that it is as large.
    let zeros = roomy.path("zeros");
    std::fs::File::create(&zeros).unwrap().set_len(70 << 20).unwrap();
    first.until_pinned(&roomy.add(&zeros, &[]).unwrap()).unwrap();
}
