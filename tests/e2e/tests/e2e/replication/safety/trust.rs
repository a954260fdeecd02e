//! Who is trusted, after removals, restores and clones.

use super::{BRISK, until_listed, until_safe, verdict};
use cluster_testkit::{
    cluster::{Cluster, health},
    peer::Holder::Node,
};
use std::fs;

#[test]
fn one_removal_takes_the_trust_away_on_all_peers() {
    let mut fleet = Cluster::start("crdt", &[Node, Node, Node], &BRISK).unwrap();
    let cid = fleet.add(1, -1, &[]).remove(0);
    fleet.members.iter().for_each(|peer| peer.until_pinned(&cid).unwrap());
    // Neither of the two hears of the removal.
    fleet.members[1..].iter_mut().for_each(|peer| peer.peer.kill().unwrap());
    fleet.ctl(&["peers", "rm", "--forget", fleet.id(2)]);
    fleet.members[2].peer.start().unwrap();
    fleet.members[2].ctl(&["pin", "rm", "--no-status", &cid]).unwrap();
    // Its start script even names the removed peer.
    let removed = fleet.members[2].peer.swarm_address().to_owned();
    fleet.members[1].peer.join(&[&removed]);
    fleet.members[1].peer.start().unwrap();
    let later = fleet.add(1, -1, &[]).remove(0);
    until_listed(&fleet.members[1], &later);
    until_safe(&fleet.members[1]);
    let forgotten = fs::read_to_string(fleet.members[1].peer.base().join("forgotten_peers")).unwrap();
    assert_eq!(forgotten.trim(), fleet.id(2));
    fleet.members[..2].iter().for_each(|peer| assert!(peer.ctl(&["pin", "ls"]).unwrap().contains(&cid)));
}

#[test]
fn a_peer_that_is_told_of_its_removal_acknowledges_nothing() {
    let fleet = Cluster::start("crdt", &[Node, Node], &BRISK).unwrap();
    fleet.ctl(&["peers", "rm", "--forget", fleet.id(1)]);
    let (status, said) = verdict(&fleet.members[1], &["pin", "add", "--no-status", "bafkqaaa"]);
    assert!(status != 0 && said.contains("this peer was removed"), "{said}");
    fleet.ctl(&["peers", "add", fleet.members[1].peer.swarm_address()]);
    fleet.members[1].ctl(&["pin", "add", "--no-status", "bafkqaaa"]).unwrap();
    until_listed(&fleet.members[0], "bafkqaaa");
}

#[test]
fn tokens_outlast_an_import_a_restore_and_a_conversion() {
    let mut fleet = Cluster::start("crdt", &[Node], &BRISK).unwrap();
    fleet.add(1, -1, &[]);
    let host = &mut fleet.members[0];
    let [backup, export] = ["backup", "pins.json"].map(|name| host.path(name).display().to_string());
    host.ctl(&["token", "create", "--scope", "read", "revoked"]).unwrap();
    host.peer.stop().unwrap();
    host.peer
        .run(&["state", "backup", &backup])
        .and_then(|_| host.peer.run(&["state", "export", "-f", &export]))
        .unwrap();
    host.peer.start().unwrap();
    host.ctl(&["token", "revoke", "revoked"])
        .and_then(|_| host.ctl(&["token", "create", "--scope", "read", "living"]))
        .unwrap();
    for command in [
        &["restore", "--force", &backup][..],
        &["import", "--force", &export],
        &["convert", "--force", "raft"],
    ] {
        host.peer
            .stop()
            .and_then(|()| host.peer.run(&[&["state"], command].concat()))
            .and_then(|_| host.peer.start())
            .unwrap();
        until_safe(host);
        let tokens = host.ctl(&["token", "ls"]).unwrap();
        assert!(tokens.contains("living") && !tokens.contains("revoked"), "{command:?}: {tokens}");
    }
}

#[test]
fn a_trusted_follower_that_is_away_does_not_hold_up_a_pruning() {
    let mut fleet = Cluster::start("crdt", &[Node], &BRISK).unwrap();
    fleet.add_peer(Node, &[BRISK[0], ("CLUSTER_FOLLOWERMODE", "true")]).unwrap();
    fleet.add(3, -1, &[]);
    fleet.members[1].peer.stop().unwrap();
    fleet.ctl(&["history", "prune", "--wait"]);
}

#[test]
fn two_running_peers_with_one_identity_are_noticed() {
    let mut fleet = Cluster::start("crdt", &[Node, Node], &BRISK).unwrap();
    let mut twin = fleet.members[0].add_peer(Node, &BRISK).unwrap();
    twin.peer.stop().unwrap();
    fleet.ctl(&["peers", "rm", "--forget", twin.peer.id()]);
    fs::remove_dir_all(twin.peer.base().join("store"))
        .and_then(|()| fs::remove_dir_all(twin.peer.base().join("blocks")))
        .unwrap();
    let identity = fs::read(fleet.members[1].peer.base().join("identity.json")).unwrap();
    twin.peer
        .set_identity(&serde_json::from_slice(&identity).unwrap())
        .and_then(|()| twin.peer.start())
        .unwrap();

    let host = &fleet.members[0];
    host.until("health says so", || {
        Ok(health(host)?.not_known.is_some_and(|cause| cause.contains("two running peers")))
    })
    .unwrap();
    let doctor = String::from_utf8(fleet.members[1].peer.command(&["doctor"]).unwrap().stdout).unwrap();
    assert!(doctor.contains(&format!("two peers have the identity {}", fleet.id(1))), "{doctor}");
    twin.peer.stop().unwrap();
    fleet.members[1].peer.stop().and_then(|()| fleet.members[1].peer.start()).unwrap();
    until_safe(&fleet.members[0]);
}
