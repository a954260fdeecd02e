//! Tests that the scrub, a departure and an upload find damaged blocks, and repair them.

use crate::replication::copies::{MIB, put};
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{
    cluster::{Cluster, health},
    content::random_bytes,
    files::files_below,
    peer::{
        Holder::{self, Kubo, Node},
        TestPeer,
    },
};
use std::{fs, os::unix::fs::FileExt};

const OFTEN: [(&str, &str); 3] = [
    ("CLUSTER_IPFSHTTP_VERIFYINTERVAL", "2s"),
    ("CLUSTER_EMBEDDED_VERIFYINTERVAL", "2s"),
    ("CLUSTER_PINRECOVERINTERVAL", "1s"),
];

#[test]
fn rot_in_kubo_is_marked_and_mended() {
    let mut fleet = Cluster::start("crdt", &[Kubo, Node], &OFTEN).unwrap();
    let (cid, blocks) = put(&fleet.members[1], 1, MIB);
    fleet.members[1].ctl(&["pin", "add", "--wait", "--replication", "2", &cid]).unwrap();
    let is_verified =
        |fleet: &Cluster| Ok(fleet.ctl(&["status", "--verbose", &cid]).matches("Verified: 20").count() == 2);
    fleet.members[0].until("both copies are verified", || is_verified(&fleet)).unwrap();

    fleet.members[1].peer.stop().unwrap();
    let files =
        files_below(&fleet.members[0].ipfs.kubo.as_ref().unwrap().repo_path().join("blocks")).unwrap();
    let leaves =
        Vec::from_iter(files.iter().filter(|file| fs::metadata(file).is_ok_and(|file| file.len() > 200_000)));
    let mut bytes = fs::read(leaves[0]).unwrap();
    bytes[1000] ^= 1;
    fs::write(leaves[0], bytes).unwrap();
    fs::remove_file(leaves[1]).unwrap();
    fleet.members[0].until_status(&cid, "no other peer has sent it").unwrap();
    assert_eq!(health(&fleet.members[0]).unwrap().no_copy, 1);

    // Neither an edit nor a restart makes the copy pass for sound, although Kubo lists the pin.
    fleet.ctl(&["pin", "add", "--no-status", "--replication", "2", "--name", "renamed", &cid]);
    fleet.members[0].peer.stop().and_then(|()| fleet.members[0].peer.start()).unwrap();
    assert_eq!(health(&fleet.members[0]).unwrap().no_copy, 1);

    fleet.members[1].peer.start().unwrap();
    fleet.members[0].until_pinned(&cid).unwrap();
    fleet.ctl(&["ipfs", "gc", "--local"]);
    assert!(fleet.members[0].own_blocks(&cid).unwrap() == blocks);
}

/// The text in two blocks of a [`marked_file`].
const MARK: &[u8] = b"the place that rots";

/// Writes a file that is large enough for offers.
fn marked_file(peer: &TestPeer) -> Vec<u8> {
    let content = [random_bytes(1, 1000), MARK.to_vec(), random_bytes(2, 2 * MIB), MARK.to_vec()].concat();
    fs::write(peer.path("file"), &content).unwrap();
    content
}

fn rot(peer: &TestPeer) {
    let home = peer.ipfs.kubo.as_ref().map_or(peer.peer.base().to_owned(), |kubo| kubo.repo_path());
    let mut rotten = 0;
    for path in files_below(&home.join("blocks")).unwrap() {
        let bytes = fs::read(&path).unwrap_or_default();
        for (at, _) in bytes.windows(MARK.len()).enumerate().filter(|(_, window)| *window == MARK) {
            fs::File::options().write(true).open(&path).unwrap().write_all_at(b"rot", at as u64).unwrap();
            rotten += 1;
        }
    }
    assert!(rotten >= 2);
}

fn the_copy_that_stays_is_repaired(consensus: &'static str, stays: Holder, departure: &[&str]) {
    let mut fleet = Cluster::start(consensus, &[stays, Node], &[]).unwrap();
    let content = marked_file(&fleet.members[0]);
    let cid = script(&fleet.members[0], "ctl add -Q --wait --wait-timeout 2m file").ok();
    fleet.members.iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
    rot(&fleet.members[0]);
    fleet.ctl(&[departure, &[fleet.id(1)]].concat());
    drop(fleet.members.pop());
    assert!(fleet.members[0].stored(&cid).unwrap() == content);
}

#[test]
fn a_drain_repairs_the_last_copy_on_a_node() {
    the_copy_that_stays_is_repaired("crdt", Node, &["peers", "drain", "--wait"]);
}

#[test]
fn a_removal_repairs_the_last_copy_in_kubo() {
    the_copy_that_stays_is_repaired("raft", Kubo, &["peers", "rm"]);
}

#[test]
fn a_conversion_to_shards_repairs_the_copy_that_stays() {
    let mut fleet = Cluster::start("crdt", &[Node], &[]).unwrap();
    // Both have the blocks, so the shards go to the peer with more room.
    fleet.add_peer(Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "100MB")]).unwrap();
    let peer = &fleet.members[0];
    let content = marked_file(peer);
    let cid = script(peer, "ctl add -Q --wait --wait-timeout 2m file").ok();
    fleet.members.iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
    rot(peer);
    script(peer, &format!("ctl pin add --shard --shard-size 600KB --replication 1 {cid}")).ok();
    until_ok(peer, &format!("service state export >pins.json; ! grep '\"cid\":\"{cid}' pins.json"));
    let other = &fleet.members[1];
    other
        .until("its copy is gone", || other.ctl(&["ipfs", "gc"]).map(|_| other.own_blocks(&cid).is_err()))
        .unwrap();
    assert!(peer.get(&format!("/ipfs/{cid}"), &[]).unwrap().body == content);
}

#[test]
fn adding_the_original_repairs_every_holder() {
    let fleet = Cluster::start("crdt", &[Node, Kubo], &[]).unwrap();
    let content = marked_file(&fleet.members[0]);
    let cid = script(&fleet.members[0], "ctl add -Q --wait --wait-timeout 2m file").ok();
    // Nobody has the blocks; only the peer that answers the offers has; only that peer receives them.
    for (rotten, flags) in [(0.., ""), (1.., ""), (0.., "--full --local")] {
        fleet.members.iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
        fleet.members[rotten].iter().for_each(rot);
        assert_eq!(script(&fleet.members[0], &format!("rm -rf cache; ctl add -Q {flags} file")).ok(), cid);
        for peer in &fleet.members {
            peer.until("the copy is intact", || Ok(peer.stored(&cid).is_ok_and(|stored| stored == content)))
                .unwrap();
        }
    }
}
