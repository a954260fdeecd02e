//! What an upload does to a pin that exists, in either form (reference/behaviour.md#if-pinned-content-is-added-again).

use super::Archive;
use cluster_e2e::operator::{script, script_of, tenant, until_ok};
use cluster_testkit::{
    cluster::{Cluster, upload},
    content::random_bytes,
    peer::Holder::{self, Kubo, Node},
};

const SCRATCH: &str = "ctl add -Qr --name scratch --metadata use=tmp --replication 1 --expire-in 1h";

/// Prints the name, the type, the factors, the metadata and the expiry.
const OPTIONS: &str = "ctl pin ls $ROOT | cut -d '|' -f 2-4,7-8";

fn no_upload_weakens_a_pin(consensus: &'static str, holders: &[Holder]) {
    let mut archive = Archive::empty(consensus, holders, &[]);
    archive.root = archive.run("ctl add -Qr --name archive --replication 2 --wait archive");
    archive.run("ctl get --car -o archive.car $ROOT");
    let created = "ctl pin ls $ROOT | cut -d '|' -f 9";
    let first_pinned = archive.run(created);
    for conversion in ["", "ctl pin add --shard --shard-size 600KB --wait $ROOT"] {
        archive.run(&format!("{conversion}\n:"));
        let before = archive.run(OPTIONS);
        for how in ["archive", "--shard --full archive", "--format car archive.car"] {
            let ran = archive.script(&format!("{SCRATCH} {how}"));
            assert!(
                ran.err.contains("(2 copies), its unlimited lifetime, its name \"archive\""),
                "{}",
                ran.err
            );
            assert_eq!(ran.ok(), archive.root);
            assert_eq!(archive.run(OPTIONS), before, "{how}");
        }
        archive.run("ipfs dag import archive.car");
        assert_eq!(archive.run(OPTIONS).split('|').nth(1), before.split('|').nth(1));
        assert!(archive.run(OPTIONS).contains("archive |"));
        archive.run("ctl pin edit --replication 2 $ROOT");
    }
    archive.assert_readable();

    archive.run("ctl pin rm $ROOT");
    archive.until("ctl pin restore $ROOT");
    assert_eq!(archive.run(created), first_pinned);
}

#[test]
fn no_upload_weakens_a_pin_on_embedded_nodes() {
    no_upload_weakens_a_pin("crdt", &[Node; 2]);
}

#[test]
fn no_upload_weakens_a_pin_with_raft_and_kubo() {
    no_upload_weakens_a_pin("raft", &[Kubo, Node]);
}

#[test]
fn a_whole_upload_of_a_sharded_root_keeps_no_space() {
    let archive = Archive::small();
    archive.run("ctl add -Qr archive; ctl add -Qr --full archive");
    archive.assert_readable();
    archive.run("ctl pin rm $ROOT");
    archive.until("ctl ipfs gc >/dev/null; ctl pin ls --removed | grep 'Content: GONE'");
}

#[test]
fn an_upload_strengthens_a_pin_and_neither_edits_nor_restores_reorder_pins() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    let token = tenant(archive.peer(), "acme", "--replication 2");
    let steps = format!(
        "ROOT=$({SCRATCH} archive/twin)
        ctl add -Q --name real --replication 2 archive/twin >/dev/null; {SCRATCH} archive/twin >/dev/null 2>&1
        {OPTIONS} | grep -q 'real | PIN | Repl. Factor: 2--2 | Metadata: yes | Exp: ∞'
        second=$(date +%s); while test $(date +%s) = $second; do sleep 0.1; done
        newer=$(ctl add -Q --name real archive/parts/ab)
        second=$(date +%s); while test $(date +%s) = $second; do sleep 0.1; done
        for step in 'pin edit --no-status --replication 1' 'pin rm' 'pin restore'; do ctl $step $ROOT >/dev/null; done
        test \"$(ctl pin ls --name real --order newest | cut -d ' ' -f 1 | xargs)\" = \"$newer $ROOT\""
    );
    archive.run(&steps);
    script_of(archive.peer(), &token, &steps).ok();
}

#[test]
fn a_tenants_upload_to_a_peer_that_is_behind_leaves_its_pin_alone() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let token = tenant(archive.peer(), "acme", "--replication 1");
    let [first, second] = &mut archive.cluster.members[..] else { unreachable!() };
    second.until("it knows the token", || Ok(script_of(second, &token, "ctl pin ls").code == 0)).unwrap();
    second.peer.stop().unwrap();
    let root = script_of(first, &token, "echo survey | ctl add -Q --name archive -").ok();
    first.peer.stop().unwrap();
    second.peer.start().unwrap();
    let is_added = || Ok(script_of(second, &token, &format!("echo survey | {SCRATCH} -")).code == 0);
    second.until("it takes the upload", is_added).unwrap();
    first.peer.start().unwrap();
    until_ok(second, &format!("ctl pin ls | grep '{root}.*Exp: ∞.*archive'"));
}

