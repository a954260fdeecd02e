//! Recoveries of a peer whose state lacks some changes of its pins.

use super::{add_on, offline, until_gone};
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{cluster::Cluster, peer::Holder::Node};

#[test]
fn a_holder_with_a_new_store_keeps_a_replaced_pin_for_its_successor() {
    const NOBODY_HAS_IT: &str = "QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG";
    let mut fleet = Cluster::start("crdt", &[Node; 2], &[]).unwrap();
    fleet.members[0].until_offers(2).unwrap();
    let [first, second] = [(); 2].map(|()| add_on(&fleet, 1));
    let replace = |old: &str, new: &str| {
        format!("ctl pin update --no-status {old} {new}; ctl pin rm --no-status {old}")
    };
    // So the pin that the holder has is not the first of its chain.
    script(&fleet.members[0], &replace(&first, &second)).ok();
    until_gone(&fleet, &first);

    fleet.members[1].peer.stop().unwrap();
    script(&fleet.members[0], &replace(&second, NOBODY_HAS_IT)).ok();
    script(&fleet.members[1], "service state cleanup --force").ok();
    let holder = &mut fleet.members[1];
    holder.peer.start().unwrap();
    until_ok(holder, &format!("ctl status --local {second} | grep 'kept until {NOBODY_HAS_IT}'"));
    until_ok(holder, "ctl ipfs gc --local");
    holder.own_blocks(&second).unwrap();

    fleet.ctl(&["pin", "rm", "--no-status", NOBODY_HAS_IT]);
    until_gone(&fleet, &second);
}

#[test]
#[ignore = "needs faketime"]
fn a_recovery_from_a_lost_majority_postpones_expiries_for_all_members() {
    let mut fleet = Cluster::start("raft", &[Node; 2], &[]).unwrap();
    let cid = script(&fleet.members[0], "echo kept | ctl add -Q --wait --expire-in 1h -").ok();
    for member in &mut fleet.members {
        member.peer.stop().unwrap();
        member.peer.shift_clock("+2h");
    }
    let warnings = script(
        &fleet.members[0],
        "faketime -f +2h \"$SERVICE\" -c peer state raft recover-from-lost-majority --force",
    );
    assert!(warnings.err.contains("postponed by 7 days from now: 1"), "{warnings:?}");
    fleet.members[0].peer.start().unwrap();
    script(&fleet.members[1], "service state cleanup --force").ok();
    fleet.members[1].peer.start().unwrap();

    let listed = script(&fleet.members[0], &format!("ctl pin ls {cid}")).ok();
    until_ok(&fleet.members[1], &format!("test \"$(ctl pin ls {cid})\" = '{listed}'"));
}

#[test]
fn what_is_newer_than_a_backup_stays_until_the_operator_gives_it_up() {
    let mut fleet = Cluster::start("crdt", &[Node], &[]).unwrap();
    let kept = add_on(&fleet, 0);
    until_ok(&fleet.members[0], "ctl backup cluster.age");
    let add = |form| format!("head -c 1M /dev/urandom | ctl add -Q --wait --replication 1 {form} -");
    let later = ["", "--shard --shard-size 300KB"].map(|form| script(&fleet.members[0], &add(form)).ok());
    let peer = &mut fleet.members[0];
    let said = offline(
        peer,
        "rm -r peer/store; service state restore --force cluster.age; service ipfs trust-pinset",
    );
    assert!(said.contains("--unpin-others frees them"), "{said}");
    until_ok(peer, "ctl ipfs gc --local");
    later.iter().for_each(|cid| _ = peer.stored(cid).unwrap());

    let said = offline(peer, "service ipfs trust-pinset --unpin-others");
    assert!(said.contains(&format!("unpinning {}", later[0])) && !said.contains(&kept), "{said}");
    later.iter().for_each(|cid| until_gone(&fleet, cid));
    fleet.members[0].stored(&kept).unwrap();
}

#[test]
fn a_store_that_has_not_synced_unpins_no_others() {
    let mut fleet = Cluster::start("crdt", &[Node], &[]).unwrap();
    let cid = add_on(&fleet, 0);
    let peer = &mut fleet.members[0];
    peer.peer.stop().unwrap();
    script(peer, "rm -r peer/store; service ipfs trust-pinset --unpin-others").fails_with("has not synced");
    let listed = script(peer, "service ipfs trust-pinset");
    assert!(listed.err.contains(&format!("not in the pinset: {cid}")), "{listed:?}");
}
