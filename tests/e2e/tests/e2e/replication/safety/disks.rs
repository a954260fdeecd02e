//! Verdicts about peers whose disks fail.

use super::{BRISK, until_drain, until_safe};
use cluster_testkit::{
    cluster::{Cluster, health},
    content::random_bytes,
    files::files_below,
    own_network::OwnNetwork,
    peer::{Holder, TestPeer},
};
use std::{fs, path::PathBuf, process::Command};

const FILES: u64 = 12;

fn blocks_of(peer: &TestPeer) -> PathBuf {
    peer.ipfs
        .kubo
        .as_ref()
        .map_or_else(|| peer.peer.base().to_owned(), |kubo| kubo.repo_path())
        .join("blocks")
}

fn a_drain_moves_what_is_left_of_a_rotten_folder(consensus: &'static str, holder: Holder) {
    let mut fleet = Cluster::start(consensus, &[holder, holder], &BRISK).unwrap();
    let leaving = fleet.id(1).to_owned();
    let folder = fleet.members[1].path("folder");
    let contents = Vec::from_iter((0..FILES).map(|number| random_bytes(number, 20_000)));
    fs::create_dir(&folder).unwrap();
    contents
        .iter()
        .enumerate()
        .for_each(|(number, bytes)| fs::write(folder.join(number.to_string()), bytes).unwrap());
    let cid = fleet.members[1].add(&folder, &["--rmin=1", "--rmax=1", "--wait"]).unwrap();
    let rotten = files_below(&blocks_of(&fleet.members[1])).unwrap().into_iter().filter_map(|file| {
        let mut bytes = fs::read(&file).ok()?;
        let place = bytes.windows(64).position(|window| window == &contents[3][..64])?;
        bytes[place] ^= 1;
        fs::write(file, bytes).ok()
    });
    assert_eq!(rotten.count(), 1);

    fleet.ctl(&["peers", "drain", &leaving]);
    let drain = until_drain(&fleet.members[0], &leaving, |drain| drain.safe_to_switch_off);
    assert!(drain.problems[0].cause.contains("no running peer has the block"), "{drain:?}");
    assert_eq!(drain.problems[0].example.as_ref().unwrap().as_str(), cid);
    fleet.members.pop();
    // Kubo's own collection does not wait for the peer.
    match &fleet.members[0].ipfs.kubo {
        Some(kubo) => drop(kubo.ipfs(&["repo", "gc"])),
        None => drop(fleet.ctl(&["ipfs", "gc", "--local"])),
    }
    for (number, content) in contents.iter().enumerate().filter(|(number, _)| *number != 3) {
        assert!(
            fleet.members[0].get(&format!("/ipfs/{cid}/{number}"), &[]).unwrap().body == *content,
            "{number}"
        );
    }
    assert_eq!(health(&fleet.members[0]).unwrap().no_copy, 1);
}

#[test]
fn a_rotten_folder_leaves_a_node() {
    a_drain_moves_what_is_left_of_a_rotten_folder("raft", Holder::Node);
}

#[test]
fn a_rotten_folder_leaves_a_kubo() {
    a_drain_moves_what_is_left_of_a_rotten_folder("crdt", Holder::Kubo);
}

#[test]
fn a_node_whose_files_are_deleted_confirms_nothing() {
    let mut fleet = Cluster::start("crdt", &[Holder::Node, Holder::Node], &BRISK).unwrap();
    let cids = fleet.add(3, -1, &[]);
    cids.iter().for_each(|cid| fleet.members.iter().for_each(|peer| peer.until_pinned(cid).unwrap()));
    until_safe(&fleet.members[0]);
    let leaving = fleet.id(0).to_owned();
    fleet.ctl(&["peers", "drain", "--wait", &leaving]);

    fs::remove_dir_all(blocks_of(&fleet.members[1])).unwrap();
    assert!(!until_drain(&fleet.members[0], &leaving, |_| true).safe_to_switch_off);
    assert_eq!(
        health(&fleet.members[0]).unwrap().at_factor,
        3,
        "a pin on every peer needs only the running ones"
    );
    assert_eq!(health(&fleet.members[0]).unwrap().survives_losses, Some(0));

    fleet.members[1].peer.kill().and_then(|()| fleet.members[1].peer.start()).unwrap();
    until_drain(&fleet.members[0], &leaving, |drain| drain.safe_to_switch_off);
    cids.iter().for_each(|cid| drop(fleet.members[1].own_blocks(cid).unwrap()));
}

/// Runs a line of shell, in which `$0` is the folder with the blocks of `peer`.
fn on_disk_of(peer: &TestPeer, line: &str) {
    assert!(Command::new("sh").args(["-c", line]).arg(blocks_of(peer)).status().unwrap().success(), "{line}");
}

#[test]
#[ignore = "needs namespaces"]
fn a_drain_waits_while_the_other_disk_is_full_read_only_or_unmounted() {
    // There the test may mount file systems.
    let Some(_mounts) = OwnNetwork::enter().unwrap() else { return };
    let mut fleet = Cluster::start("crdt", &[Holder::Node, Holder::Node], &BRISK).unwrap();
    let leaving = fleet.id(0).to_owned();
    fleet.members[1].peer.stop().unwrap();
    on_disk_of(
        &fleet.members[1],
        "mv $0 $0.old && mkdir $0 $0.disk && mount -t tmpfs -o size=100m none $0.disk && cp -a $0.old/. $0.disk && \
         mount --bind $0.disk $0",
    );
    for (fault, remedy) in [
        ("mount --bind -o ro $0.disk $0", "umount --lazy $0"),
        ("! cat /dev/zero 2>/dev/null >$0/filler", "rm $0/filler"),
        ("umount --lazy $0", "mount --bind $0.disk $0"),
    ] {
        fleet.members[1].peer.start().unwrap();
        let cid = fleet.add(1, 1, &[0]).remove(0);
        fleet.members[0].until_pinned(&cid).unwrap();
        until_safe(&fleet.members[1]);
        // A drain that begins after the fault may be refused outright.
        fleet.ctl(&["repair", "pause"]);
        fleet.ctl(&["peers", "drain", &leaving]);
        on_disk_of(&fleet.members[1], fault);
        fleet.ctl(&["repair", "resume"]);
        let drain = until_drain(&fleet.members[0], &leaving, |drain| {
            drain.safe_to_switch_off || !drain.problems.is_empty()
        });
        assert!(!drain.safe_to_switch_off, "{fault}: {drain:?}");

        on_disk_of(&fleet.members[1], remedy);
        until_drain(&fleet.members[0], &leaving, |drain| drain.safe_to_switch_off);
        fleet.members[1].peer.kill().and_then(|()| fleet.members[1].peer.start()).unwrap();
        fleet.assert_readable(1);
        fleet.ctl(&["peers", "undrain", &leaving]);
        fleet.members[1].peer.stop().unwrap();
    }
}
