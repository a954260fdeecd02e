//! `state new-identity`.

use super::{add_on, carry_on, offline, start, until_gone};
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{cluster::Cluster, peer::Holder::Node};

/// Replaces the identity of the last member, and returns the former ID.
fn lose_identity(fleet: &mut Cluster) -> String {
    let member = fleet.members.last_mut().unwrap();
    let former = member.peer.id().to_owned();
    member.peer.stop().unwrap();
    let replace =
        "rm peer/identity.json; service state new-identity; service state check >&2; cat peer/identity.json";
    let identity = serde_json::from_str(&script(member, replace).ok()).unwrap();
    member.peer.set_identity(&identity).unwrap();
    former
}

#[test]
fn the_only_peer_takes_a_new_identity() {
    let mut fleet = start("raft", &[Node]);
    lose_identity(&mut fleet);
    fleet.members[0].peer.start().unwrap();
    carry_on(&mut fleet);
}

#[test]
fn the_only_peer_imports_an_export_of_its_former_identity() {
    let mut fleet = start("crdt", &[Node]);
    offline(&mut fleet.members[0], "service state export -f pins.json");
    let former = lose_identity(&mut fleet);
    script(&fleet.members[0], "service state import --force pins.json").ok();
    fleet.members[0].peer.start().unwrap();
    carry_on(&mut fleet);
    assert!(!script(&fleet.members[0], "ctl --enc json pin ls").ok().contains(&former));
}

#[test]
fn a_new_identity_keeps_its_copies_and_brings_back_no_removed_pin() {
    let mut fleet = start("crdt", &[Node; 2]);
    let removed = add_on(&fleet, 1);
    let former = lose_identity(&mut fleet);
    fleet.ctl(&["pin", "rm", "--no-status", &removed]);
    fleet.members[1].peer.start().unwrap();
    until_ok(&fleet.members[0], &format!("ctl peers rm --forget {former}"));
    until_gone(&fleet, &removed);
    carry_on(&mut fleet);
}
