//! Tests CAR files that have only some of their root's blocks.

use cluster_testkit::{
    kubo::write_random,
    peer::{Holder, TestPeer},
};
use std::fs;

/// Returns the root of a new file that no other peer has, and three CAR files with its blocks. The first has the root block.
fn pieces() -> (String, Vec<Vec<u8>>) {
    let source = TestPeer::start(Holder::Node, &[]).unwrap();
    write_random(&source.path("file"), 2 << 20).unwrap();
    let root = source.add(&source.path("file"), &[]).unwrap();
    let whole = source.own_blocks(&root).unwrap();
    let mut rest = &whole[..];
    let mut sections = Vec::new();
    while let Some(last) = rest.iter().position(|byte| *byte < 0x80) {
        let length =
            rest[..=last].iter().rev().fold(0, |length, byte| length << 7 | usize::from(byte & 0x7f));
        sections.push(rest.split_off(..last + 1 + length).unwrap());
    }
    (root, sections[1..].chunks(3).map(|blocks| [&sections[..1], blocks].concat().concat()).collect())
}

fn add(peer: &TestPeer, piece: &[u8], options: &[&str]) {
    let path = peer.path("piece.car");
    fs::write(&path, piece).unwrap();
    peer.ctl(&[&["add", "--format=car", path.to_str().unwrap()], options].concat()).unwrap();
}

fn a_missing_piece_is_named_and_the_last_completes_the_pin(holder: Holder) {
    let peer = TestPeer::start(holder, &[]).unwrap();
    let (root, pieces) = pieces();
    add(&peer, &pieces[0], &[]);
    peer.until_status(&root, "the CAR file is incomplete: the block Qm").unwrap();
    add(&peer, &pieces[1], &[]);
    peer.until_status(&root, "\"status\":\"pinning\"").unwrap();
    add(&peer, &pieces[2], &[]);
    peer.until_pinned(&root).unwrap();
}

#[test]
fn kubo_takes_pieces() {
    a_missing_piece_is_named_and_the_last_completes_the_pin(Holder::Kubo);
}

#[test]
fn a_node_takes_pieces() {
    a_missing_piece_is_named_and_the_last_completes_the_pin(Holder::Node);
}

#[test]
fn later_pieces_go_to_the_holder_of_the_first() {
    let roomy = TestPeer::start(Holder::Node, &[]).unwrap();
    let (root, pieces) = pieces();
    let holder = roomy.add_peer(Holder::Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]).unwrap();
    add(&roomy, &pieces[0], &["--rmin=1", "--rmax=1", "--allocs", holder.peer.id()]);
    pieces[1..].iter().for_each(|piece| add(&roomy, piece, &["--rmin=1", "--rmax=1"]));
    let pin = roomy.ctl(&["pin", "ls", &root]).unwrap();
    assert!(pin.contains(holder.peer.id()), "{pin}");
    holder.until_pinned(&root).unwrap();
}
