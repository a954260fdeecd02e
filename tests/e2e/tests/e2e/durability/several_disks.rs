//! Tests a peer whose disks are unplugged, replaced or drained, or hang (`docs/reference/disks.md`).

use crate::replication::copies::MIB;
use cluster_client::api_types::Disk;
use cluster_e2e::{
    metrics::scrape,
    operator::{ctl, json, until_ran},
};
use cluster_testkit::{
    cluster::{Cluster, upload},
    content::random_bytes,
    failing_disk::FailingDisk,
    peer::{Holder::Node, LIMIT, TestPeer},
    ports::{free_ports, loopback},
    programs::Programs,
    removable_disk::RemovableDisk,
};
use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

pub(super) const DISKS: &str = "CLUSTER_EMBEDDED_DISKS";
const SHORT_TIMEOUT: (&str, &str) = ("CLUSTER_EMBEDDED_DISKTIMEOUT", "4s");
const SHORT_GRACE: (&str, &str) = ("CLUSTER_REPINGRACEPERIOD", "3s");
pub(super) const OFTEN: [(&str, &str); 4] = [
    ("CLUSTER_MONITORPINGINTERVAL", "2s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
    ("CLUSTER_DISK_METRICTTL", "6s"),
    ("CLUSTER_PINRECOVERINTERVAL", "2s"),
];

fn mount() -> (RemovableDisk, String) {
    let disk = RemovableDisk::mount().unwrap();
    let path = disk.folder().display().to_string();
    (disk, path)
}

/// Starts three peers. Only the first has `environment`.
pub(super) fn three_peers(environment: &[(&str, &str)]) -> Cluster {
    let mut fleet = Cluster::start("crdt", &[Node], &[&OFTEN, environment].concat()).unwrap();
    fleet.members[0].limit = LIMIT;
    (0..2).for_each(|_| fleet.add_peer(Node, &OFTEN).unwrap());
    fleet
}

/// Adds a file to the first `factor` peers. On each, it goes to the first of the disks that are least full.
pub(super) fn add(fleet: &mut Cluster, size: usize, factor: usize) -> String {
    let content = random_bytes((fleet.files.len() as u64) << 32, size);
    let holders = Vec::from_iter((0..factor).map(|number| fleet.id(number))).join(",");
    let query = format!("replication={factor}&user-allocations={holders}");
    let cid = upload(&fleet.members[0], std::slice::from_ref(&content), &query).remove(0);
    fleet.members[..factor].iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
    fleet.files.insert(cid.clone(), content);
    cid
}

/// The day after a recovery: pins, unpins, collects garbage, backs up, restarts, and reads all back from `factor` holders.
pub(super) fn go_on(fleet: &mut Cluster, factor: usize) {
    let removed = [(); 2].map(|()| add(fleet, MIB, factor))[1].clone();
    fleet.ctl(&["pin", "rm", &removed]);
    fleet.files.remove(&removed);
    fleet.until_whole("");
    let peer = &mut fleet.members[0];
    until_collected(peer, &removed);
    let [state, content] = ["backup.age", "backup"].map(|name| peer.path(name).display().to_string());
    peer.ctl(&["backup", &state]).and_then(|_| peer.peer.run(&["ipfs", "backup", &content])).unwrap();
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    fleet.until_whole("");
    fleet.assert_readable(factor);
}

#[track_caller]
pub(super) fn until_collected(peer: &TestPeer, cid: &str) {
    let is_gone = || Ok(peer.ctl(&["ipfs", "gc", "--local"]).is_ok() && peer.own_blocks(cid).is_err());
    peer.until("its blocks are collected", is_gone).unwrap();
}

#[track_caller]
fn assert_served(fleet: &Cluster, cid: &str) {
    let read = fleet.members[0].get(&format!("/ipfs/{cid}"), &[]).unwrap();
    assert!(read.body == fleet.files[cid], "status {}\n{}", read.status, fleet.logs());
}

/// Waits until `peer` lists only one disk at `path`, and `holds` is true of it.
#[track_caller]
pub(super) fn until_disk(peer: &TestPeer, path: &str, holds: impl Fn(&Disk) -> bool) {
    let listed = || {
        let disks: Vec<Disk> = serde_json::from_value(json(peer, "/disks?local=true")).unwrap();
        Vec::from_iter(disks.into_iter().filter(|disk| disk.path.ends_with(path)))
    };
    let waited = peer.until(path, || Ok(matches!(&listed()[..], [disk] if holds(disk))));
    assert!(waited.is_ok(), "{:?}\n{waited:?}", listed());
}

#[track_caller]
pub(super) fn until_says(peer: &TestPeer, arguments: &[&str], text: &str) {
    until_ran(peer, text, || ctl(&peer.peer, arguments), |ran| ran.out.contains(text));
}

#[track_caller]
fn assert_doctor_names(peer: &TestPeer, path: &str) {
    let said = String::from_utf8(peer.peer.command(&["doctor"]).unwrap().stdout).unwrap();
    assert!(said.contains(&format!("the disk {path} has failed")), "{said}");
}

#[test]
#[ignore = "needs root, bindfs"]
fn an_unplugged_disk_is_named_fetched_again_and_replaced() {
    let (mut disk, path) = mount();
    let [port] = free_ports().unwrap();
    let mut fleet = three_peers(&[
        (DISKS, &format!("{path},blocks")),
        SHORT_GRACE,
        ("CLUSTER_METRICS_ENABLESTATS", "true"),
        ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &loopback(port)),
    ]);
    let has_failed = || scrape(port)[&format!("ipfscluster_node_disk_failed{{disk=\"{path}\"}}")] > 0.0;
    let cids = [(); 2].map(|()| add(&mut fleet, MIB, 2));
    let [peer, _, other] = &mut fleet.members[..] else { unreachable!() };
    until_disk(peer, &path, |disk| disk.bytes > MIB as u64);
    ctl(&peer.peer, &["disks", "replace", &path]).fails_with("still mounted");

    disk.unplug().unwrap();
    until_says(other, &["disks", "ls"], &format!("{path} | FAILED"));
    until_says(other, &["health", "content"], &format!("the disk {path} of"));
    assert_doctor_names(peer, &path);
    assert!(has_failed());
    peer.until("it has all blocks again", || Ok(cids.iter().all(|cid| peer.own_blocks(cid).is_ok())))
        .unwrap();

    peer.peer.stop().unwrap();
    assert_doctor_names(peer, &path);
    peer.peer.start().unwrap();
    until_disk(peer, &path, |disk| disk.status == "failed");
    assert_eq!(fs::read_dir(&path).unwrap().count(), 0);

    disk.plug_in_empty().unwrap();
    peer.ctl(&["disks", "replace", &path]).unwrap();
    until_disk(peer, &path, |disk| disk.status == "ok" && disk.bytes < MIB as u64);
    assert!(!has_failed());
    peer.until_offers(3).unwrap();
    add(&mut fleet, MIB, 2);
    until_disk(&fleet.members[0], &path, |disk| disk.bytes > MIB as u64);
    go_on(&mut fleet, 2);
}

