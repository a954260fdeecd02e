//! Sharded roots (reference/shards.md): what they are, and that they stay readable.

mod counts;
mod features;
mod interrupted;
mod life_cycle;
mod names;
mod pages;
mod resuming;
mod space;
mod tenants;
mod twins;
mod uploaded_again;

use cluster_client::api_types::Shard;
use cluster_e2e::operator::{Ran, json, script, script_with_ipfs, until_ok};
use cluster_testkit::{
    cluster::{Cluster, WATCHFUL},
    peer::{
        Holder::{self, GoIpfs0_12, Kubo, Node},
        TestPeer,
    },
};
use std::{collections::BTreeSet, fs};

/// Makes `archive`, of 4 MB, in which one file has 3 MB.
const ARCHIVE: &str = "mkdir -p archive/parts; head -c 3MB /dev/urandom >archive/film
    head -c 1MB /dev/urandom | split -b 20KB - archive/parts/; cp archive/parts/aa archive/twin; : >archive/nothing";

const ADD: &str = "ctl add -Qr --shard --shard-size 600KB --name archive --wait archive";

/// A cluster that keeps the `archive` in the folder of its first member.
struct Archive {
    cluster: Cluster,
    root: String,
}

impl Archive {
    fn empty(consensus: &'static str, holders: &[Holder], environment: &[(&str, &str)]) -> Self {
        // Otherwise the free space of the disk, which other tests change, would choose the holders.
        let capacity = ("CLUSTER_EMBEDDED_STORAGEMAX", "1GB");
        let limit = environment.iter().all(|(name, _)| *name != capacity.0).then_some(capacity);
        let cluster = Cluster::start(consensus, holders, &[environment, limit.as_slice()].concat()).unwrap();

        script(&cluster.members[0], ARCHIVE).ok();
        Self { cluster, root: String::new() }
    }

    fn added(mut self, copies: usize) -> Self {
        self.root = self.run(&format!("{ADD} --replication {copies}"));
        self
    }

    /// One copy, on two embedded nodes.
    fn small() -> Self {
        Self::empty("crdt", &[Node; 2], &[]).added(1)
    }

    fn peer(&self) -> &TestPeer {
        &self.cluster.members[0]
    }

    fn script(&self, text: &str) -> Ran {
        script_with_ipfs(self.peer(), &format!("set -o pipefail; ROOT={}; {text}", self.root))
    }

    #[track_caller]
    fn run(&self, text: &str) -> String {
        self.script(text).ok()
    }

    #[track_caller]
    fn until(&self, text: &str) {
        until_ok(self.peer(), &format!("ROOT={}; {text}", self.root));
    }

