//! Sharded roots meet the other features (reference/shards.md#with-other-features).

use super::{ADD, Archive};
use crate::membership::collaborative::{open, volunteer};
use cluster_e2e::operator::{json, script_of, tenant};
use cluster_testkit::{follower::NAME, peer::Holder::Node};

#[test]
fn an_unpin_is_undone_and_a_collected_root_is_reported() {
    let archive = Archive::small();
    let shards = archive.shards().len();
    archive.run("ctl pin rm $ROOT");
    archive.until_pins(0);
    assert_eq!(archive.run("ctl pin ls --removed | cut -d ' ' -f 1"), archive.root);
    archive.run("ctl pin restore $ROOT");
    archive.until("ctl health content $ROOT; ctl pin ls | grep 'archive | META-PIN'");
    archive.until_pins(shards);
    archive.assert_readable();

    archive.run("ctl pin rm $ROOT");
    archive.until("ctl ipfs gc >/dev/null; ctl pin ls --removed | grep -i gone");
}

#[test]
fn the_scrub_repairs_a_shard() {
    let archive = Archive::empty("crdt", &[Node; 2], &[("CLUSTER_EMBEDDED_VERIFYINTERVAL", "2s")]).added(2);
    archive.run("printf rot | dd of=$(find peer -name '*.pack' -size +1M) bs=1 seek=1000000 conv=notrunc");
    let is_whole = || Ok(archive.peer().own_blocks(&archive.root).is_ok());
    archive
        .peer()
        .until_logged("damaged")
        .and_then(|()| archive.peer().until("it is repaired", is_whole))
        .unwrap();
}

#[test]
fn a_rebalance_moves_shards_to_a_new_peer() {
    let capacity = [("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")];
    let mut archive = Archive::empty("crdt", &[Node], &capacity);
    archive.run("head -c 12MB /dev/urandom >>archive/film");
    archive = archive.added(1);
    archive.cluster.add_peer(Node, &capacity).unwrap();
    archive.run("ctl rebalance --wait");
    let shards = archive.shards();
    let moved = shards.iter().filter(|shard| shard.holders[0].as_str() == archive.cluster.id(1)).count();
    assert!((1..shards.len()).contains(&moved), "{shards:?}");
    archive.assert_readable();
}

#[test]
fn a_root_expires_as_one() {
    let archive = Archive::small();
    archive.run("ctl pin edit --expire-in 1h $ROOT");
    assert_eq!(
        archive.run("service state export | grep -c '\"expire_at\":\"0001'"),
        archive.shards().len().to_string()
    );
    archive.run("ctl pin edit --no-status --expire-in 2s $ROOT");
    archive.until_pins(0);
    assert_eq!(archive.run("ctl pin ls"), "");
}

#[test]
fn a_backup_and_an_export_bring_a_root_back() {
    let mut archive = Archive::empty("crdt", &[Node], &[]).added(1);
    let shards = archive.shards().len();
    archive.run("ctl backup --require-complete cluster.age; service state export -f pins.json");
    for (before, command) in [
        ("", "service state cleanup --force; service state restore --force cluster.age"),
        ("", "service state cleanup --force; service state import --force pins.json"),
        ("ctl pin rm $ROOT", "service state restore --force cluster.age"),
        ("ctl pin rm $ROOT", "service state import --force pins.json"),
    ] {
        archive.run(&format!("{before}\n:"));
        archive.until_pins(if before.is_empty() { shards } else { 0 });
        archive.cluster.members[0].peer.stop().unwrap();
        archive.run(command);
        archive.cluster.members[0].peer.start().unwrap();
        archive.until("test \"$(ctl pin ls | cut -d '|' -f 1-3)\" = \"$ROOT | archive | META-PIN \"; ctl health content $ROOT");
        archive.assert_readable();
    }
    archive.run("ctl pin rm $ROOT");
    archive.until_pins(0);
}

#[test]
fn a_content_backup_warns_of_the_shards_that_it_lacks() {
    let archive = Archive::small();
    assert!(archive.run("service ipfs backup blocks 2>&1").contains("only on other peers: 1."));
    archive.run(
        "ctl status --local --filter remote | grep $ROOT; ipfs pin verify --verbose | grep \"$ROOT ok\"",
    );
}

#[test]
fn what_does_not_go_with_shards_is_refused_with_a_remedy() {
    let archive = Archive::small();
    for (command, remedy) in [
        ("ctl pin add --shard --mode direct $ROOT", "leave out the mode"),
        ("ctl add --shard --local archive/film", "cannot be used with"),
        ("ctl add --shard --no-pin archive/film", "cannot be used with"),
        ("ctl add --shard --shard-size 1KB archive/film", "at least 65536"),
        ("ipfs files cp /ipfs/$ROOT /archive", "--shard=false"),
    ] {
        archive.script(command).fails_with(remedy);
    }
    archive.run("ipfs files cp /ipfs/$ROOT/twin /twin; ipfs files read /twin | cmp - archive/twin; ipfs pin ls | grep $ROOT");
    assert!(archive.script("ctl add --shard archive/parts/ab").err.contains("every peer stores all shards"));

    let film = archive.run("ipfs resolve /ipfs/$ROOT/film | cut -d / -f 3");
    archive.run(&format!("ctl deny add --reason test {film}"));
    archive.script(&format!("ctl pin add --shard {film}")).fails_with("taken");
    archive.script(&format!("{ADD} --full --cid-version 0")).fails_with("taken");
    assert_eq!(archive.peer().get(&format!("/ipfs/{}/film", archive.root), &[]).unwrap().status, 410);
}

#[test]
fn a_tenants_plain_pin_of_a_root_is_whole() {
    let archive = Archive::small();
    let token = tenant(archive.peer(), "acme", "--replication 1");
    let as_tenant = |text: &str| script_of(archive.peer(), &token, &text.replace("$ROOT", &archive.root));
    assert_eq!(as_tenant("ctl pin ls").ok(), "");
    assert!(as_tenant("ctl pin add --wait $ROOT >/dev/null; ctl pin ls").ok().contains("| PIN |"));
    archive.run("ctl pin rm $ROOT");
    archive.until_pins(1);
    archive.assert_readable();
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteers_keep_shards_within_their_limits_and_give_them_back() {
    let mut archive = Archive::empty("crdt", &[Node], &[]).added(1);
    let token = open(archive.peer());
    let total = archive.shards().len() as u64;
    let held = |archive: &Archive| json(archive.peer(), "/followers")["roots"][0]["held"].as_u64().unwrap();
    let (mut running, small) = volunteer(&token, 2_000_000);
    small
        .until_listed(&mut running, "it names its shards", |list| {
            list.lines().any(|it| it.starts_with("pinned") && it.contains("shard of archive"))
        })
        .await
        .unwrap();
    assert!((1..total).contains(&held(&archive)));
    assert!(!small.said(&[NAME, "list"]).await.unwrap().contains(&archive.root));
    let _large = volunteer(&token, 50_000_000);
    archive.until(&format!("ctl followers ls | grep \"$ROOT | archive | {total} of {total} shards\""));

    archive.cluster.members[0].peer.stop().unwrap();
    archive.run("rm -r peer/blocks");
    archive.cluster.members[0].peer.start().unwrap();
    archive.peer().until("all is back", || Ok(archive.peer().own_blocks(&archive.root).is_ok())).unwrap();
    archive.until("ctl health content $ROOT");
}
