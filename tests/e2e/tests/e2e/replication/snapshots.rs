//! Pins that share most of their blocks cost only what is new: in reads, in space, and in moves.

use super::copies::SMALL;
use cluster_e2e::operator::script;
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL, health},
    peer::{Holder::Node, TestPeer},
};
use std::fs;

/// The size of the folder that [`mirror`] makes.
pub(crate) const MIRROR: u64 = 18 * CHANGE;

/// The size of each of its files.
pub(crate) const CHANGE: u64 = 250_000;

/// Makes the folder `mirror`, with two folders of files.
pub(crate) fn mirror(peer: &TestPeer) {
    let half = MIRROR / 2;
    let make = format!("mkdir -p mirror/$d; head -c {half} /dev/urandom | split -b {CHANGE} - mirror/$d/");
    script(peer, &format!("for d in a b; do {make}; done")).ok();
}

/// Changes one file of the mirror, and adds that with these options.
pub(crate) fn next_version(peer: &TestPeer, options: &str) -> String {
    script(peer, &format!("head -c {CHANGE} /dev/urandom >mirror/a/aa; ctl add -Qr {options} mirror")).ok()
}

fn only_on(peer: &TestPeer) -> String {
    format!("--wait --rmin=1 --rmax=1 --allocs={}", peer.peer.id())
}

/// Counts the bytes that the peer has read from files.
fn bytes_read(peer: &TestPeer) -> u64 {
    let counts = fs::read_to_string(format!("/proc/{}/io", peer.peer.pid().unwrap())).unwrap();
    counts.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
}

fn bytes_held(fleet: &Cluster, member: usize) -> u64 {
    let peers = health(&fleet.members[0]).unwrap().peers;
    peers.iter().find(|peer| peer.peer.as_str() == fleet.id(member)).unwrap().bytes
}

#[test]
fn a_holder_reads_only_what_is_new_and_still_finds_holes() {
    let no_scrub = ("CLUSTER_EMBEDDED_VERIFYINTERVAL", "0s");
    let fleet = Cluster::start("crdt", &[Node; 2], &[WATCHFUL[0], WATCHFUL[1], no_scrub]).unwrap();
    let [source, holder] = &fleet.members[..] else { unreachable!() };
    let on_both = |options: &str, cid: &str| {
        let before = bytes_read(holder);
        script(source, &format!("ctl pin add --wait {options} {cid}")).ok();
        holder.until_pinned(cid).unwrap();
        bytes_read(holder) - before
    };
    mirror(source);
    on_both("", &next_version(source, &only_on(source)));
    let read = on_both("", &next_version(source, &only_on(source)));
    assert!(read < MIRROR / 3, "{read}");

    // The holder has the root, so it looks for holes everywhere. That reads no leaves either.
    let version = next_version(source, "--no-pin --local");
    on_both("--mode=direct", &version);
    let read = on_both("", &version);
    assert!(read < MIRROR / 3, "{read}");

    // A stored folder that lacks its file is no reason to skip it.
    let add = "mkdir mirror/c; echo text >mirror/c/file; ctl add -Qr --no-pin --local mirror/c";
    on_both("--mode=direct", &script(source, add).ok());
    let version = next_version(source, &only_on(source));
    on_both("", &version);
    assert!(holder.own_blocks(&version).unwrap() == source.own_blocks(&version).unwrap());
}

#[test]
fn snapshots_show_their_real_bytes_and_are_not_spread_by_a_rebalance() {
    let fleet = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    let first = &fleet.members[0];
    // Named allocations would keep the pins from moving.
    let options = "--wait --local --rmin=1 --rmax=1";
    script(first, &format!("ctl peers drain {}", fleet.id(1))).ok();
    mirror(first);
    (0..6).for_each(|_| drop(next_version(first, options)));
    let other = script(first, &format!("head -c 2000000 /dev/urandom >file; ctl add -Q {options} file")).ok();
    script(first, &format!("ctl peers undrain {}", fleet.id(1))).ok();
    first.until_offers(2).unwrap();
    let held = bytes_held(&fleet, 0);
    assert!((MIRROR..2 * MIRROR).contains(&held), "{held}");

    let plan = script(first, "ctl --enc json rebalance --dry-run").ok();
    assert_eq!(serde_json::from_str::<serde_json::Value>(&plan).unwrap()["copies"], 1, "{plan}");
    script(first, "ctl rebalance --wait").ok();
    let moved = fleet.allocations().into_iter().filter(|(_, holders)| holders.contains(fleet.id(1)));
    assert_eq!(Vec::from_iter(moved.map(|(cid, _)| cid)), [other]);
}

#[test]
fn a_version_moves_to_a_peer_that_has_room_only_for_what_is_new() {
    let mut fleet = Cluster::start("crdt", &[Node], &WATCHFUL).unwrap();
    fleet.add_peer(Node, &[WATCHFUL[0], SMALL]).unwrap();
    let [large, small] = &fleet.members[..] else { unreachable!() };
    large.until_offers(2).unwrap();
    mirror(large);
    next_version(large, &only_on(small));
    let version = next_version(large, &only_on(large));

    script(large, &format!("ctl peers drain --wait {}", fleet.id(0))).ok();
    assert!(small.own_blocks(&version).unwrap().len() as u64 > MIRROR);
    assert!(bytes_held(&fleet, 1) < MIRROR * 3 / 2);
}

#[test]
fn a_drain_leaves_no_version_short_while_the_first_is_in_flight() {
    let mut fleet = Cluster::start("crdt", &[Node; 2], &WATCHFUL).unwrap();
    fleet.members[0].until_offers(2).unwrap();
    mirror(&fleet.members[0]);
    let versions = [(); 2].map(|()| next_version(&fleet.members[0], "--wait --rmin=1 --rmax=2"));
    fleet.add_peer(Node, &[WATCHFUL[0], SMALL]).unwrap();
    fleet.members.iter().for_each(|peer| peer.until_offers(3).unwrap());

    script(&fleet.members[0], &format!("ctl peers drain --wait {}", fleet.id(1))).ok();
    let allocations = fleet.allocations();
    assert!(versions.iter().all(|cid| allocations[cid].contains(fleet.id(2))), "{allocations:?}");
}
