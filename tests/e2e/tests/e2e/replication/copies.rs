//! Tests that ordinary acts lose no copy, by reading the bytes back after garbage was collected.

use cluster_e2e::operator::json;
use cluster_testkit::{
    content::random_bytes,
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, TestPeer, port_in},
};
use serde_json::{Value, json};
use std::{fs, process::Command};

pub(crate) const MIB: usize = 1 << 20;

/// A node with this setting has room for about 7 MiB, beside its reserve. `storage_max` cannot be that low.
pub(crate) const SMALL: (&str, &str) = ("CLUSTER_EMBEDDED_DISKS", "blocks=16MB");

/// The size of a file that does not fit on a [`SMALL`] node.
pub(crate) const TOO_LARGE: usize = 10 * MIB;

pub(crate) fn allocations(peer: &TestPeer, cid: &str) -> Value {
    json(peer, &format!("/allocations/{cid}"))["allocations"].clone()
}

/// Adds a file to `holder` alone, and returns its CID and its blocks.
pub(crate) fn put(holder: &TestPeer, seed: u64, size: usize) -> (String, Vec<u8>) {
    holder
        .until("the peer offers space", || {
            Ok(String::from_utf8(holder.rest("GET", "/monitor/metrics/freespace")?.body)?
                .contains(holder.peer.id()))
        })
        .unwrap();
    fs::write(holder.path("file"), random_bytes(seed, size)).unwrap();
    let options = ["--rmin", "1", "--rmax", "1", "--allocs", holder.peer.id()];
    let cid = holder.add(&holder.path("file"), &options).unwrap();
    holder.until_pinned(&cid).unwrap();
    let blocks = holder.own_blocks(&cid).unwrap();
    assert!(blocks.len() > size);
    (cid, blocks)
}

fn pin(through: &TestPeer, cid: &str, options: &[&str]) {
    through
        .until("the pin is known", || Ok(through.rest("GET", &format!("/allocations/{cid}"))?.status == 200))
        .unwrap();
    through.ctl(&[&["pin", "add", "--no-status"], options, &[cid]].concat()).unwrap();
}

fn assert_survives(holder: &TestPeer, cid: &str, blocks: &[u8]) {
    holder.ctl(&["ipfs", "gc", "--local"]).unwrap();
    assert!(holder.own_blocks(cid).unwrap() == blocks);
}

fn edits_keep_the_holder(consensus: &'static str) {
    let briefly = ("CLUSTER_DISK_METRICTTL", "4s");
    let small = TestPeer::start_with_consensus(consensus, Holder::Node, &[SMALL, briefly]).unwrap();
    let mut holder = small.add_peer(Holder::Node, &[briefly]).unwrap();
    let (cid, blocks) = put(&holder, 1, TOO_LARGE);
    let holders = json!([holder.peer.id()]);
    holder.peer.stop().unwrap();
    holder.peer.set_variable(SMALL.0, SMALL.1);
    holder.peer.start().unwrap();
    small.until_offers(1).unwrap();
    pin(&small, &cid, &["--replication", "1", "--name", "holiday"]);
    assert_eq!(allocations(&small, &cid), holders, "the holder is full");

    holder.until_status(&cid, "holiday").unwrap();
    holder.until_pinned(&cid).unwrap();
    pin(&small, &cid, &["--replication", "2"]);
    assert_eq!(allocations(&small, &cid), json!([holder.peer.id(), small.peer.id()]));
    holder.until_status(&cid, small.peer.id()).unwrap();
    holder.until_pinned(&cid).unwrap();
    pin(&small, &cid, &["--replication", "1"]);
    assert_eq!(allocations(&small, &cid), holders, "the incomplete copy goes");
    assert_survives(&holder, &cid, &blocks);
}

#[test]
fn edits_keep_the_holder_with_the_merkle_crdt() {
    edits_keep_the_holder("crdt");
}

#[test]
fn edits_keep_the_holder_with_raft() {
    edits_keep_the_holder("raft");
}