    fn shards(&self) -> Vec<Shard> {
        let lines = self.peer().rest_text(&format!("/shards/{}", self.root)).unwrap();
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// An upload may join a small shard with an earlier one, and lists both until the joined one has its copies.
    fn final_shards(&self) -> Vec<Shard> {
        let bytes = || json(self.peer(), &format!("/pins/{}", self.root))["shards"]["bytes"].as_u64();
        let is_final = || Ok(bytes() == Some(self.shards().iter().map(|shard| shard.size).sum()));
        self.peer().until("only the shards of the manifest are listed", is_final).unwrap();
        self.shards()
    }

    /// Waits until the stored pinset, with shards, has so many pins.
    #[track_caller]
    fn until_pins(&self, count: usize) {
        self.until(&format!("test $(service state export | wc -l) = {count}"));
    }

    fn collect(&self) {
        self.cluster.running().for_each(|member| until_ok(member, "ctl ipfs gc --local >/dev/null"));
    }

    /// Collects garbage everywhere, and then reads all files through each running member.
    #[track_caller]
    fn assert_readable(&self) {
        self.collect();
        for member in self.cluster.running() {
            self.run(&format!(
                "rm -rf got; REST={} ctl get -o got $ROOT; diff -r archive got",
                member.peer.rest()
            ));
        }
    }
}

fn is_one_pin_that_every_peer_serves(consensus: &'static str, holders: &[Holder]) {
    let archive = Archive::empty(consensus, holders, &[]).added(2);
    let kubo = Kubo.start_kubo(None).unwrap();
    assert_eq!(
        archive.root,
        kubo.ipfs(&["add", "-Qrn", archive.peer().path("archive").to_str().unwrap()]).unwrap().trim()
    );
    for member in &archive.cluster.members {
        let lists =
            |command| format!("test \"$(ctl {command} | grep -o '^[Qb][[:alnum:]]*')\" = {}", archive.root);
        ["pin ls", "status", "pin ls --name archive --order newest"]
            .iter()
            .for_each(|it| until_ok(member, &lists(it)));
    }
    let shards = archive.shards();
    assert!(
        shards.len() >= 8 && shards.iter().all(|it| it.holders.len() == 2 && it.size < 700_000),
        "{shards:?}"
    );
    assert!(shards.iter().map(|it| it.size).sum::<u64>() < 4_040_000);
    assert!(archive.run("ctl status $ROOT").contains("each with at least 2 copies"));
    assert_eq!(json(archive.peer(), "/totals")["pins"], 1);
    archive.until("ctl health content | grep -x 'pins: 1'; ctl health content $ROOT");
    archive.assert_readable();

    let film = fs::read(archive.peer().path("archive/film")).unwrap();
    for member in archive.cluster.members.iter().filter(|member| member.ipfs.kubo.is_none()) {
        let range = member
            .get(&format!("/ipfs/{}/film", archive.root), &[("Range", "bytes=500000-2499999")])
            .unwrap();
        assert!(range.status == 206 && range.body == film[500_000..2_500_000]);
    }
    archive
        .script(&format!("ctl pin rm {}", shards[0].cid))
        .fails_with(&format!("a shard of {}", archive.root));
    archive.run("ctl pin edit --name more -r 3 --wait $ROOT");
    archive.until("ctl pin ls | grep 'more | META-PIN | Repl. Factor: 3--3'; ctl status $ROOT | grep 'at least 3 copies'");
    archive.run("ctl pin rm $ROOT");
    assert_eq!(archive.run("ctl pin ls"), "");
    archive.until_pins(0);
}

#[test]
fn on_embedded_nodes() {
    is_one_pin_that_every_peer_serves("crdt", &[Node; 3]);
}

#[test]
fn with_raft_and_kubo() {
    is_one_pin_that_every_peer_serves("raft", &[Kubo, Node, Kubo]);
}

#[test]
#[ignore = "needs go-ipfs-0.12"]
fn on_an_old_kubo() {
    is_one_pin_that_every_peer_serves("crdt", &[Node, GoIpfs0_12, Node]);
}

#[test]
fn content_larger_than_any_peer_survives_a_loss_and_a_drain() {
    let small = [WATCHFUL[0], ("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB"), ("CLUSTER_REPINGRACEPERIOD", "1s")];
    let mut archive = Archive::empty("crdt", &[Node; 5], &small);
    archive.run("head -c 66MB /dev/urandom >>archive/film");
    archive.root = archive.run("ctl add -Qr --shard --wait --replication 2 archive");
    archive.script("ctl pin add --shard=false $ROOT").fails_with("leave it sharded");
    archive.script("ctl pin add --shard=false -r -1 $ROOT").fails_with("leave it sharded");

    let [lost, drained] = [3, 4].map(|number| archive.cluster.id(number).to_owned());
    archive.cluster.members[3].peer.kill().unwrap();
    archive.until(&format!(
        "ctl pin ls --shards $ROOT >shards; ! grep {lost} shards && ctl health content $ROOT"
    ));
    archive.run(&format!("ctl peers rm --forget {lost}; ctl peers drain --wait {drained}"));
    archive.cluster.members[4].peer.kill().unwrap();
    archive.run("ctl health content $ROOT");
    archive.assert_readable();

    // Last, because a drain waits a minute for the pin of a failed upload.
    archive.run("head -c 70MB /dev/urandom >other");
    archive.script("ctl add -Q --replication 2 other").fails_with("--shard");
    archive.script("ctl add -Q --shard --replication 2 other").fails_with("no space");
}

#[test]
fn health_names_the_root_of_a_shard_that_lacks_copies() {
    let mut archive = Archive::empty("crdt", &[Node; 3], &WATCHFUL).added(2);
    archive.cluster.members[2].peer.kill().unwrap();
    archive.script("ctl health content $ROOT").fails_with("1 living copy of its weakest shard");
    archive.until("ctl health content >health || true; grep 'NOT SAFE: 1 pin ' health; grep $ROOT health");
    assert_eq!(archive.run("ctl pin ls --health below-minimum | cut -d ' ' -f 1"), archive.root);
    archive.assert_readable();
}

#[test]
fn files_pipes_and_car_files_keep_their_cids() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    let car = archive.run("ctl add -Qr --cid-version 1 --replication 1 archive");
    archive.run(&format!("ctl get --car -o archive.car {car}; ctl pin rm {car}"));
    for source in [
        "--format car archive.car",
        "archive/film",
        "--layout trickle --hash blake3 - <archive/film",
        "archive/twin",
    ] {
        archive.collect();
        let root = archive.run(&format!("ctl add -Q --shard --shard-size 600KB --replication 1 {source}"));
        archive.collect();
        assert_eq!(
            archive
                .run(&format!("ctl get --car -o got.car {root}; rm got.car; ctl pin ls | grep -c META-PIN")),
            "1"
        );
        assert_eq!(archive.run(&format!("ctl pin rm {root} >/dev/null; ctl add -Q --no-pin {source}")), root);
    }
}

