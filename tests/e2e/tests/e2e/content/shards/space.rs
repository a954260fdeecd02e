//! How much space a sharded root needs, and when that is free again (reference/shards.md#space).

use super::Archive;
use cluster_client::api_types::Shard;
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{cluster::WATCHFUL, peer::Holder::Node};

#[test]
fn a_small_upload_needs_no_room_for_a_full_shard() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]);
    let add = "ctl add -Q --shard --shard-size 80MB --replication 2 --wait";
    archive.run(&format!("{add} -r archive; head -c 1500KB /dev/urandom | {add} -"));
    archive.root = archive.run(&format!("head -c 1500KB /dev/urandom >archive/news; {add} -r archive"));
    archive.assert_readable();
}

#[test]
fn shards_end_where_the_room_of_their_holders_does() {
    // Each node has room for about 7 MiB.
    let archive = Archive::empty("crdt", &[Node; 2], &[("CLUSTER_EMBEDDED_DISKS", "blocks=16MB")]);
    let add = "ctl add -Q --shard --shard-size 20MB --replication 1 --wait -";
    archive.run("head -c 9MB /dev/urandom >dump");
    // The second version fits only if it shares the blocks of the first.
    for _ in 0..2 {
        archive.run(&format!(
            "echo more >>dump; ROOT=$(cat dump | {add}); rm -f got; ctl get -o got $ROOT; cmp dump got"
        ));
    }
    archive.script(&format!("head -c 9MB /dev/urandom >other; {add} <other")).fails_with("no space");
}

/// Waits until each running node has collected `shards`.
fn until_freed(archive: &Archive, shards: &[Shard]) {
    for member in archive.cluster.running() {
        let is_gone = |shard: &Shard| member.own_blocks(&shard.cid.to_string()).is_err();
        let is_freed = || Ok(member.ctl(&["ipfs", "gc", "--local"]).is_ok() && shards.iter().all(is_gone));
        member.until("the shards are collected", is_freed).unwrap();
    }
}

fn a_stream_that_was_added_twice_keeps_no_space(consensus: &'static str, copies: i32) {
    let mut archive = Archive::empty(consensus, &[Node; 2], &[]);
    let add =
        format!("cat archive/film | ctl add -Q --shard --shard-size 1200KB --replication {copies} --wait -");
    archive.root = archive.run(&add);
    let first = archive.shards();
    let new = archive.run(&format!("echo more >>archive/film; {add}"));
    archive.run("ctl pin rm $ROOT");
    archive.root = new;
    let second = archive.final_shards();
    assert!(second.iter().any(|shard| first.iter().any(|old| old.cid == shard.cid)), "{first:?} {second:?}");
    archive.until_pins(second.len());
    archive.collect();
    archive.run("ctl get -o got $ROOT; cmp archive/film got; ctl pin rm $ROOT");
    until_freed(&archive, &first);
    until_freed(&archive, &second);
}

#[test]
fn a_repeated_stream_keeps_no_space() {
    a_stream_that_was_added_twice_keeps_no_space("crdt", 1);
}

#[test]
fn a_repeated_stream_keeps_no_space_on_every_peer_with_raft() {
    a_stream_that_was_added_twice_keeps_no_space("raft", -1);
}

#[test]
fn a_removed_root_frees_its_space_while_a_writer_is_off() {
    let mut archive = Archive::empty("crdt", &[Node; 3], &WATCHFUL).added(2);
    let shards = archive.shards();
    archive.cluster.members[2].peer.stop().unwrap();
    archive.run("ctl pin rm $ROOT");
    until_freed(&archive, &shards);
    archive.cluster.members[2].peer.start().unwrap();
    until_freed(&archive, &shards);
}

#[test]
fn a_version_that_a_cut_off_writer_adds_keeps_the_shards_of_a_removed_root() {
    // A peer that has reached no writer yet frees no shards, and the adder may be gone before it is reached.
    let mut archive = Archive::empty("crdt", &[Node; 3], &WATCHFUL);
    let add = "ctl add -Q --shard --shard-size 1200KB";
    archive.root = archive.run(&format!("cat archive/film | {add} --replication 3 --wait -"));
    let old = archive.shards();
    let film = archive.peer().path("archive/film");
    let has_all = format!("test $(service state export | wc -l) = {}", old.len());
    until_ok(&archive.cluster.members[1], &has_all);
    archive.cluster.members[1].peer.stop().unwrap();
    archive.run("ctl pin rm $ROOT; echo more >>archive/film");
    until_freed(&archive, &old);

    let [remover, adder, witness] = &mut archive.cluster.members[..] else { unreachable!() };
    remover.peer.stop().unwrap();
    witness.peer.stop().unwrap();
    adder.peer.start().unwrap();
    until_ok(adder, &format!("cat {} | {add} --replication 1 - >root", film.display()));
    let root = script(adder, "cat root").ok();
    remover.peer.start().unwrap();
    witness.peer.start().unwrap();
    archive.root = root;
    archive.until("test \"$(ctl pin ls | cut -d ' ' -f 1)\" = $ROOT; ctl health content $ROOT");
    let new = archive.final_shards();
    assert!(new.iter().any(|shard| old.iter().any(|earlier| earlier.cid == shard.cid)), "{old:?} {new:?}");
    archive.until_pins(new.len());
    archive.collect();
    archive.run("ctl get -o got $ROOT; cmp archive/film got");
}