#[test]
fn a_holder_that_returns_late_keeps_its_copy_until_the_new_holder_has_one() {
    let hasty = [
        ("CLUSTER_REPINGRACEPERIOD", "1s"),
        ("CLUSTER_MONITORPINGINTERVAL", "1s"),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "500ms"),
        ("CLUSTER_DISK_METRICTTL", "2s"),
        ("CLUSTER_PINRECOVERINTERVAL", "1s"),
    ];
    let mut small = TestPeer::start(Holder::Node, &[&hasty[..], &[SMALL]].concat()).unwrap();
    let mut holder = small.add_peer(Holder::Node, &hasty).unwrap();
    let (cid, blocks) = put(&holder, 2, TOO_LARGE);
    small.until_status(&cid, "\"remote\"").unwrap();
    holder.peer.stop().unwrap();
    small
        .until("the pin is stuck", || {
            Ok(small.peer.log_text().contains("no running peer has a complete copy"))
        })
        .unwrap();
    assert_eq!(
        allocations(&small, &cid),
        json!([holder.peer.id()]),
        "the planner moves nothing without a source"
    );
    small.until_offers(1).unwrap();
    pin(&small, &cid, &["--replication", "1"]);
    assert_eq!(allocations(&small, &cid), json!([small.peer.id()]));
    // Otherwise the pin would move back, as it does not fit.
    small.ctl(&["repair", "pause"]).unwrap();
    holder.peer.start().unwrap();
    holder.until_status(&cid, "\"surplus\"").unwrap();
    small.until_status(&cid, "\"pin_error\"").unwrap();
    let shows = |status: String| status.contains("REMOTE") && status.contains("Surplus copy: kept until");
    small
        .until("the surplus copy is shown", || {
            Ok(shows(small.ctl(&["status", &cid])?) && shows(small.ctl(&["status"])?))
        })
        .unwrap();
    assert_survives(&holder, &cid, &blocks);

    small.peer.stop().unwrap();
    small.peer.set_variable(SMALL.0, "blocks=500MB");
    holder.peer.stop().unwrap();
    for peer in [&mut holder, &mut small] {
        peer.peer.start().unwrap();
    }
    holder
        .until("the copy is released", || Ok(!holder.ctl(&["status", "--local"])?.contains("Surplus")))
        .unwrap();
    assert_survives(&small, &cid, &blocks);
}

#[test]
fn kubo_unpins_a_moved_pin_only_when_the_other_kubo_has_it() {
    let first = TestPeer::start_with_consensus("raft", Holder::Kubo, &[]).unwrap();
    let second = first.add_peer(Holder::Kubo, &[]).unwrap();
    let (cid, blocks) = put(&first, 3, 2 * MIB);
    first.until_offers(2).unwrap();
    let from = first.ipfs.kubo.as_ref().unwrap();
    let to = second.ipfs.kubo.as_ref().unwrap();
    to.pause().unwrap();
    pin(&first, &cid, &["--replication", "2"]);
    pin(&first, &cid, &["--replication", "1", "--allocations", second.peer.id()]);
    first.until_status(&cid, "\"surplus\"").unwrap();
    assert_survives(&first, &cid, &blocks);
    to.resume().unwrap();
    first.until("the copy is unpinned", || Ok(!from.pins("recursive")?.contains(&cid))).unwrap();
    assert_survives(&second, &cid, &blocks);
}

fn removal_copies_first(consensus: &'static str, holder: Holder, flags: &[&str]) {
    let staying = TestPeer::start_with_consensus(consensus, holder, &[]).unwrap();
    let leaving = staying.add_peer(holder, &[]).unwrap();
    let (cid, blocks) = put(&leaving, 4, 8 * MIB);
    staying.until_status(&cid, "\"remote\"").unwrap();
    staying.until_offers(2).unwrap();
    staying.ctl(&[&["peers", "rm"], flags, &[leaving.peer.id()]].concat()).unwrap();
    drop(leaving);
    assert_survives(&staying, &cid, &blocks);
    assert_eq!(allocations(&staying, &cid), json!([staying.peer.id()]));
}

