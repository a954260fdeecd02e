//! Tests disks that are late, secretly full, or taken from a dead peer (`docs/reference/disks.md`).

use super::several_disks::{DISKS, OFTEN, add, go_on, three_peers, until_collected, until_disk, until_says};
use crate::replication::copies::MIB;
use cluster_e2e::operator::{Ran, ctl};
use cluster_testkit::{
    cluster::{Cluster, health, upload},
    content::random_bytes,
    own_network::OwnNetwork,
    peer::{Holder::Node, LIMIT, TestPeer},
};
use std::{fs, process::Command};

/// File systems in memory, for a test that has mounts of its own.
struct Mounts(tempfile::TempDir);

impl Mounts {
    /// Each disk is also at `<name>.disk`, from where it can be mounted again.
    fn new<const N: usize>(names: [&str; N]) -> (Self, [String; N]) {
        let mounts = Self(tempfile::tempdir().unwrap());
        let paths = names.map(|name| {
            mounts.run(&format!("d={name}; mkdir $d $d.disk; mount -t tmpfs -o size=200m none $d.disk; mount --bind $d.disk $d"));
            mounts.0.path().join(name).display().to_string()
        });
        (mounts, paths)
    }

    fn run(&self, line: &str) {
        Ran::of(Command::new("sh").args(["-ec", line]).current_dir(&self.0)).ok();
    }
}

impl Drop for Mounts {
    fn drop(&mut self) {
        _ = Command::new("sh").args(["-c", "umount -l ./*"]).current_dir(&self.0).output();
    }
}

#[test]
#[ignore = "needs namespaces"]
fn pins_wait_for_a_late_disk_until_it_is_back_replaced_or_drained() {
    let Some(_own) = OwnNetwork::enter().unwrap() else { return };
    let (mounts, [a, b]) = Mounts::new(["a", "b"]);
    let mut fleet = three_peers(&[(DISKS, &format!("{a},{b}"))]);
    let [on_a, on_b] = [100, 2 * MIB].map(|size| add(&mut fleet, size, 2));
    let allocations = fleet.allocations();
    let until_awaited = |fleet: &Cluster, cid: &str| {
        until_says(&fleet.members[0], &["status", "--local", cid], "is awaited");
        assert!(matches!(ctl(&fleet.members[1].peer, &["health", "content"]).code, 3 | 4));
        assert!(fleet.members[0].get(&format!("/ipfs/{cid}"), &[]).unwrap().body == fleet.files[cid]);
    };

    fleet.members[0].peer.stop().unwrap();
    mounts.run("umount a b");
    fleet.members[0].peer.start().unwrap();
    until_awaited(&fleet, &on_a);
    until_awaited(&fleet, &on_b);
    mounts.run("mount --bind a.disk a; mount --bind b.disk b");
    fleet.until_whole("");

    mounts.run("umount -l a");
    until_awaited(&fleet, &on_a);
    assert!(fleet.ctl(&["disks", "drain", "--wait", &a]).contains("safe to remove"));
    mounts.run("umount -l b; mount -t tmpfs -o size=200m none b");
    until_awaited(&fleet, &on_b);
    fleet.ctl(&["disks", "replace", &b]);
    until_disk(&fleet.members[0], &b, |disk| disk.status == "ok");
    assert_eq!(fleet.allocations(), allocations);
    fleet.members[0].until_offers(3).unwrap();
    go_on(&mut fleet, 2);
}

#[test]
#[ignore = "needs namespaces"]
fn a_start_waits_for_the_mount_of_the_store_or_of_the_nodes_own_folder() {
    let Some(_own) = OwnNetwork::enter().unwrap() else { return };
    mount_late("CLUSTER_EMBEDDED_FOLDER", "mounted-folder");
    mount_late("CLUSTER_FJALL_FOLDER", "mounted-store");
}

