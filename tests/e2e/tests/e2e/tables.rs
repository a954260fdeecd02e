//! Tests of the tables with real peers (docs/reference/tables.md). Tokens stand for all rows.

use crate::healing::fleet::Fleet;
use cluster_testkit::{
    content_peer::{ContentPeer, Holder::Node},
    http::Connection,
    one_peer::{identity_cid, port_in},
    service::Programs,
};
use std::{fs, ops::Range, os::unix::fs::PermissionsExt, path::PathBuf};

/// Tombstones are dropped after two seconds, and Raft's log is short, so that a member that was away needs a snapshot.
const BRISK: [(&str, &str); 4] = [
    ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ("CLUSTER_CATCHUPTIMEOUT", "2s"),
    ("CLUSTER_RAFT_SNAPSHOTTHRESHOLD", "4"),
    ("CLUSTER_RAFT_TRAILINGLOGS", "1"),
];

const DROPPED: &str = "dropped the tombstones";
const SENT_SNAPSHOT: &str = "sent a snapshot";

fn create(peer: &ContentPeer, name: &str) -> String {
    peer.ctl(&["token", "create", "--scope", "read", name]).unwrap()
}

fn revoke(peer: &ContentPeer, name: &str) {
    peer.ctl(&["token", "revoke", name]).unwrap();
}