#[test]
#[ignore = "needs root, bindfs"]
fn without_room_the_pins_of_an_unplugged_disk_move() {
    let (mut disk, large) = mount();
    let (_kept, small) = mount();
    let mut fleet = three_peers(&[(DISKS, &format!("{large}=64MB,{small}=16MB")), SHORT_GRACE]);
    add(&mut fleet, 10 * MIB, 2);
    disk.unplug().unwrap();
    fleet.until_whole(fleet.id(0));
    fleet.assert_readable(2);
}

#[test]
#[ignore = "needs root, bindfs"]
fn the_pins_of_a_peer_that_has_lost_all_its_disks_move() {
    let (mut disk, path) = mount();
    let mut fleet = three_peers(&[(DISKS, &path), SHORT_GRACE]);
    for size in [100, MIB, 10 * MIB] {
        add(&mut fleet, size, 2);
    }
    disk.unplug().unwrap();
    fleet.until_whole(fleet.id(0));
    fleet.assert_readable(2);
}

#[test]
#[ignore = "needs root, bindfs"]
fn a_disk_that_hangs_spares_the_other_and_comes_back_whole() {
    let (disk, path) = mount();
    let (_other, other) = mount();
    let mut fleet = three_peers(&[(DISKS, &format!("{path},{other}")), SHORT_TIMEOUT]);
    let [only_here, on_other, copied] =
        [(1, 1), (3, 1), (1, 2)].map(|(size, factor)| add(&mut fleet, size * MIB, factor));
    let peer = &fleet.members[0];
    until_disk(peer, &path, |disk| disk.bytes / MIB as u64 == 2);

    let hang = disk.hang().unwrap();
    std::thread::scope(|scope| {
        // More readers than a disk has threads.
        for _ in 0..8 {
            scope.spawn(|| assert_served(&fleet, &copied));
        }
        until_disk(peer, &path, |disk| {
            assert_served(&fleet, &on_other);
            disk.error.contains("has not answered")
        });
    });
    assert_served(&fleet, &copied);
    peer.until("the lost copy is not confirmed", || {
        Ok(!peer.ctl(&["status", &only_here])?.contains(": PINNED"))
    })
    .unwrap();
    add(&mut fleet, MIB, 1);

    drop(hang);
    until_disk(&fleet.members[0], &path, |disk| disk.status == "ok");
    fleet.until_whole("");
    fleet.files.keys().for_each(|cid| assert_served(&fleet, cid));
}

