//! A pin says how it is doing (reference/objects.md#activity).

use cluster_e2e::operator::{json, script, script_of, script_with_ipfs, tenant, until_ran};
use cluster_testkit::content::{FileBlocks, random_bytes};
use cluster_testkit::peer::{
    Holder::{self, Node},
    TestPeer,
};

const NOWHERE: &str = "QmaQaZayj5nKJK5C9tWcBCAduf4SY4R6vWmwcW8NQbLnnw";

fn until_shown(peer: &TestPeer, command: &str, parts: &[&str]) {
    let has_all = |out: &str| parts.iter().all(|part| out.contains(part));
    until_ran(peer, &format!("{command} shows {parts:?}"), || script(peer, command), |ran| has_all(&ran.out));
}

#[test]
fn a_fetch_shows_its_bytes_and_its_source_and_then_that_it_stalls() {
    let mut first = TestPeer::start(Node, &[("CLUSTER_PEERNAME", "origin")]).unwrap();
    // At this rate, the content takes five minutes.
    let second = first.add_peer(Node, &[("CLUSTER_MAXRECEIVERATE", "1.6Mbit")]).unwrap();
    let add =
        format!("head -c 60000000 /dev/urandom | ctl add -Q --replication 1 --allocs {} -", first.peer.id());
    let cid = script(&first, &add).ok();
    first.until_pinned(&cid).unwrap();
    let status = format!("ctl status --verbose {cid}");
    script(&first, &format!("ctl pin add --replication 2 {cid}")).ok();
    until_shown(&first, &status, &["fetched ", " of 60 MB, ", "B/s from origin"]);
    let wait = format!(
        "script -qec \"stty cols 100; TERM=xterm $CTL --host $REST pin add --replication 2 --wait --wait-timeout 3s {cid}\" /dev/null"
    );
    until_shown(&first, &wait, &["░", "1/2 pinned", " of 60 MB"]);
    assert_eq!(json(&first, &format!("/pins/{cid}")).get("activity"), None);

    first.peer.kill().unwrap();
    until_shown(
        &second,
        &format!("ctl status --local --verbose {cid}"),
        &[" of 60 MB from ", ", nothing for "],
    );
}

#[test]
#[ignore = "needs kubo"]
fn with_kubo_it_shows_what_kubo_reports() {
    let peer = TestPeer::start(Holder::Kubo, &[]).unwrap();
    assert!(script(&peer, "ctl peers invite").err.contains("init --join -"));
    // The root and the first leaf of a file whose second leaf nobody has.
    let file = FileBlocks::of(&random_bytes(1, 200_000), 100_000).unwrap().blocks;
    let root = &file[2].cid;
    for block in [&file[0], &file[2]] {
        std::fs::write(peer.path("block"), &block.data).unwrap();
        script_with_ipfs(&peer, "ipfs block put block").ok();
    }
    script(&peer, &format!("ctl pin add {root}")).ok();
    until_shown(&peer, &format!("ctl status --verbose {root}"), &["PINNING", " of 200 kB, nothing for "]);
}

#[test]
fn the_last_error_stays_during_the_next_attempt() {
    let peer = TestPeer::start(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "3s")]).unwrap();
    let token = tenant(&peer, "team", "");
    script_of(&peer, &token, &format!("ctl pin add {NOWHERE}")).ok();
    let status = format!("ctl status --verbose {NOWHERE}");
    until_shown(&peer, &status, &["PIN_ERROR: no peer of the cluster has", "next attempt"]);
    let of_tenant = script_of(&peer, &token, &format!("ctl --enc json status --verbose {NOWHERE}")).ok();
    assert!(!of_tenant.contains("ipfs_connector"), "{of_tenant}");
    let retried = format!("ctl recover {NOWHERE} >/dev/null; {status}");
    until_shown(&peer, &retried, &["PINNING", "the last attempt failed", "no peer of the cluster has"]);
    until_shown(&peer, &format!("ctl recover {NOWHERE} >/dev/null; ctl status {NOWHERE}"), &["PINNING | "]);
}