#[test]
fn a_sharded_upload_to_a_peer_that_is_behind_weakens_neither_form() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let [first, second] = &mut archive.cluster.members[..] else { unreachable!() };
    second.peer.stop().unwrap();
    let forms = [("whole", ""), ("sharded", "--shard --replication 1")];
    let add = |(text, form)| format!("echo {text} | ctl add -Q --name archive {form} -");
    let roots = forms.map(|form| script(first, &add(form)).ok());
    first.peer.stop().unwrap();
    second.peer.start().unwrap();
    for (text, _) in forms {
        // As a job would that runs again and again.
        for _ in 0..2 {
            until_ok(second, &format!("echo {text} | {SCRATCH} --shard -"));
        }
    }
    first.peer.start().unwrap();
    for (root, kind) in roots.iter().zip(["PIN", "META-PIN"]) {
        until_ok(second, &format!("ctl pin ls {root} | grep 'archive | {kind} .*Exp: ∞'"));
        until_ok(first, &format!("ctl pin ls {root} | grep 'archive | {kind} .*Exp: ∞'"));
    }
}

#[test]
fn a_sharded_upload_to_a_peer_that_is_behind_strengthens_a_whole_pin_and_leaves_no_shards() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let [first, second] = &mut archive.cluster.members[..] else { unreachable!() };
    second.peer.stop().unwrap();
    let root = script(first, "echo survey | ctl add -Q --name archive --replication 1 --expire-in 1h -").ok();
    first.peer.stop().unwrap();
    second.peer.start().unwrap();
    until_ok(second, "echo survey | ctl add -Q --shard --rmin 1 --rmax 2 -");
    first.peer.start().unwrap();
    for member in [&*first, &*second] {
        until_ok(member, &format!("ctl pin ls {root} | grep 'archive | PIN .* 1--2 .*Exp: ∞'"));
        until_ok(member, "test $(service state export | wc -l) = 1; ctl health content");
    }
}

/// Runs a script on each of two peers while the other is off, and then starts both.
fn apart(archive: &mut Archive, on_first: &str, on_second: &str) {
    let [first, second] = &mut archive.cluster.members[..] else { unreachable!() };
    second.peer.stop().unwrap();
    until_ok(first, on_first);
    first.peer.stop().and_then(|()| second.peer.start()).unwrap();
    until_ok(second, on_second);
    first.peer.start().unwrap();
}

fn until_all_show(archive: &Archive, check: &str) {
    // A marker from each side shows that they have met.
    for (member, marker) in archive.cluster.members.iter().zip(["bafkqaalb", "bafkqaalc"]) {
        until_ok(member, &format!("ctl pin add --no-status {marker}"));
    }
    for member in &archive.cluster.members {
        until_ok(member, &format!("ctl pin ls bafkqaalb; ctl pin ls bafkqaalc; ctl health content; {check}"));
    }
}

#[test]
fn a_tenant_sees_and_restores_the_archive_among_two_requests() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let token = tenant(archive.peer(), "acme", "--replication 1");
    let acme = format!("export CLUSTER_TOKEN={token};");
    until_ok(&archive.cluster.members[1], &format!("{acme} ctl pin ls"));
    apart(
        &mut archive,
        &format!("{acme} echo survey | ctl add -Q --name archive - >root"),
        &format!("{acme} echo survey | {SCRATCH} -"),
    );
    let shows_archive = "ctl pin ls --tenant acme | grep archive | grep 'Exp: ∞'";
    until_all_show(&archive, shows_archive);
    archive.run(&format!("{acme} ctl pin rm --no-status $(cat root); ctl pin restore $(cat root)"));
    archive.until(shows_archive);
    archive.run("ctl tenant rm --force acme");
    archive.until("ctl pin ls --removed | grep $(cat root)");
    archive.run("ctl tenant restore acme");
    archive.until(shows_archive);
}

#[test]
fn no_upload_on_a_peer_that_is_behind_weakens_a_pin_that_has_other_claims() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let publish =
        |text: &str| format!("ctl publish -r 1 {text} /ipfs/$(echo {text} | ctl add -Q --no-pin -);");
    let pin = |text: &str| format!("echo {text} | ctl add -Q --name archive -;");
    let scratch = |text: &str| format!("echo {text} | {SCRATCH} -;");
    archive.run(&format!("{} {} {}", publish("known"), publish("lifted"), scratch("lifted")));
    until_ok(&archive.cluster.members[1], "test $(ctl pin ls | wc -l) = 2; ctl pin ls | grep scratch");
    apart(
        &mut archive,
        &[pin("known"), pin("lifted"), pin("unknown"), publish("unknown")].concat(),
        &["known", "lifted", "unknown"].map(scratch).concat(),
    );
    until_all_show(&archive, ":");
    for name in ["known", "lifted", "unknown"] {
        archive.run(&format!("ctl name rm --force {name}"));
    }
    until_all_show(&archive, "test $(ctl pin ls | grep -c 'archive.*Exp: ∞') = 3");
}

