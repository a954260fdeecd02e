//! Tests that the scrub finds damaged blocks, and that they are repaired from another peer.

use crate::replication::copies::{MIB, put};
use cluster_testkit::{
    cluster::{Cluster, health},
    files::files_below,
    peer::Holder::{Kubo, Node},
};
use std::fs;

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