#[test]
fn a_removal_copies_first_with_the_merkle_crdt_and_kubo() {
    removal_copies_first("crdt", Holder::Kubo, &["--forget"]);
}

#[test]
fn a_removal_copies_first_with_raft_and_nodes() {
    removal_copies_first("raft", Holder::Node, &[]);
}

#[test]
fn a_removal_that_would_take_needed_copies_is_refused_unless_it_is_forced() {
    let staying = TestPeer::start(Holder::Node, &[]).unwrap();
    let leaving = staying.add_peer(Holder::Node, &[]).unwrap();
    staying.until_offers(2).unwrap();
    for (seed, factor) in [(5, "2"), (6, "2"), (7, "-1")] {
        let (cid, _) = put(&staying, seed, 1000);
        pin(&staying, &cid, &["--rmin", factor, "--rmax", factor]);
        [&staying, &leaving].iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
    }
    let refusal = staying.ctl(&["peers", "rm", "--forget", leaving.peer.id()]).unwrap_err().to_string();
    assert!(refusal.contains("2 pins are at risk") && refusal.contains("--force"), "{refusal}");
    assert!(staying.ctl(&["peers", "ls"]).unwrap().contains(leaving.peer.id()));
    staying.ctl(&["peers", "rm", "--forget", "--force", leaving.peer.id()]).unwrap();
    assert!(!staying.ctl(&["peers", "ls"]).unwrap().contains(leaving.peer.id()));
}

#[test]
fn a_peer_whose_kubo_is_down_is_not_taken_to_hold_nothing() {
    let staying = TestPeer::start(Holder::Node, &[]).unwrap();
    let mut leaving = staying.add_peer(Holder::Kubo, &[]).unwrap();
    staying.until_offers(2).unwrap();
    let (cid, _) = put(&leaving, 30, 1000);
    staying.until_status(&cid, "\"remote\"").unwrap();
    leaving.ipfs.kubo.as_mut().unwrap().kill().unwrap();
    pin(&leaving, &cid, &["--replication", "1", "--name", "edited"]);
    leaving.until_status(&cid, "\"pin_error\"").unwrap();
    let refusal = staying.ctl(&["peers", "rm", "--forget", leaving.peer.id()]).unwrap_err().to_string();
    assert!(refusal.contains("1 pin is at risk"), "{refusal}");
}

#[test]
fn two_peers_that_are_removed_together_do_not_vouch_for_each_other() {
    let staying = TestPeer::start(Holder::Node, &[]).unwrap();
    let leaving = [(); 2].map(|()| staying.add_peer(Holder::Node, &[]).unwrap());
    leaving[0].until_offers(3).unwrap();
    fs::write(staying.path("file"), random_bytes(31, 4 * MIB)).unwrap();
    let holders = format!("{},{}", leaving[0].peer.id(), leaving[1].peer.id());
    let cid =
        leaving[0].add(&staying.path("file"), &["--rmin", "1", "--rmax", "2", "--allocs", &holders]).unwrap();
    leaving.iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
    staying.until_status(&cid, "\"remote\"").unwrap();
    staying.until_offers(3).unwrap();
    let blocks = leaving[0].own_blocks(&cid).unwrap();
    std::thread::scope(|threads| {
        for peer in &leaving {
            threads.spawn(|| staying.ctl(&["peers", "rm", "--forget", peer.peer.id()]).unwrap());
        }
    });
    drop(leaving);
    assert_survives(&staying, &cid, &blocks);
}

