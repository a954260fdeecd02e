//! Only a peer that has had the state ends its loss.

use super::{add_on, assert_lost, offline, start, until_gone};
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::Holder::{self, Kubo, Node},
};

fn join_a_new_machine_after_a_loss(holder: Holder, lost: &str) -> Cluster {
    let mut fleet = start("crdt", &[holder]);
    fleet.members[0].peer.stop().unwrap();
    let mut new = fleet.make(holder, &WATCHFUL).unwrap();
    new.peer.join(&[]);
    new.peer.start().unwrap();
    // Pins have their time to the second.
    until_ok(&new, "echo test | ctl add -Q --wait -; sleep 1");
    fleet.members[0].peer.join(&[new.peer.swarm_address()]);
    fleet.members.push(new);
    script(&fleet.members[0], &format!("rm -r {lost}")).ok();
    fleet.members[0].peer.start().unwrap();
    until_ok(&fleet.members[0], "ctl pin ls | grep Qm; ctl health content | grep 'pins: 1'");
    fleet.running().for_each(assert_lost);
    fleet
}

#[test]
fn a_new_machine_does_not_vouch_for_the_pins_in_a_kubo() {
    join_a_new_machine_after_a_loss(Kubo, "peer/store");
}

#[test]
fn a_new_machine_does_not_vouch_for_unclaimed_blocks_until_they_are_discarded() {
    let fleet = join_a_new_machine_after_a_loss(Node, "peer/store peer/blocks/index");
    let lost = &fleet.members[0];
    let new = &fleet.members[1];
    let cid = fleet.files.keys().next().unwrap();
    until_ok(new, "ctl health content | grep '^unclaimed: '; ctl disks ls | grep unclaimed; ctl ipfs gc");
    assert!(lost.stored(cid).is_ok());
    until_ok(new, "ctl ipfs gc --unclaimed 2>&1 | grep 'has discarded'");
    until_gone(&fleet, cid);
    until_ok(new, "ctl health content >verdict; test -z \"$(grep unclaimed verdict)\"");
}

#[test]
fn a_real_member_vouches_for_a_node_with_unclaimed_blocks_but_a_removal_names_them() {
    let mut fleet = start("crdt", &[Node; 2]);
    let removed = add_on(&fleet, 1);
    fleet.ctl(&["pin", "rm", "--wait", &removed]);
    offline(&mut fleet.members[1], "rm -r peer/store peer/blocks/index");
    fleet.running().for_each(|peer| until_ok(peer, "ctl health content >verdict; grep unclaimed verdict"));
    let remove = format!(
        "ctl peers rm --forget {} >refusal 2>&1 || true; grep 'unclaimed blocks' refusal",
        fleet.id(1)
    );
    until_ok(&fleet.members[0], &remove);
}
