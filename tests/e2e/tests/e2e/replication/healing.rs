//! Tests where real peers put new copies, and that they respect what users do meanwhile.

mod five_peers;
mod orders;
mod rot;

use crate::replication::copies::{MIB, allocations};
use cluster_testkit::{
    content::random_bytes,
    peer::{Holder, TestPeer},
};
use std::fs;

fn four_peers(environment: &[(&str, &str)]) -> [TestPeer; 4] {
    let first = TestPeer::start(Holder::Node, environment).unwrap();
    let [second, third, fourth] = [(); 3].map(|()| first.add_peer(Holder::Node, environment).unwrap());
    first.until_offers(4).unwrap();
    [first, second, third, fourth]
}

#[test]
fn a_burst_of_adds_is_spread_before_the_next_metric() {
    let peers = four_peers(&[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB"), ("CLUSTER_DISK_METRICTTL", "1h")]);
    let through = &peers[0];
    let mut holders = String::new();
    let file = through.path("file");
    for number in 0..12 {
        fs::write(&file, random_bytes(number, MIB)).unwrap();
        let cid = through.ctl(&["add", "-Q", "--rmin", "2", "--rmax", "2", file.to_str().unwrap()]).unwrap();
        holders += &allocations(through, cid.trim()).to_string();
    }
    for peer in &peers {
        assert!((5..=7).contains(&holders.matches(peer.peer.id()).count()), "{holders}");
    }
}

#[test]
fn an_unpin_and_an_edit_win_over_repairs_on_the_other_side_of_a_partition() {
    let [mut first, mut second, mut cut_off, mut lost] = four_peers(&[
        ("CLUSTER_REPINGRACEPERIOD", "1s"),
        ("CLUSTER_MONITORPINGINTERVAL", "1s"),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "500ms"),
    ]);
    let holders = [first.peer.id(), lost.peer.id()].join(",");
    let [unpinned, edited] = [1, 2].map(|seed| {
        fs::write(first.path("file"), random_bytes(seed, 8192)).unwrap();
        let cid = first
            .add(&first.path("file"), &["--rmin", "2", "--rmax", "2", "--allocations", &holders])
            .unwrap();
        cut_off.until_status(&cid, "\"remote\"").unwrap();
        cid
    });
    cut_off.peer.stop().unwrap();
    lost.peer.kill().unwrap();
    // Unrelated pins give the repairs a greater priority than the edit will have.
    for cid in ["bafkqaaia", "bafkqaaib", "bafkqaaic"] {
        first.ctl(&["pin", "add", "--no-status", cid]).unwrap();
    }
    let has_moved = |cid: &String| !allocations(&first, cid).to_string().contains(lost.peer.id());
    first.until("both pins are repaired", || Ok([&unpinned, &edited].into_iter().all(has_moved))).unwrap();
    first.peer.stop().unwrap();
    second.peer.stop().unwrap();

    cut_off.peer.start().unwrap();
    cut_off.ctl(&["pin", "rm", "--no-status", &unpinned]).unwrap();
    cut_off.ctl(&["pin", "add", "--no-status", "--replication", "2", "--name", "renamed", &edited]).unwrap();
    first.peer.start().unwrap();
    second.peer.start().unwrap();
    for peer in [&cut_off, &first, &second] {
        let has_all_changes = |pins: String| {
            pins.contains("bafkqaaic") && pins.contains("renamed") && !pins.contains(&unpinned)
        };
        peer.until("the user's changes hold", || Ok(has_all_changes(peer.ctl(&["pin", "ls"])?))).unwrap();
    }
}