fn shared_blocks_outlast_replacements(consensus: &'static str, holder: Holder) {
    let peer = TestPeer::start_with_consensus(consensus, holder, &[]).unwrap();
    let site = peer.path("site");
    let laptop = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    fs::create_dir(&site).unwrap();
    fs::write(site.join("film"), random_bytes(8, 2 * MIB)).unwrap();
    let film = laptop.add(&site.join("film")).unwrap();
    let version = |page: &str| {
        fs::write(site.join("page"), page).unwrap();
        laptop.ipfs(&["add", "-r", "-Q", site.to_str().unwrap()]).unwrap()
    };
    let first = version("one");
    assert_eq!(peer.add(&site, &[]).unwrap(), first);
    peer.until_pinned(&first).unwrap();
    let blocks = peer.own_blocks(&film).unwrap();

    // Nobody in the cluster has the new versions.
    let second = version("two");
    let third = version("three");
    let port = port_in(&peer.peer, "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let body = json!({ "cid": second, "meta": { "version": "2" } }).to_string();
    let replaced =
        Connection::open(port).unwrap().request_with_body("POST", &format!("/pins/{first}"), body.as_bytes());
    assert_eq!(replaced.unwrap().status, 202);
    peer.ctl(&["pin", "update", "--no-status", &second, &third]).unwrap();
    peer.ctl(&["pin", "rm", "--no-status", &second]).unwrap();
    for old in [&first, &second] {
        peer.until_status(old, "which replaces it").unwrap();
    }
    assert_survives(&peer, &film, &blocks);

    let car = peer.path("third.car");
    laptop.export_car(&third, &car).unwrap();
    peer.ctl(&["add", "--local", "--no-pin", "--format", "car", car.to_str().unwrap()]).unwrap();
    peer.ctl(&["recover", &third]).unwrap();
    for old in [&first, &second] {
        peer.until_status(old, "\"unpinned\"").unwrap();
    }
    assert_survives(&peer, &film, &blocks);
}

#[test]
fn shared_blocks_outlast_replacements_on_a_node() {
    shared_blocks_outlast_replacements("raft", Holder::Node);
}

#[test]
fn shared_blocks_outlast_replacements_on_kubo() {
    shared_blocks_outlast_replacements("crdt", Holder::Kubo);
}

/// Makes a cluster of two peers that both hold some files, and returns the files' CIDs.
fn two_holders(holder: Holder) -> (TestPeer, TestPeer, Vec<String>) {
    let impatient = [("CLUSTER_PINRECOVERINTERVAL", "1s"), ("CLUSTER_IPFSHTTP_PINTIMEOUT", "3s")];
    let first = TestPeer::start(Holder::Node, &[]).unwrap();
    let second = first.add_peer(holder, &impatient).unwrap();
    let add = |seed: u64| {
        fs::write(first.path("file"), random_bytes(seed << 32, 300_000)).unwrap();
        first.add(&first.path("file"), &[]).unwrap()
    };
    let cids: Vec<_> = (10..15).map(add).collect();
    cids.iter().for_each(|cid| second.until_pinned(cid).unwrap());
    (first, second, cids)
}

/// Checks that `emptied` admits its loss in listings, which ask no IPFS daemon, and that it fetches everything again.
fn assert_loss_is_shown_and_mended(source: &mut TestPeer, emptied: &TestPeer, cids: &[String]) {
    let pinned = || Ok::<_, anyhow::Error>(emptied.ctl(&["status", "--local"])?.matches(": PINNED").count());
    emptied.until("no pin is said to be pinned", || Ok(pinned()? == 0)).unwrap();
    emptied.until_logged("the IPFS daemon has lost pins").unwrap();
    source.peer.start().unwrap();
    emptied.until("all pins are back", || Ok(pinned()? == cids.len())).unwrap();
    cids.iter().for_each(|cid| assert_survives(emptied, cid, &source.own_blocks(cid).unwrap()));
}

#[test]
fn a_node_on_a_new_disk_says_so_and_fetches_again() {
    let (mut first, mut second, cids) = two_holders(Holder::Node);
    first.peer.stop().unwrap();
    second.peer.stop().unwrap();
    fs::remove_dir_all(second.peer.base().join("blocks")).unwrap();
    second.peer.start().unwrap();
    assert_loss_is_shown_and_mended(&mut first, &second, &cids);
}

/// Returns the Kubo of `peer`, which from now on keeps its ports when it restarts.
fn with_fixed_ports(peer: &mut TestPeer) -> &mut Kubo {
    let kubo = peer.ipfs.kubo.as_mut().unwrap();
    kubo.ipfs(&["config", "Addresses.API", kubo.api()]).unwrap();
    kubo.ipfs(&["config", "Addresses.Gateway", &format!("/ip4/127.0.0.1/tcp/{}", peer.ipfs.gateway)])
        .unwrap();
    kubo
}

fn kubo_returns_without(folders: &[&str]) {
    let (mut first, mut second, cids) = two_holders(Holder::Kubo);
    first.peer.stop().unwrap();
    let kubo = with_fixed_ports(&mut second);
    kubo.kill().unwrap();
    for folder in folders {
        fs::remove_dir_all(kubo.repo_path().join(folder)).unwrap();
    }
    kubo.run().unwrap();
    assert_loss_is_shown_and_mended(&mut first, &second, &cids);
}

#[test]
fn a_kubo_that_returns_with_its_id_but_without_its_volume_is_noticed() {
    kubo_returns_without(&["blocks", "datastore"]);
}

#[test]
fn a_kubo_that_still_lists_its_pins_but_has_no_blocks_is_noticed() {
    kubo_returns_without(&["blocks"]);
}

/// The way of `docs/guides/backup.md`: Kubo stops for the copy, and the peer keeps running.
#[test]
fn a_kubo_from_a_backup_has_its_content_and_the_peer_knows_what_it_lacks() {
    let mut peer = TestPeer::start(Holder::Kubo, &[]).unwrap();
    let backup = peer.path("backup");
    let (early, blocks) = put(&peer, 20, MIB);
    let kubo = with_fixed_ports(&mut peer);
    kubo.stop().unwrap();
    assert!(Command::new("cp").arg("-Rp").arg(kubo.repo_path()).arg(&backup).status().unwrap().success());
    kubo.run().unwrap();
    let (late, _) = put(&peer, 21 << 32, MIB);

    peer.peer.stop().unwrap();
    let kubo = peer.ipfs.kubo.as_mut().unwrap();
    kubo.stop().unwrap();
    fs::remove_dir_all(kubo.repo_path()).unwrap();
    fs::rename(backup, kubo.repo_path()).unwrap();
    kubo.run().unwrap();
    peer.peer.start().unwrap();
    let pinned = || peer.ctl(&["status", "--local", "--filter", "pinned"]);
    peer.until("the loss is shown", || Ok(!pinned()?.contains(&late))).unwrap();
    assert!(pinned().unwrap().contains(&early));
    assert!(peer.own_blocks(&early).unwrap() == blocks);
}

#[test]
fn content_from_a_backup_is_a_surplus_copy_if_its_pin_has_moved() {
    let mut other = TestPeer::start(Holder::Node, &[SMALL]).unwrap();
    let mut restored = other.add_peer(Holder::Node, &[]).unwrap();
    let (cid, blocks) = put(&restored, 40, TOO_LARGE);
    other.until_status(&cid, "\"remote\"").unwrap();
    other.until_offers(2).unwrap();
    // Otherwise the pin would move back, as it does not fit.
    other.ctl(&["repair", "pause"]).unwrap();
    pin(&other, &cid, &["--replication", "2"]);
    restored.peer.stop().unwrap();
    pin(&other, &cid, &["--replication", "1", "--allocations", other.peer.id()]);
    for lost in ["store", "blocks/index"] {
        fs::remove_dir_all(restored.peer.base().join(lost)).unwrap();
    }
    restored.peer.start().unwrap();
    restored.until("garbage is collected", || Ok(restored.ctl(&["ipfs", "gc", "--local"]).is_ok())).unwrap();
    restored.until_status(&cid, "\"surplus\"").unwrap();
    other.peer.stop().unwrap();
    assert_survives(&restored, &cid, &blocks);
}
