//! An upload of claimed content keeps no space beyond the last claim (reference/behaviour.md#if-pinned-content-is-added-again).

use cluster_e2e::operator::{run, script, tenant};
use cluster_testkit::peer::{Holder::Node, TestPeer};

/// `flags` are those of the repeated uploads.
fn keeps_no_space(flags: &str) {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let first = tenant(&peer, "first", "");
    let second = tenant(&peer, "second", "");
    script(&peer, "head -c 3MB /dev/urandom >film").ok();
    let root = run(&peer, &first, "ctl add -Q --wait film").ok();
    for token in [&first, &second] {
        assert_eq!(run(&peer, token, &format!("ctl add -Q --wait {flags} film")).ok(), root);
    }

    let unpin = format!("ctl pin rm --no-status {root}");
    let collect = || peer.ctl(&["ipfs", "gc", "--local"]).is_ok();
    run(&peer, &first, &unpin).ok();
    peer.until("it collects", || Ok(collect())).unwrap();
    peer.own_blocks(&root).unwrap();

    run(&peer, &second, &unpin).ok();
    peer.until("the blocks are collected", || Ok(collect() && peer.own_blocks(&root).is_err())).unwrap();
}

#[test]
fn a_tenants_repeated_upload_keeps_no_space() {
    keeps_no_space("--full");
}

#[test]
fn a_tenants_repeated_incremental_upload_keeps_no_space() {
    keeps_no_space("");
}