#[test]
#[ignore = "needs root, bindfs"]
fn a_peer_whose_own_folder_hangs_answers_and_reads_from_others() {
    let (disk, path) = mount();
    let path = format!("{path}/blocks");
    let mut fleet = three_peers(&[("CLUSTER_EMBEDDED_FOLDER", &path), SHORT_TIMEOUT]);
    let cid = add(&mut fleet, 2 * MIB, 2);
    let [peer, _, other] = &fleet.members[..] else { unreachable!() };

    let hang = disk.hang().unwrap();
    assert_served(&fleet, &cid);
    until_says(other, &["health", "content"], &format!("the disk {path} of"));
    assert_served(&fleet, &cid);
    assert!(fleet.ctl(&["pin", "ls"]).contains(&cid));
    assert_doctor_names(peer, &path);
    other.until_offers(2).unwrap();
    let status = || json(other, &format!("/pins/{cid}"))["peer_map"][fleet.id(0)]["status"].clone();
    let noticed = peer.until("its copy no longer counts as pinned", || Ok(status() != "pinned"));
    let health = ctl(&other.peer, &["health", "content"]);
    assert!(matches!(health.code, 3 | 4), "{health:?}");

    drop(hang);
    other.until_offers(3).unwrap();
    fleet.until_whole("");
    fleet.assert_readable(2);
    noticed.unwrap();
}

#[test]
fn a_drain_and_its_command_outlast_a_kill() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [old, new] = folders.each_ref().map(|folder| folder.path().to_str().unwrap());
    let mut cluster = <Cluster>::new(&[]).unwrap();
    cluster.template.init =
        vec!["--disk", format!("{old}=64MB").leak(), "--disk", format!("{new}=16MB").leak()];
    let mut peer = cluster.make(Node, &[]).unwrap().started().unwrap();
    peer.until_offers(1).unwrap();
    let content = [random_bytes(1, 18 * MIB)];
    let cid = upload(&peer, &content, "").remove(0);
    peer.until_pinned(&cid).unwrap();

    let mut drain = Command::new("timeout");
    drain.arg("120").arg(Programs::build().unwrap().ctl).args([
        "--host",
        peer.peer.rest(),
        "disks",
        "drain",
        "--wait",
        old,
    ]);
    let mut drain = drain.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut progress = BufReader::new(drain.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(progress.any(|line| line.contains("draining")));
    // The lack of room holds the drain halfway, however fast the machine is.
    until_says(&peer, &["disks", "ls"], "keep it: the other disks have no room");
    until_disk(&peer, new, |disk| disk.bytes > MIB as u64);
    peer.peer.kill().unwrap();
    peer.peer.set_variable(DISKS, &format!("{old}=64MB,{new}=64MB"));
    peer.peer.start().unwrap();
    let ended = drain.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&ended.stdout);
    assert!(ended.status.success() && !said.contains("safe to remove"), "{ended:?} {:?}", progress.last());
    // All temporary folders are on one device.
    assert!(["identity", "store", "index", new].iter().all(|what| said.contains(what)), "{said}");

    fs::remove_dir_all(old).unwrap();
    peer.peer.kill().and_then(|()| peer.peer.start()).unwrap();
    peer.until_pinned(&cid).unwrap();
    assert!(peer.get(&format!("/ipfs/{cid}"), &[]).unwrap().body == content[0]);
}

#[test]
#[ignore = "needs loop-devices"]
fn a_dead_device_confirms_nothing_from_the_kernels_cache() {
    let disk = FailingDisk::mount().unwrap();
    let path = disk.folder().display().to_string();
    let mut fleet = three_peers(&[(DISKS, &path)]);
    let [_, removed] = [(); 2].map(|()| add(&mut fleet, MIB, 1));
    let [peer, other, _] = &fleet.members[..] else { unreachable!() };
    peer.ctl(&["pin", "rm", &removed]).unwrap();
    peer.until("all is safe", || Ok(ctl(&peer.peer, &["health", "content"]).code == 0)).unwrap();

    disk.die().unwrap();
    until_says(peer, &["health", "content"], &format!("the disk {path} of"));
    let listed = peer.ctl(&["pin", "ls", "--removed"]).unwrap();
    assert!(listed.contains(&removed) && !listed.contains("GONE"), "{listed}");
    peer.peer.freeze(true).unwrap();
    let listed = ctl(&other.peer, &["disks", "ls"]);
    assert!(listed.err.contains(&format!("the disks of {} are not known", peer.peer.id())), "{listed:?}");
}
