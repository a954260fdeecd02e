//! A name keeps a sharded version as it keeps a whole one (reference/shards.md#names).

use super::{
    ADD, Archive,
    life_cycle::{IMPATIENT, UNTIL_RELEASED},
};
use cluster_e2e::operator::{script_of, tenant, until_ok};
use cluster_testkit::{cluster::WATCHFUL, peer::Holder::Node};
use std::fs;

const PUBLISH: &str = "ctl publish --replication 1 mirror /ipfs/$ROOT";

impl Archive {
    fn until_whole_on_every_peer(&self) {
        self.until("test $(service state export | grep $ROOT | grep -c '\"max_depth\":-1') = 1");
        self.collect();
        for member in &self.cluster.members {
            member.until("it has a whole copy", || Ok(member.own_blocks(&self.root).is_ok())).unwrap();
        }
    }
}

#[test]
fn a_name_points_to_a_root_without_a_whole_copy() {
    let archive = Archive::small();
    let address = archive.run(PUBLISH);
    archive.collect();
    let film = fs::read(archive.peer().path("archive/film")).unwrap();
    assert!(archive.cluster.members.iter().all(|member| member.own_blocks(&archive.root).is_err()));
    assert!(archive.peer().get(&format!("{address}/film"), &[]).unwrap().body == film);
    assert_eq!(archive.run("ctl pin ls | cut -d ' ' -f 1"), archive.root);
}

fn a_version_outlives_the_operators_pin(consensus: &'static str) {
    let archive = Archive::empty(consensus, &[Node; 2], &[]).added(1);
    let shards = archive.shards().len();
    archive.run(&format!("{PUBLISH}; ctl pin rm $ROOT"));
    archive.assert_readable();
    archive.until_listed_with("mirror | META-PIN");
    archive.run("ctl pin ls --removed | grep \"$ROOT | archive\"");
    archive.script("ctl pin rm $ROOT").fails_with("mirror");

    archive.run("ctl publish mirror archive/twin; ctl name rollback mirror");
    archive.until_pins(shards + 2);
    archive.assert_readable();

    archive.run("ctl pin edit --name own $ROOT");
    archive.until("ctl pin ls $ROOT | grep 'own | META-PIN | Repl. Factor: 1--1'; ctl health content");
    archive.run("ctl pin edit --no-status --expire-in 2s $ROOT");
    archive.until("ctl pin ls $ROOT | grep 'mirror | META-PIN'");
    archive.assert_readable();

    archive.run("ctl name rm --force mirror");
    archive.until_pins(0);
}

#[test]
fn a_version_outlives_the_operators_pin_with_the_crdt() {
    a_version_outlives_the_operators_pin("crdt");
}

#[test]
fn a_version_outlives_the_operators_pin_with_raft() {
    a_version_outlives_the_operators_pin("raft");
}

#[test]
fn what_a_tenant_keeps_in_shards_is_published_whole() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let token = tenant(archive.peer(), "acme", "--replication 1");
    archive.root = script_of(archive.peer(), &token, ADD).ok();
    archive.run("ctl publish mirror /ipfs/$ROOT");
    archive.until_whole_on_every_peer();
}

#[test]
fn a_rollback_to_a_version_on_every_peer_keeps_its_copies() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    archive.run("ctl publish --keep 2 mirror archive");
    archive.root = archive.run("ctl pin ls | cut -d ' ' -f 1");
    archive.run("ctl pin add --shard --shard-size 600KB --replication 1 --wait $ROOT");
    archive.run("ctl publish mirror archive/twin; ctl name rollback mirror; ctl pin rm --no-status $ROOT");
    archive.until_pins(2);
    archive.until_whole_on_every_peer();
}

#[test]
fn a_root_is_published_once_it_has_the_minimum_of_the_name() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &IMPATIENT).added(2);
    archive.cluster.members[1].peer.stop().unwrap();
    archive.until(PUBLISH);
}

#[test]
fn a_root_that_only_a_name_keeps_is_exported_and_converted() {
    let mut archive = Archive::empty("crdt", &[Node], &[]).added(1);
    archive.run(&format!("{PUBLISH}; ctl pin rm $ROOT"));
    archive.until_listed_with("mirror | META-PIN");
    archive.run("service state export -f pins.json; ctl pin add --shard=false $ROOT");
    archive.until_pins(1);
    archive.assert_readable();

    archive.cluster.members[0].peer.stop().unwrap();
    archive.run("service state cleanup --force; service state import --force pins.json");
    archive.cluster.members[0].peer.start().unwrap();
    archive.until("ctl pin ls | grep \"$ROOT | mirror | META-PIN\"");
}

