//! A sharded root lives like any pin (reference/shards.md#concurrent-changes). Two peers that run in turn are cut off from
//! each other.

use super::Archive;
use cluster_e2e::operator::until_ok;
use cluster_testkit::peer::Holder::Node;

/// A peer soon stops waiting for the other one.
pub(super) const IMPATIENT: [(&str, &str); 1] = [("CLUSTER_CATCHUPTIMEOUT", "2s")];

impl Archive {
    /// Runs `first` on the first peer alone, then `second` on the second one alone, and lets them meet.
    pub(super) fn run_apart(&mut self, first: &str, second: &str) {
        let root = &self.root;
        let [one, other] = &mut self.cluster.members[..] else { unreachable!() };
        until_ok(other, &format!("ctl pin ls {root}; ctl health content {root}"));
        other.peer.stop().unwrap();
        first.lines().for_each(|step| until_ok(one, &format!("ROOT={root}; {step}")));
        one.peer.stop().unwrap();
        other.peer.start().unwrap();
        second.lines().for_each(|step| until_ok(other, &format!("ROOT={root}; {step}")));
        one.peer.start().unwrap();
    }

    /// Waits until all peers list the root as the only pin, with `text`, and it is safe.
    #[track_caller]
    pub(super) fn until_listed_with(&self, text: &str) {
        for member in self.cluster.running() {
            let root = &self.root;
            until_ok(member, &format!("test $(ctl pin ls | wc -l) = 1; ctl pin ls | grep '{root}.*{text}'"));
            until_ok(member, "ctl health content | grep -x 'pins: 1'; ctl health content");
        }
    }

    pub(super) fn on_two_peers() -> Self {
        let archive = Self::empty("crdt", &[Node; 2], &IMPATIENT).added(2);
        archive.run("ctl pin edit --rmin 1 --rmax 2 $ROOT");
        let second = &archive.cluster.members[1];
        until_ok(second, "ctl pin ls | grep 1--2");
        archive
    }
}

pub(super) const UNTIL_RELEASED: &str = "test $(service state export | wc -l) = 0";

#[test]
fn an_edit_beats_a_removal_that_has_not_seen_it() {
    let mut archive = Archive::on_two_peers();
    let shards = archive.shards().len();
    archive.run_apart(
        "ctl pin edit --no-status --name kept $ROOT",
        &format!("ctl pin rm $ROOT\n{UNTIL_RELEASED}"),
    );
    archive.until_listed_with("kept | META-PIN");
    archive.until_pins(shards);
    archive.assert_readable();
    archive.run("ctl pin rm $ROOT");
    archive.until_pins(0);
}

#[test]
fn an_edit_beats_an_expiry_that_has_not_seen_it() {
    let mut archive = Archive::on_two_peers();
    let expire = format!("ctl pin edit --no-status --expire-in 2s $ROOT\n{UNTIL_RELEASED}");
    archive.run_apart(&expire, "ctl pin edit --no-status --name kept $ROOT");
    archive.until_listed_with("kept | META-PIN.*Exp: ∞");
    archive.assert_readable();
}

#[test]
fn opposite_conversions_leave_one_form() {
    let [whole, sharded] =
        ["=false", ""].map(|value| format!("ctl pin add --no-status --shard{value} $ROOT"));
    for (first, second, kind) in [(&whole, &sharded, "| META-PIN"), (&sharded, &whole, "| PIN")] {
        let mut archive = Archive::on_two_peers();
        let pins = if kind == "| PIN" { 1 } else { archive.shards().len() };
        archive.run_apart(first, second);
        archive.until_listed_with(kind);
        archive.until_pins(pins);
        archive.assert_readable();
    }
}

#[test]
fn a_conversion_undoes_no_later_edit() {
    let mut archive = Archive::on_two_peers();
    let shards = archive.shards().len();
    archive.run_apart(
        "ctl pin add --no-status --shard=false $ROOT",
        "ctl pin edit --no-status --name later --replication 1 --expire-in 10h $ROOT",
    );
    archive.until_listed_with("later | META-PIN | Repl. Factor: 1--1.*Exp: 2");
    archive.until_pins(shards);
    archive.until_listed_with("later | META-PIN | Repl. Factor: 1--1.*Exp: 2");
    archive.assert_readable();
}

#[test]
fn a_root_that_two_peers_convert_at_once_counts_once() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &IMPATIENT);
    archive.root = archive.run("ctl add -Qr --rmin 1 --rmax 2 --wait archive");
    let convert = "ctl pin add --shard --shard-size 600KB --no-status $ROOT";
    archive.run_apart(convert, convert);
    archive.until_listed_with("META-PIN");
    archive.until("test $(service state export | wc -l) = $(ctl pin ls --shards $ROOT | wc -l)");
    archive.assert_readable();
}

#[test]
fn the_whole_form_has_no_expiry_of_its_own() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &IMPATIENT);
    let first = archive.cluster.id(0).to_owned();
    archive.root =
        archive.run(&format!("ctl add -Qr --replication 1 --allocs {first} --expire-in 1h archive"));
    // The whole form stays while a writer is off.
    archive.cluster.members[1].peer.stop().unwrap();
    archive.until("ctl pin add --no-status --shard $ROOT");
    archive
        .until("ctl pin ls | grep META-PIN; service state export | grep $ROOT | grep '\"expire_at\":\"0001'");
    archive.run("ctl pin rm $ROOT");
    archive.cluster.members[1].peer.start().unwrap();
    archive.until_pins(0);
}