#[test]
fn a_tenants_upload_keeps_the_copies_that_an_unseen_edit_has_added() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let acme = format!("export CLUSTER_TOKEN={};", tenant(archive.peer(), "acme", "--replication 2"));
    let upload = format!("{acme} echo survey | ctl add -Q --rmin 1 --rmax 1 -");
    let root = archive.run(&upload);
    until_ok(&archive.cluster.members[1], &format!("{acme} ctl pin ls {root}"));
    apart(&mut archive, &format!("{acme} ctl pin edit --no-status --rmin 1 --rmax 2 {root}"), &upload);
    until_all_show(&archive, &format!("{acme} ctl pin ls {root} | grep 1--2"));
}

#[test]
fn no_upload_of_a_sharded_root_undoes_an_edit_that_it_has_not_seen() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let uploads = [("again", "--shard"), ("plain", "")];
    let first = |(text, _)| {
        archive.run(&format!("echo {text} | ctl add -Q --shard --replication 2 --expire-in 1h --wait -"))
    };
    let roots = uploads.map(first);
    until_ok(&archive.cluster.members[1], "test $(ctl pin ls | wc -l) = 2; ctl health content");
    let lift = |root| format!("ctl pin edit --no-status --expire-in never --name archive {root};");
    let upload = |(text, form)| format!("echo {text} | {SCRATCH} {form} -;");
    apart(&mut archive, &roots.map(lift).concat(), &uploads.map(upload).concat());
    until_all_show(&archive, "test $(ctl pin ls | grep -c 'archive | META-PIN.*Exp: ∞') = 2");
}

#[test]
#[ignore = "needs faketime"]
fn an_edit_wins_over_a_concurrent_unpin_although_a_clock_that_is_ahead_has_dated_the_pin() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let acme = format!("export CLUSTER_TOKEN={};", tenant(archive.peer(), "acme", "--replication 1"));
    let ahead = &mut archive.cluster.members[0];
    ahead.peer.stop().unwrap();
    ahead.peer.shift_clock("+2m");
    ahead.peer.start().unwrap();
    let root = archive.run(&format!("{acme} echo survey | ctl add -Q --expire-in 1h -"));
    until_ok(&archive.cluster.members[1], &format!("{acme} ctl pin ls {root}"));
    apart(
        &mut archive,
        &format!("{acme} ctl pin rm --no-status {root}"),
        &format!("{acme} ctl pin edit --no-status --expire-in never {root}"),
    );
    until_all_show(&archive, &format!("{acme} ctl pin ls {root} | grep 'Exp: ∞'"));
}

#[test]
fn a_plain_upload_of_a_sharded_root_wins_over_a_removal_that_it_has_not_seen() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &[]);
    let root = archive.run("echo survey | ctl add -Q --shard --rmin 1 --rmax 2 --wait -");
    until_ok(&archive.cluster.members[1], &format!("ctl pin ls {root}"));
    let remove =
        format!("ctl pin rm --no-status {root} || true; test -z \"$(ctl pin ls --health below-minimum)\"");
    apart(&mut archive, &remove, "echo survey | ctl add -Q --rmin 1 --rmax 2 -");
    until_all_show(&archive, &format!("ctl pin ls {root} | grep META-PIN"));
}

#[test]
fn a_receiver_that_becomes_no_holder_frees_its_copy() {
    let cluster = Cluster::start("crdt", &[Node; 2], &[]).unwrap();
    let [holder, receiver] = &cluster.members[..] else { unreachable!() };
    let content = [random_bytes(1, 600_000)];
    let root =
        upload(holder, &content, &format!("replication=1&user-allocations={}", cluster.id(0))).remove(0);
    until_ok(receiver, &format!("ctl pin ls {root}"));
    let answer =
        upload(receiver, &content, &format!("replication=1&expire-in=1h&user-allocations={}", cluster.id(1)));
    assert_eq!(answer, [root.as_str()]);
    let is_freed = || Ok(receiver.ctl(&["ipfs", "gc"]).is_ok() && receiver.own_blocks(&root).is_err());
    receiver.until("its copy is collected", is_freed).unwrap();
    assert!(holder.own_blocks(&root).is_ok());
}