fn mount_late(variable: &str, record: &str) {
    let (mounts, [a]) = Mounts::new(["a"]);
    let mut peer = TestPeer::start(Node, &[(variable, &format!("{a}/folder"))]).unwrap();
    let cid = upload(&peer, &[random_bytes(1, 100)], "").remove(0);
    let give_up = format!("rm {}/{record}", peer.peer.base().display());
    for (remedy, is_whole) in [("mount --bind a.disk a", true), (&give_up, false)] {
        peer.peer.stop().unwrap();
        mounts.run("umount a");
        let doctor = String::from_utf8(peer.peer.command(&["doctor"]).unwrap().stdout).unwrap();
        assert!(doctor.contains("is not mounted"), "{doctor}");
        assert_eq!(peer.peer.run(&["state", "export"]).is_err(), record == "mounted-store");
        let warnings = |peer: &TestPeer| peer.peer.log_text().matches(record).count();
        let before = warnings(&peer);
        peer.peer.launch().unwrap();
        peer.until("it waits", || Ok(warnings(&peer) > before)).unwrap();
        assert_eq!(fs::read_dir(&a).unwrap().count(), 0);
        mounts.run(remedy);
        peer.peer.until_it_answers().unwrap();
        assert_eq!(peer.own_blocks(&cid).is_ok() && peer.ctl(&["pin", "ls", &cid]).is_ok(), is_whole);
    }

    // The peer runs without the disk, and writes nothing to it when it is mounted.
    assert_eq!(fs::read_dir(&a).unwrap().count(), 0);
    mounts.run("mount --bind a.disk a; cp -a a/folder untouched");
    upload(&peer, &[random_bytes(2, 100)], "");
    peer.peer.stop().unwrap();
    mounts.run("diff -r a/folder untouched");
    peer.peer.start().unwrap();
    assert!(peer.own_blocks(&cid).is_ok() && peer.ctl(&["pin", "ls", &cid]).is_ok());
    peer.peer.stop().unwrap();
    mounts.run("umount a");
    assert!(String::from_utf8(peer.peer.command(&["doctor"]).unwrap().stdout).unwrap().contains(record));
}

#[test]
#[ignore = "needs namespaces"]
fn a_pin_leaves_a_disk_that_is_full_although_it_reports_room() {
    let Some(_own) = OwnNetwork::enter().unwrap() else { return };
    let (mounts, [a, b]) = Mounts::new(["a", "b"]);
    let mut fleet = three_peers(&[(DISKS, &a)]);
    let cid = fleet.add(1, 1, &[1]).remove(0);
    // The root, the marker, the folder of the packs and its stamp.
    mounts.run("mount --options-mode ignore -o remount,nr_inodes=4 a.disk");
    let holders = format!("--allocations={},{}", fleet.id(0), fleet.id(1));
    fleet.ctl(&["pin", "add", "--rmin=2", "--rmax=2", &holders, &cid]);
    fleet.until_whole(fleet.id(0));
    until_disk(&fleet.members[0], &a, |disk| disk.status == "ok" && disk.free == 0);
    mounts.run("mount --options-mode ignore -o remount,nr_inodes=99 a.disk");
    until_disk(&fleet.members[0], &a, |disk| disk.free > 0);
    fleet.members[0].until_offers(3).unwrap();
    add(&mut fleet, MIB, 2);

    let peer = &mut fleet.members[0];
    peer.peer.set_variable(DISKS, &format!("{a},{b}"));
    peer.peer.stop().and_then(|()| peer.peer.start()).and_then(|()| peer.until_offers(3)).unwrap();
    assert!(fleet.ctl(&["disks", "drain", "--wait", &a]).contains("safe to remove"));
    mounts.run("umount -l a");
    go_on(&mut fleet, 2);
}