#[test]
fn a_repeated_conversion_keeps_the_options() {
    let archive = Archive::small();
    archive.run("ctl pin edit --expire-in 1000h $ROOT; ctl pin add --shard=false $ROOT");
    archive.until_pins(1);
    let listed = archive.run("ctl pin add --shard=false $ROOT >/dev/null; ctl pin ls");
    assert!(listed.contains("archive | PIN | Repl. Factor: 1--1") && !listed.contains('∞'), "{listed}");
}

#[test]
fn a_root_that_is_being_cut_has_the_copies_of_its_whole_form() {
    let mut archive = Archive::empty("crdt", &[Node], &[]);
    archive.cluster.add_peer(Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]).unwrap();
    let first = archive.cluster.id(0).to_owned();
    archive.root = archive
        .run(&format!("head -c 70MB /dev/urandom | ctl add -Q --replication 1 --allocs {first} --wait -"));
    // The second peer has no room for its copies, so the conversion does not end.
    archive.until("ctl pin add --no-status --shard --replication 2 $ROOT");
    archive.until(
        "ctl health content $ROOT >health || true; grep 'has 1 living copy,' health; grep 'being cut' health",
    );
}

#[test]
fn a_root_without_its_shards_has_the_copies_of_a_concurrent_whole_upload() {
    let mut archive = Archive::on_two_peers();
    archive.run("ctl pin rm $ROOT");
    for member in archive.cluster.running() {
        until_ok(
            member,
            &format!(
                "{UNTIL_RELEASED}; ctl ipfs gc --local; test $(du -s peer/blocks/packs | cut -f 1) -lt 500"
            ),
        );
    }
    let folder = archive.peer().path("archive").display().to_string();
    archive.cluster.members[1].peer.stop().unwrap();
    archive.until("ctl pin restore $ROOT >/dev/null || true; ctl pin ls $ROOT");
    let [one, other] = &mut archive.cluster.members[..] else { unreachable!() };
    one.peer.stop().and_then(|()| other.peer.start()).unwrap();
    until_ok(other, &format!("ctl add -Qr --rmin 1 --rmax 2 {folder}"));
    one.peer.start().unwrap();
    archive.until_listed_with("META-PIN");
    archive.until("ctl health content $ROOT");
    archive.assert_readable();

    // The first edit makes the whole pin a claim of the root, which a removal then ends.
    archive.run("ctl pin edit --no-status --name first $ROOT");
    archive.until_listed_with("first");
    archive.run_apart(
        "ctl pin edit --no-status --name kept $ROOT",
        &format!("ctl pin rm $ROOT\n{UNTIL_RELEASED}"),
    );
    archive.until_listed_with("kept");
    archive.assert_readable();
}

#[test]
fn a_pin_that_leaves_a_peer_before_its_content_came_has_no_copy_there() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    archive.root = "QmZLRFWaz9Kypt2ACNMDzA5uzACDRiCqwdkNSP1UZsu56D".to_owned();
    archive.run("ctl pin add --no-status --replication 2 $ROOT");
    archive.until("test $(ctl status $ROOT | grep -c PINNING) = 2");
    archive.run("ctl pin edit --no-status --replication 1 $ROOT");
    archive.until("ctl --enc json status $ROOT | grep 'incomplete, kept'");
    archive.script("ctl health content $ROOT").fails_with("NOT SAFE");
}

#[test]
fn a_root_whose_content_nobody_has_is_not_safe_and_is_exported() {
    let mut archive = Archive::empty("crdt", &[Node], &[]);
    archive.root = "QmZLRFWaz9Kypt2ACNMDzA5uzACDRiCqwdkNSP1UZsu56D".to_owned();
    archive.run("ctl pin add --shard --name awaited --replication 1 --no-status $ROOT");
    archive.script("ctl health content").fails_with("NOT SAFE");
    archive.run("service state export -f pins.json; grep $ROOT pins.json");

    archive.cluster.members[0].peer.stop().unwrap();
    archive.run("service state cleanup --force; service state import --force pins.json; service state check");
    archive.cluster.members[0].peer.start().unwrap();
    archive.until("ctl pin ls | grep \"$ROOT | awaited | META-PIN\"");

    archive.run(
        "ctl pin rm --no-status $ROOT; ctl pin ls --removed | grep awaited; ctl pin restore $ROOT || true",
    );
    archive.run("ctl pin ls | grep \"$ROOT | awaited | META-PIN\"");
}

#[test]
fn a_pin_that_was_on_every_peer_returns_from_shards_with_fewer_copies() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &IMPATIENT);
    archive.root = archive.run("ctl add -Qr --wait --replication -1 archive");
    // The whole form stays on every peer while a writer is off.
    archive.cluster.members[1].peer.stop().unwrap();
    archive.until("ctl pin add --no-status --shard --rmin 1 --rmax 2 $ROOT");
    archive.until("ctl pin add --no-status --shard=false --rmin 1 --rmax 2 $ROOT");
    archive.cluster.members[1].peer.start().unwrap();
    archive.until_listed_with("1--2");
    archive.until_pins(1);
    archive.assert_readable();
}
