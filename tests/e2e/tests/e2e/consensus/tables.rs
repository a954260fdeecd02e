//! Tests of the tables with real peers (docs/internals/tables.md). Tokens stand for all rows.

use cluster_e2e::tokens::{
    BRISK, DROPPED, SENT_SNAPSHOT, create, revoke, stored, until_logged, until_only, works,
};
use cluster_testkit::{
    cluster::Cluster,
    peer::{Holder::Node, TestPeer},
};
use std::{fs, ops::Range, os::unix::fs::PermissionsExt};

/// Writes a file with tokens, as `state export --tables` would.
fn made_up_tokens(peer: &TestPeer, numbers: Range<u32>, are_revoked: bool) -> String {
    let line = |number: u32| {
        let grant = [&[1], &number.to_be_bytes().repeat(8)[..], &[1, 1, 0]].concat();
        let value = if are_revoked { String::new() } else { data_encoding::BASE64.encode(&grant) };
        let name = format!("token/made-up-{number}");
        format!(
            "{}\n",
            serde_json::json!({"name": name, "value": value, "time": 1 + number, "author": peer.peer.id()})
        )
    };
    let file = peer.path("made-up.json");
    fs::write(&file, String::from_iter(numbers.map(line))).unwrap();
    file.display().to_string()
}

fn import_tables(peer: &mut TestPeer, file: &str) {
    peer.peer
        .run(&["state", "import", "--force", "--tables", file, "/dev/null"])
        .and_then(|_| peer.peer.start())
        .unwrap();
}

fn count(peer: &TestPeer) -> usize {
    String::from_utf8(peer.rest("GET", "/tokens").unwrap().body).unwrap().matches("\"name\"").count()
}

#[test]
fn a_revoked_token_is_dropped_only_when_all_know_and_no_backup_brings_it_back() {
    let mut fleet = Cluster::start("crdt", &[Node, Node], &BRISK).unwrap();
    let [living, revoked] = ["living", "revoked"].map(|name| create(&fleet.members[1], name));
    let backup = fleet.members[1].path("backup").display().to_string();
    fleet.members[1]
        .peer
        .stop()
        .and_then(|()| fleet.members[1].peer.run(&["state", "backup", &backup]))
        .unwrap();
    revoke(&fleet.members[0], "revoked");
    until_logged(&fleet, "keeping the tombstones");
    assert!(stored(&mut fleet.members[0]).contains("token/revoked"), "the other writer does not know yet");

    fleet.members.iter_mut().for_each(|peer| peer.peer.start().unwrap());
    until_logged(&fleet, DROPPED);
    // The other one takes the floor with its next comparison, which a write begins with.
    fleet
        .members
        .iter()
        .enumerate()
        .for_each(|(number, peer)| drop(create(peer, &format!("later-{number}"))));
    fleet.members[1].peer.stop().unwrap();
    fs::remove_dir_all(fleet.members[1].peer.base().join("store")).unwrap();
    // The floor alone must do.
    fs::remove_file(fleet.members[1].peer.base().join("revocations.json")).unwrap();
    fleet.members[1]
        .peer
        .run(&["state", "restore", "--force", &backup])
        .and_then(|_| fleet.members[1].peer.start())
        .unwrap();
    fleet.members.iter().rev().for_each(|peer| until_only(peer, &living, &revoked));
    assert!(!stored(&mut fleet.members[1]).contains("revoked"));
}

#[test]
fn a_backlog_of_tombstones_does_not_wait_for_the_regular_interval() {
    // At the regular interval of 30 s, these would take longer than a test waits.
    const STEPS: usize = 12;
    let mut fleet = Cluster::start("crdt", &[Node], &[("CLUSTER_CATCHUPTIMEOUT", "60s")]).unwrap();
    let peer = &mut fleet.members[0];
    let file = made_up_tokens(peer, 0..1024 * STEPS as u32, true);
    peer.peer.stop().unwrap();
    import_tables(peer, &file);
    peer.until("all are dropped", || Ok(peer.peer.log_text().matches(DROPPED).count() == STEPS)).unwrap();
    assert!(!stored(peer).contains("made-up"));
}

#[test]
fn a_peer_forgets_when_revoked_tokens_were_used() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    assert!(works(&peer, &create(&peer, "living")));
    for _ in 0..70 {
        assert!(works(&peer, &create(&peer, "brief")));
        revoke(&peer, "brief");
    }
    peer.peer.stop().unwrap();
    let uses = fs::read_to_string(peer.peer.base().join("audit/token-uses.json")).unwrap();
    assert!(uses.matches(':').count() < 64, "{uses}");
    peer.peer.start().unwrap();
    let listed = String::from_utf8(peer.rest("GET", "/tokens").unwrap().body).unwrap();
    assert!(listed.contains(r#""last_used":"2"#), "{listed}");
}

#[test]
fn a_member_of_raft_that_was_away_gets_the_tables_with_a_snapshot() {
    let mut fleet = Cluster::start("raft", &[Node, Node, Node], &BRISK).unwrap();
    let revoked = create(&fleet.members[0], "revoked");
    assert!(fleet.members.iter().all(|peer| works(peer, &revoked)));
    fleet.members[2].peer.stop().unwrap();
    revoke(&fleet.members[0], "revoked");
    let living = create(&fleet.members[1], "living");
    until_logged(&fleet, DROPPED);
    fleet.add(30, 1, &[0]);
    fleet.members[2].peer.start().unwrap();
    fleet.add_peer(Node, &BRISK).unwrap();
    until_logged(&fleet, SENT_SNAPSHOT);
    fleet.members.iter().for_each(|peer| until_only(peer, &living, &revoked));
    assert!(!stored(&mut fleet.members[2]).contains("revoked"));
}

#[test]
fn thousands_of_tokens_reach_a_writer_and_none_reaches_a_follower_or_a_plain_export() {
    let mut fleet = Cluster::start("crdt", &[Node], &BRISK).unwrap();
    let file = made_up_tokens(&fleet.members[0], 0..5000, false);
    fleet.members[0].peer.stop().unwrap();
    import_tables(&mut fleet.members[0], &file);
    fleet.add_peer(Node, &BRISK).unwrap();
    fleet.add_peer(Node, &[BRISK[0], ("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    fleet.members[1].until("it has all tokens", || Ok(count(&fleet.members[1]) == 5000)).unwrap();
    let token = create(&fleet.members[1], "one-more");
    assert_eq!(Vec::from_iter(fleet.members.iter().map(|peer| works(peer, &token))), [true; 3]);
    fleet.ctl(&["peers", "drain", fleet.id(1)]);
    let of_follower = stored(&mut fleet.members[2]);
    assert!(of_follower.contains("drains/") && !of_follower.contains("token/"), "{of_follower}");

    let host = &mut fleet.members[0];
    let open = host.path("open.json").display().to_string();
    assert_eq!(stored(host).matches("token/").count(), 5001);
    assert_eq!(fs::metadata(host.path("tables.json")).unwrap().permissions().mode() & 0o077, 0);
    assert_eq!(host.peer.run(&["state", "export", "--tables", &open]).unwrap(), "");
    let same = host.path("peer/../open.json").display().to_string();
    let refusal = host.peer.run(&["state", "export", "-f", &same, "--tables", &open]).unwrap_err();
    assert!(refusal.to_string().contains("two files"), "{refusal}");
    assert_eq!(fs::read_to_string(open).unwrap(), of_follower);
}
