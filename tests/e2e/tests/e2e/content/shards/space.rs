//! How much space a sharded root needs, and when that is free again (reference/shards.md#space).

use super::Archive;
use cluster_testkit::peer::Holder::Node;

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