#[test]
fn a_version_becomes_whole_with_its_root() {
    let archive = Archive::small();
    archive.run(&format!("{PUBLISH}; ctl pin add --shard=false $ROOT"));
    archive.until_pins(1);
    archive.run("ctl pin rm $ROOT");
    archive.until_listed_with("mirror | PIN");
    archive.assert_readable();
}

#[test]
fn shards_get_the_copies_of_a_name_that_relies_on_them() {
    let mut archive = Archive::empty("crdt", &[Node; 3], &[]);
    archive.run("ctl publish --replication 3 site archive");
    archive.root = archive.run("ctl pin ls | cut -d ' ' -f 1");
    archive.run("ctl pin add --shard --shard-size 600KB --replication 1 --wait $ROOT");
    archive.until("service state export | grep $ROOT | grep '\"max_depth\":0'");
    archive.collect();
    assert!(archive.cluster.members.iter().all(|member| member.own_blocks(&archive.root).is_ok()));
    archive.until("ctl name history site | grep ' MB'; ctl pin ls | grep 3--3");

    archive.run("ctl publish --keep 1 site archive/twin");
    archive.until("ctl status $ROOT | grep 'at least 1 cop'");
    archive.assert_readable();
}

#[test]
fn lowering_the_factors_of_a_root_takes_no_copy_from_a_name_on_every_peer() {
    const SHARD: &str = "ctl pin add --shard --shard-size 600KB --wait $ROOT";
    const PUBLISH_EVERYWHERE: &str = "ctl publish mirror /ipfs/$ROOT";
    for (steps, factors) in [
        (format!("{SHARD}; {PUBLISH_EVERYWHERE}"), "-1"),
        (format!("{PUBLISH_EVERYWHERE}; {SHARD}"), "-1"),
        (format!("{SHARD} --replication 2; {PUBLISH_EVERYWHERE}"), "2--2"),
    ] {
        let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
        archive.root = archive.run("ctl add -Qr --wait archive");
        archive.run(&steps);
        archive.until("service state export | grep $ROOT | grep '\"max_depth\":0'");
        archive.run("ctl pin edit --replication 1 $ROOT");
        archive.run(&format!("ctl pin ls | grep -F 'META-PIN | Repl. Factor: {factors} '"));
        archive.run("ctl pin rm $ROOT");
        archive.until_listed_with(&format!("mirror | META-PIN | Repl. Factor: {factors} "));
        archive.collect();
        assert!(archive.cluster.members.iter().all(|member| member.own_blocks(&archive.root).is_ok()));

        archive.run("ctl name rm --force mirror");
        archive.until_pins(0);
    }
}

#[test]
fn a_root_that_lacks_shards_is_not_published() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &WATCHFUL).added(1);
    archive.cluster.members[1].peer.kill().unwrap();
    archive.script(PUBLISH).fails_with("shards lack copies");
}

#[test]
fn a_root_that_is_unpinned_here_and_published_there_stays_unless_that_is_forced() {
    let mut archive = Archive::on_two_peers();
    let shards = archive.shards().len();
    archive.run_apart(&format!("ctl pin rm $ROOT\n{UNTIL_RELEASED}"), PUBLISH);
    archive.until_listed_with("mirror | META-PIN");
    archive.until_pins(shards + 1);
    archive.assert_readable();
    archive.run("ctl pin rm --force $ROOT");
    archive.until_pins(0);
}

/// A whole pin that a name keeps too.
fn published_whole() -> Archive {
    let mut archive = Archive::empty("crdt", &[Node; 2], &IMPATIENT);
    archive.root = archive.run("ctl add -Qr --rmin 1 --rmax 2 --name archive --wait archive");
    archive.run(PUBLISH);
    until_ok(&archive.cluster.members[1], "ctl name ls | grep mirror");
    archive
}

const EDIT: &str = "ctl pin edit --no-status --name kept $ROOT";
const UNPIN: &str = "ctl pin rm --no-status $ROOT";

/// The pause lets the peer turn the operator's claim into a plain pin.
const REMOVE_NAME: &str = "ctl name rm --force mirror\nsleep 4";

#[test]
fn an_edit_of_a_published_whole_pin_beats_a_later_unpin_that_has_not_seen_it() {
    let mut archive = published_whole();
    archive.run_apart(EDIT, &format!("{UNPIN}\n{REMOVE_NAME}"));
    archive.until_listed_with("kept | PIN");
    archive.assert_readable();
}

#[test]
fn the_end_of_a_name_undoes_no_edit_that_it_has_not_seen() {
    let mut archive = published_whole();
    archive.run_apart(EDIT, REMOVE_NAME);
    archive.until_listed_with("kept | PIN");
}

#[test]
fn the_end_of_a_name_undoes_no_unpin_that_it_has_not_seen() {
    let mut archive = published_whole();
    archive.run_apart(UNPIN, REMOVE_NAME);
    archive.until_pins(0);
}
