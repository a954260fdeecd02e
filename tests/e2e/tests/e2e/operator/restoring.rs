//! `pin restore` and `pin ls --removed`.

use crate::replication::copies::{MIB, put};
use cluster_client::api_types::{Pin, RemovedPin, Timestamp, core::UnixMillis};
use cluster_e2e::operator::{ctl, script};
use cluster_testkit::{
    cids::identity_cid,
    kubo::write_random,
    peer::{
        Holder::{self, Kubo, Node},
        TestPeer,
    },
};

const OFTEN: [(&str, &str); 1] = [("CLUSTER_STATESYNCINTERVAL", "1s")];

fn a_wild_script_is_undone(consensus: &'static str) {
    let mut first = TestPeer::start_with_consensus(consensus, Node, &OFTEN).unwrap();
    let holder = first.add_peer(Node, &OFTEN).unwrap();
    let (cid, blocks) = put(&holder, 1, MIB);
    let options = ["--name", "thesis", "--metadata", "a=b", "--expire-in", "99h", "--replication", "1"];
    holder.ctl(&[&["pin", "add", "--allocations", holder.peer.id(), &cid], &options[..]].concat()).unwrap();
    // More than `pin restore` sends at once.
    let small = Vec::from_iter((0..40).map(|number| identity_cid(&number.to_string()).unwrap().to_string()));
    small
        .iter()
        .for_each(|cid| assert_eq!(holder.rest("POST", &format!("/pins/{cid}")).unwrap().status, 200));
    let count = |peer: &TestPeer, flags: &[&str]| {
        peer.ctl(&[&["pin", "ls"], flags].concat()).unwrap().lines().count()
    };
    first.until("all are pinned", || Ok(count(&first, &[]) == 41)).unwrap();
    let pin = |peer: &TestPeer| {
        let pin: Pin =
            serde_json::from_str(&peer.ctl(&["--enc", "json", "pin", "ls", &cid]).unwrap()).unwrap();
        (pin.options, pin.allocations)
    };
    let before = pin(&first);
    ctl(&first.peer, &["pin", "restore", &cid]).fails_with("it is in the pinset");

    let unpin =
        |cid: &String| assert_eq!(holder.rest("DELETE", &format!("/pins/{cid}")).unwrap().status, 200);
    unpin(&small[0]);
    first.until("one is removed", || Ok(count(&first, &["--removed"]) == 1)).unwrap();
    let early: RemovedPin = serde_json::from_slice(&first.rest("GET", "/removed").unwrap().body).unwrap();
    let seconds = early.removed_at.unix_seconds();
    let millis = early.removed_at.subsec_nanos() / 1_000_000;
    let since = Timestamp::from(UnixMillis(seconds as u64 * 1000 + u64::from(millis) + 1)).to_string();
    small[1..].iter().chain([&cid]).for_each(unpin);
    holder.ctl(&["pin", "add", "--no-status", "--expire-in", "2s", "bafkqaaa"]).unwrap();
    first.until("all are removed", || Ok(count(&first, &["--removed"]) == 42)).unwrap();
    first.peer.kill().and_then(|()| first.peer.start()).unwrap();
    first
        .until("it is ready", || {
            Ok(first.ctl(&["pin", "ls", "--removed", "--name", "thesis"]).is_ok_and(|out| out.contains(&cid)))
        })
        .unwrap();

    first.until("it is restored", || Ok(first.ctl(&["pin", "restore", &cid]).is_ok())).unwrap();
    assert_eq!(pin(&first), before);
    first.ctl(&["pin", "restore", "--since", &since]).unwrap();
    // The one that was unpinned earlier stays away, and so does the one that has expired.
    assert_eq!((count(&first, &[]), count(&first, &["--removed"])), (40, 2));
    holder.until_pinned(&cid).unwrap();
    holder.ctl(&["ipfs", "gc", "--local"]).unwrap();
    assert!(holder.own_blocks(&cid).unwrap() == blocks);
    let unknown = ctl(&first.peer, &["pin", "restore", "bafkqaalb"]);
    unknown.fails_with("last 7 days");
    unknown.fails_with("ask a peer that was");
}

#[test]
fn a_wild_script_is_undone_with_the_merkle_crdt() {
    a_wild_script_is_undone("crdt");
}

#[test]
fn a_wild_script_is_undone_with_raft() {
    a_wild_script_is_undone("raft");
}

fn removed_pins_say_whether_their_content_is_still_there(holder: Holder) {
    let peer = TestPeer::start(holder, &[]).unwrap();
    let add_and_unpin = |name| {
        write_random(&peer.path("file"), 1 << 20).unwrap();
        // Blocks that are added through the cluster stay protected in Kubo for a while.
        let cid = match &peer.ipfs.kubo {
            Some(kubo) => kubo.add(&peer.path("file")),
            None => peer.add(&peer.path("file"), &[]),
        };
        script(
            &peer,
            &format!(
                "echo {} >{name}; ctl pin add --wait $(<{name}); ctl pin rm --wait $(<{name})",
                cid.unwrap()
            ),
        )
        .ok()
    };
    add_and_unpin("gone");
    let is_gone = || script(&peer, "ctl ipfs gc; ctl pin ls --removed").ok().ends_with("Content: GONE");
    peer.until("it is collected", || Ok(is_gone())).unwrap();
    add_and_unpin("kept");
    assert!(script(&peer, "ctl pin ls --removed $(<kept)").ok().ends_with("Content: still there"));
    assert!(script(&peer, "ctl pin restore $(<kept)").err.contains("its content is still there"));
    assert!(script(&peer, "ctl pin restore --since 1h").err.contains("its content is gone"));
}

#[test]
fn removed_pins_say_whether_the_node_still_has_their_content() {
    removed_pins_say_whether_their_content_is_still_there(Node);
}

#[test]
fn removed_pins_say_whether_kubo_still_has_their_content() {
    removed_pins_say_whether_their_content_is_still_there(Kubo);
}