#[test]
#[ignore = "needs namespaces"]
fn a_pin_leaves_a_peer_whose_store_is_full() {
    let Some(_own) = OwnNetwork::enter().unwrap() else { return };
    let (mounts, [a]) = Mounts::new(["a"]);
    let mut fleet = Cluster::start("crdt", &[Node; 2], &OFTEN).unwrap();
    fleet.add_peer(Node, &[&OFTEN[..], &[("CLUSTER_FJALL_FOLDER", &format!("{a}/store"))]].concat()).unwrap();
    let cid = fleet.add(1, 1, &[0]).remove(0);
    fleet.until_whole("");
    mounts.run("head -c 200M /dev/zero >a/filler || true");
    // So large that the pin does not fit into the journal's last page.
    let metadata = format!("--metadata=filler={}", data_encoding::HEXLOWER.encode(&random_bytes(1, 3000)));
    let holders = format!("--allocations={},{}", fleet.id(0), fleet.id(2));
    fleet.ctl(&["pin", "add", "--no-status", "--rmin=2", "--rmax=2", &holders, &metadata, &cid]);
    fleet.members[1].until_pinned(&cid).unwrap();
    let doctor = String::from_utf8(fleet.members[2].peer.command(&["doctor"]).unwrap().stdout).unwrap();
    assert!(doctor.contains("refuses writes"), "{doctor}");
    mounts.run("rm a/filler");
    until_says(&fleet.members[2], &["--enc=json", "pin", "ls", &cid], "filler");
}

#[test]
fn content_of_a_dead_peer_is_kept_however_it_has_come() {
    let folder = tempfile::tempdir().unwrap();
    let disk = folder.path().to_str().unwrap();
    let mut fleet = Cluster::start("crdt", &[Node, Node], &OFTEN).unwrap();
    fleet.members[0].limit = LIMIT;
    fleet.add_peer(Node, &[&OFTEN[..], &[(DISKS, disk)]].concat()).unwrap();
    let cids = fleet.add(3, 1, &[2]);
    let [uploaded, removed, moved] = [0, 1, 2].map(|at| &cids[at]);
    let dead = fleet.id(2).to_owned();
    fleet.until_whole("");
    let peer = &mut fleet.members[0];
    peer.peer.set_variable(DISKS, &format!("blocks,{disk}"));
    peer.peer.stop().and_then(|()| peer.peer.start()).and_then(|()| peer.until_offers(3)).unwrap();
    fleet.members.pop();

    let peer = &fleet.members[0];
    upload(peer, std::slice::from_ref(&fleet.files[uploaded]), "no-pin=true&local=true");
    until_says(peer, &["status", "--local", uploaded], "Surplus");
    until_says(peer, &["disks", "ls", "--local"], "delete its file cluster-disk");
    fs::remove_file(folder.path().join("cluster-disk")).unwrap();
    fleet.ctl(&["disks", "replace", disk]);
    fleet.ctl(&["ipfs", "gc", "--local"]);
    assert!(cids.iter().all(|cid| peer.own_blocks(cid).is_ok()));
    peer.until("the copies count", || Ok(health(peer)?.no_copy == 0)).unwrap();

    fleet.ctl(&["pin", "rm", removed]);
    until_collected(peer, removed);
    peer.until_offers(2).unwrap();
    fleet.ctl(&["pin", "add", "--rmin=1", "--rmax=1", "--allocations", fleet.id(1), moved]);
    until_collected(peer, moved);
    fleet.files.remove(removed);
    fleet.ctl(&["peers", "rm", "--forget", &dead]);
    fleet.until_whole(&dead);
    go_on(&mut fleet, 1);
}

#[test]
fn the_own_folder_of_a_dead_peer_is_taken_over_without_its_index() {
    let mut fleet = Cluster::start("crdt", &[Node, Node], &OFTEN).unwrap();
    let cid = fleet.add(1, 1, &[1]).remove(0);
    fleet.until_whole("");
    fleet.members[1].peer.stop().unwrap();
    let folder = fleet.members[1].peer.base().join("blocks");
    let peer = &mut fleet.members[0];
    peer.peer.set_variable(DISKS, &format!("blocks,{}", folder.display()));
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    until_says(peer, &["disks", "ls", "--local"], "move its `index` away");
    fs::rename(folder.join("index"), peer.path("index")).unwrap();
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    until_says(peer, &["status", "--local", &cid], "Surplus");
    assert!(peer.own_blocks(&cid).is_ok());
}
