//! Tenants keep content in shards, within their quota (reference/shards.md#tenants).

use super::{ADD, Archive};
use cluster_e2e::operator::{Ran, json, script_of, tenant, until_ran};
use cluster_testkit::peer::Holder::{self, Kubo, Node};

struct Tenant<'a> {
    archive: &'a Archive,
    token: String,
}

impl<'a> Tenant<'a> {
    fn new(archive: &'a Archive, name: &str, limits: &str) -> Self {
        Self { archive, token: tenant(archive.peer(), name, limits) }
    }

    fn script(&self, text: &str) -> Ran {
        let root = "$(cat root 2>/dev/null || true)";
        script_of(self.archive.peer(), &self.token, &format!("set -o pipefail; ROOT={root}; {text}"))
    }

    #[track_caller]
    fn until(&self, text: &str) {
        until_ran(self.archive.peer(), text, || self.script(text), |ran| ran.code == 0);
    }

    #[track_caller]
    fn assert_readable(&self) {
        self.archive.collect();
        self.script("rm -rf got; ctl get -o got $ROOT; diff -r archive got").ok();
    }
}

const UNTIL_SHARDED: &str = "ROOT=$(cat root); service state export | grep $ROOT | grep '\"max_depth\":0'";

fn a_root_lives_like_the_other_pins_of_a_tenant(consensus: &'static str, holders: &[Holder]) {
    let archive = Archive::empty(consensus, holders, &[]);
    let acme = Tenant::new(&archive, "acme", "--replication 2 --max-bytes 6MB");
    acme.script(&format!("{ADD} --replication 1 >root")).ok();
    acme.until("ctl pin ls | grep \"$ROOT | archive | META-PIN\"; ctl status $ROOT | grep PINNED");
    acme.assert_readable();
    let shards = archive.run("ctl pin ls --shards $(cat root) | wc -l").parse::<usize>().unwrap();
    archive
        .until("ctl health content | grep -x 'pins: 1'; ctl health content; test $(ctl pin ls | wc -l) = 1");
    archive.run("service state export >pins.json; ! grep archive pins.json");
    archive.script("ctl pin rm $(cat root)").fails_with("acme");
    acme.script("head -c 3MB /dev/urandom >more; ctl add -Q --shard more").fails_with("quota");

    acme.script("ctl pin edit --name more --replication 2 $ROOT").ok();
    acme.until("ctl pin ls | grep 'more | META-PIN'; ctl status $ROOT | grep 'at least 2 copies'");
    acme.script("ctl pin rm $ROOT").ok();
    archive.until_pins(0);
    acme.script("ctl pin restore $ROOT").ok();
    archive.until_pins(shards + 1);
    acme.until("ctl pin ls | grep 'more | META-PIN'; ctl status $ROOT | grep 'at least 2 copies'");
    acme.assert_readable();

    acme.script("ctl pin add --shard=false $ROOT").ok();
    archive.until_pins(1);
    acme.assert_readable();
    acme.script("ctl pin ls | grep 'more | PIN'; ctl pin add --shard --shard-size 600KB $ROOT").ok();
    acme.assert_readable();
    archive.until(UNTIL_SHARDED);
    acme.assert_readable();
    acme.script("ctl pin edit --no-status --expire-in 3s $ROOT").ok();
    archive.until_pins(0);
}

#[test]
fn on_embedded_nodes() {
    a_root_lives_like_the_other_pins_of_a_tenant("crdt", &[Node; 2]);
}

#[test]
fn with_raft_and_kubo() {
    a_root_lives_like_the_other_pins_of_a_tenant("raft", &[Node, Kubo, Node]);
}

#[test]
fn the_shards_stay_until_their_last_owner_has_gone() {
    let archive = Archive::small();
    archive.run("echo $ROOT >root");
    let [acme, other] = ["acme", "other"].map(|name| Tenant::new(&archive, name, "--replication 1"));
    acme.script("ctl pin add --shard $ROOT").ok();
    other.script(ADD).ok();
    archive.run("ctl pin rm $ROOT");
    archive.until(
        "ctl pin ls --removed | grep \"$ROOT | archive\"; ctl pin ls | grep META-PIN; ctl health content",
    );
    acme.assert_readable();
    acme.script("ctl pin rm $ROOT").ok();
    other.assert_readable();
    archive.run("ctl pin rm --force $ROOT");
    archive.until_pins(0);
}

#[test]
fn content_that_is_pinned_by_its_cid_must_fit_into_the_quota() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    archive.run("ctl add -Qr --replication 1 --wait archive >root");
    let acme = Tenant::new(&archive, "acme", "--replication 1 --max-bytes 1MB");
    acme.script("ctl pin add --shard --shard-size 600KB --no-status $ROOT").ok();
    acme.until("(ctl status $ROOT || true) | grep quota");
    archive.until_pins(1);
    archive.until("ctl health content; ctl pin ls | grep '| PIN |'");
}

#[test]
fn content_that_a_tenant_waits_for_raises_no_alarm() {
    let archive = Archive::empty("crdt", &[Node], &[]);
    let acme = Tenant::new(&archive, "acme", "--replication 1");
    acme.script("ctl pin add --shard --no-status QmZLRFWaz9Kypt2ACNMDzA5uzACDRiCqwdkNSP1UZsu56D").ok();
    archive.until("ctl health content");
    assert_eq!(json(archive.peer(), "/health/content")["never_arrived"], 1);
}

#[test]
fn an_upload_in_shards_leaves_a_whole_pin_whole() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    let acme = Tenant::new(&archive, "acme", "--replication 2");
    acme.script(&format!("ctl add -Qr --wait archive >root; {ADD} --replication 1")).ok();
    acme.script("ctl pin ls | grep '| PIN | Repl. Factor: 2--2'").ok();
    archive.until_pins(1);
}

#[test]
fn a_tenant_sees_no_more_copies_than_it_has_asked_for() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]).added(2);
    archive.run("echo $ROOT >root");
    let acme = Tenant::new(&archive, "acme", "--replication 1");
    acme.script("ctl pin add --shard --wait $ROOT; ctl status $ROOT | grep 'at least 1 copy'").ok();
}