fn works(peer: &ContentPeer, token: &str) -> bool {
    let port = port_in(&peer.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let headers = [("Authorization", format!("Bearer {token}"))];
    Connection::open(port).unwrap().request_with_headers("GET", "/version", &headers, &[]).unwrap().status
        != 401
}

fn until_only(peer: &ContentPeer, living: &str, revoked: &str) {
    peer.until("only the living token works", || Ok(works(peer, living) && !works(peer, revoked))).unwrap();
}

fn until_logged(fleet: &Fleet, text: &str) {
    let is_logged = || Ok(fleet.peers.iter().any(|peer| peer.peer.log_text().contains(text)));
    fleet.peers[0].until(text, is_logged).unwrap();
}

/// Stops the peer, and returns all that it stores in its tables.
fn stored(peer: &mut ContentPeer) -> String {
    let file = peer.path("tables.json").display().to_string();
    peer.peer.stop().unwrap();
    peer.peer.run(&["state", "check"]).unwrap();
    peer.peer.run(&["state", "export", "--tables", &file, "--guarded"]).unwrap();
    fs::read_to_string(file).unwrap()
}

/// Writes a file with tokens, as `state export --tables` would.
fn made_up_tokens(peer: &ContentPeer, numbers: Range<u32>) -> String {
    let line = |number: u32| {
        let grant = [&[1], &number.to_be_bytes().repeat(8)[..], &[1, 1, 0]].concat();
        let (name, value) = (format!("token/made-up-{number}"), data_encoding::BASE64.encode(&grant));
        format!(
            "{}\n",
            serde_json::json!({"name": name, "value": value, "time": 1, "author": peer.peer.id()})
        )
    };
    let file = peer.path("made-up.json");
    fs::write(&file, String::from_iter(numbers.map(line))).unwrap();
    file.display().to_string()
}

fn import_tables(peer: &mut ContentPeer, file: &str) {
    peer.peer
        .run(&["state", "import", "--force", "--tables", file, "/dev/null"])
        .and_then(|_| peer.peer.start())
        .unwrap();
}

fn count(peer: &ContentPeer) -> usize {
    String::from_utf8(peer.rest("GET", "/tokens").unwrap().body).unwrap().matches("\"name\"").count()
}

#[test]
fn a_revoked_token_is_dropped_only_when_all_know_and_no_backup_brings_it_back() {
    let mut fleet = Fleet::start("crdt", &[Node, Node], &BRISK);
    let [living, revoked] = ["living", "revoked"].map(|name| create(&fleet.peers[1], name));
    let backup = fleet.peers[1].path("backup").display().to_string();
    fleet.peers[1].peer.stop().and_then(|()| fleet.peers[1].peer.run(&["state", "backup", &backup])).unwrap();
    revoke(&fleet.peers[0], "revoked");
    until_logged(&fleet, "keeping the tombstones");
    assert!(stored(&mut fleet.peers[0]).contains("token/revoked"), "the other writer does not know yet");

    fleet.peers.iter_mut().for_each(|peer| peer.peer.start().unwrap());
    until_logged(&fleet, DROPPED);
    // The other one takes the floor with its next comparison, which a write begins with.
    fleet.peers.iter().enumerate().for_each(|(number, peer)| drop(create(peer, &format!("later-{number}"))));
    fleet.peers[1].peer.stop().unwrap();
    fs::remove_dir_all(fleet.peers[1].peer.base().join("store")).unwrap();
    fleet.peers[1]
        .peer
        .run(&["state", "restore", "--force", &backup])
        .and_then(|_| fleet.peers[1].peer.start())
        .unwrap();
    fleet.peers.iter().rev().for_each(|peer| until_only(peer, &living, &revoked));
    assert!(!stored(&mut fleet.peers[1]).contains("revoked"));
}

#[test]
fn a_member_of_raft_that_was_away_gets_the_tables_with_a_snapshot() {
    let mut fleet = Fleet::start("raft", &[Node, Node, Node], &BRISK);
    let revoked = create(&fleet.peers[0], "revoked");
    assert!(fleet.peers.iter().all(|peer| works(peer, &revoked)));
    fleet.peers[2].peer.stop().unwrap();
    revoke(&fleet.peers[0], "revoked");
    let living = create(&fleet.peers[1], "living");
    until_logged(&fleet, DROPPED);
    fleet.add(30, 1, &[0]);
    fleet.peers[2].peer.start().unwrap();
    fleet.add_peer(Node, &BRISK);
    until_logged(&fleet, SENT_SNAPSHOT);
    fleet.peers.iter().for_each(|peer| until_only(peer, &living, &revoked));
    assert!(!stored(&mut fleet.peers[2]).contains("revoked"));
}

#[test]
fn thousands_of_tokens_reach_a_writer_and_none_reaches_a_follower_or_a_plain_export() {
    let mut fleet = Fleet::start("crdt", &[Node], &BRISK);
    let file = made_up_tokens(&fleet.peers[0], 0..5000);
    fleet.peers[0].peer.stop().unwrap();
    import_tables(&mut fleet.peers[0], &file);
    fleet.add_peer(Node, &BRISK);
    fleet.add_peer(Node, &[BRISK[0], ("CLUSTER_FOLLOWERMODE", "true")]);
    fleet.peers[1].until("it has all tokens", || Ok(count(&fleet.peers[1]) == 5000)).unwrap();
    let token = create(&fleet.peers[1], "one-more");
    assert_eq!(Vec::from_iter(fleet.peers.iter().map(|peer| works(peer, &token))), [true, true, false]);
    fleet.ctl(&["peers", "drain", fleet.id(1)]);
    let of_follower = stored(&mut fleet.peers[2]);
    assert!(of_follower.contains("drains/") && !of_follower.contains("token/"), "{of_follower}");

    let host = &mut fleet.peers[0];
    let open = host.path("open.json").display().to_string();
    assert_eq!(stored(host).matches("token/").count(), 5001);
    assert_eq!(fs::metadata(host.path("tables.json")).unwrap().permissions().mode() & 0o077, 0);
    assert_eq!(host.peer.run(&["state", "export", "--tables", &open]).unwrap(), "");
    let same = host.path("peer/../open.json").display().to_string();
    let refusal = host.peer.run(&["state", "export", "-f", &same, "--tables", &open]).unwrap_err();
    assert!(refusal.to_string().contains("two files"), "{refusal}");
    assert_eq!(fs::read_to_string(open).unwrap(), of_follower);
}

/// Changes tokens in both directions while one peer after the other leaves 0.3.0 behind.
fn upgrade_peer_by_peer(consensus: &'static str) {
    let last = PathBuf::from(std::env::var_os("CLUSTER_LAST_BIN").unwrap()).join("cluster-service");
    let first = ContentPeer::start_program(&last, consensus, Node, &BRISK).unwrap();
    let mut fleet = Fleet { peers: vec![first], files: Default::default() };
    (0..2).for_each(|_| fleet.add_peer(Node, &BRISK));
    let mut living = create(&fleet.peers[0], "0");
    // Each peer misses some changes. With Raft, the first gets a snapshot from 0.3.0, and the third one for 0.3.0.
    for (round, (away, is_upgraded)) in [(2, true), (0, true), (1, false), (1, true)].into_iter().enumerate()
    {
        fleet.peers[away].peer.stop().unwrap();
        let [one, other] = [1, 2].map(|step| &fleet.peers[(away + step) % 3]);
        let revoked = std::mem::replace(&mut living, create(one, &(round + 1).to_string()));
        revoke(other, &round.to_string());
        assert!([one, other].iter().all(|peer| works(peer, &living) && !works(peer, &revoked)));
        for number in 0..30 {
            let cid = identity_cid(&format!("{round} {number}")).unwrap().to_string();
            one.rest("POST", &format!("/pins/{cid}")).unwrap();
        }
        assert!(!fleet.peers.iter().any(|peer| peer.peer.log_text().contains(DROPPED)));
        if is_upgraded {
            fleet.peers[away].peer.set_program(&Programs::build().unwrap().service);
        }
        fleet.peers[away].peer.start().unwrap();
        until_only(&fleet.peers[away], &living, &revoked);
        // 0.3.0 tells only the peers whose pings it has heard.
        let is_heard =
            |peer: &ContentPeer| Ok(peer.ctl(&["health", "metrics", "ping"])?.lines().count() == 3);
        fleet.peers.iter().for_each(|peer| peer.until("all are heard", || is_heard(peer)).unwrap());
    }
    if consensus == "raft" {
        until_logged(&fleet, SENT_SNAPSHOT);
    }
    until_logged(&fleet, DROPPED);
    fleet.peers.iter_mut().for_each(|peer| assert!(stored(peer).contains("token/4")));
}

#[test]
#[ignore = "needs last-release"]
fn the_merkle_crdt_is_upgraded_peer_by_peer() {
    upgrade_peer_by_peer("crdt");
}

#[test]
#[ignore = "needs last-release"]
fn raft_is_upgraded_peer_by_peer() {
    upgrade_peer_by_peer("raft");
}