#[test]
fn a_new_version_keeps_the_shards_that_have_not_changed() {
    let mut archive = Archive::small();
    let old = archive.root.clone();
    let before = archive.shards();
    archive.run("head -c 20KB /dev/urandom >archive/parts/ab");
    archive = archive.added(1);
    let after = archive.final_shards();
    let kept = Vec::from_iter(after.iter().filter(|shard| before.contains(shard)));
    assert!(
        before.len() - kept.len() <= 4 && kept.iter().map(|it| it.size).sum::<u64>() > 2_800_000,
        "{before:?} {after:?}"
    );
    archive.run(&format!("ctl pin rm {old}"));
    archive.until_pins(after.len());
    archive.assert_readable();

    archive.run("echo more >archive/news");
    let new = archive.run("ctl add -Qr --no-pin --local archive");
    archive.run(&format!("ctl pin update --wait $ROOT {new}; ctl pin rm $ROOT"));
    archive.root = new;
    let cids = |shards: &[Shard]| BTreeSet::from_iter(shards.iter().map(|it| it.cid.to_string()));
    assert!(cids(&after).difference(&cids(&archive.final_shards())).count() <= 4);
    archive.until_pins(archive.final_shards().len());
    archive.assert_readable();
}

fn a_pin_converts_in_both_directions(consensus: &'static str, holders: &[Holder]) {
    let mut archive = Archive::empty(consensus, holders, &[]);
    archive.root = archive.run("ctl add -Qr --name archive --replication 2 --wait archive");
    for (flags, kind) in [
        ("--shard --shard-size 600KB", "META-PIN"),
        ("", "META-PIN"),
        ("--shard", "META-PIN"),
        ("--shard=false", "PIN"),
    ] {
        let same = if flags.is_empty() { "--name archive -r 2" } else { "" };
        archive.run(&format!("ctl pin add {flags} {same} $ROOT"));
        archive.assert_readable();
        archive.until(&format!(
            "ctl pin ls | grep 'archive | {kind} | Repl. Factor: 2--2'; ctl health content $ROOT"
        ));
        archive.until_pins(if kind == "PIN" { 1 } else { archive.shards().len() });
        archive.assert_readable();
    }
}

#[test]
fn a_pin_converts_on_embedded_nodes() {
    a_pin_converts_in_both_directions("crdt", &[Node; 3]);
}

#[test]
fn a_pin_converts_with_raft_and_kubo() {
    a_pin_converts_in_both_directions("raft", &[Kubo, Kubo, Node]);
}
