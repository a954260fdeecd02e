//! `cluster-ctl backup` and `state restore` (`docs/guides/backup.md`).

use cluster_e2e::operator::{REST, Ran, answer, run, tenant, until_ran};
use cluster_testkit::peer::{
    Holder::{Kubo, Node},
    TestPeer,
};
use serde_json::Value;
use std::fs;

/// A key pair from the tests of age.
const IDENTITY: &str = "AGE-SECRET-KEY-1GQ9778VQXMMJVE8SK7J6VT8UJ4HDQAJUVSFCWCM02D8GEWQ72PVQ2Y5J33";
const RECIPIENT: &str = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa";

const TO_SLED: &str = "sed -i s/datastore.fjall/datastore.sled/ peer/service.toml";

#[track_caller]
fn until_prints(peer: &TestPeer, token: &str, text: &str, wanted: &str) {
    until_ran(peer, wanted, || run(peer, token, text), |ran| ran.code == 0 && ran.out == wanted);
}

#[track_caller]
fn warns(peer: &TestPeer, text: &str, wanted: &str) {
    let ran = run(peer, "", text);
    assert!(ran.code == 0 && ran.err.contains(wanted), "no {wanted:?} in {ran:?}");
}

fn collect(peer: &TestPeer) {
    until_prints(peer, "", "ctl ipfs gc --local >/dev/null", "");
}

fn json(peer: &TestPeer, token: &str, request: &str) -> Value {
    serde_json::from_str(&answer(peer, REST, token, request).1).unwrap()
}

/// Gives a new tenant a pin, a name and a file in its MFS, all with random content. Returns its token.
fn fill(peer: &TestPeer, name: &str) -> String {
    let token = tenant(peer, name, "");
    let text = "mkdir site; for file in report notes site/data; do head -c 300K /dev/urandom >$file; done
        ctl add -Q --wait --name report report >cid; ctl publish blog ./site >address; ipfs files write -e /notes notes";
    run(peer, &token, text).ok();
    token
}

/// Reads back through `peer` what [`fill`] has stored through `origin`.
fn read_back(peer: &TestPeer, token: &str, origin: &TestPeer) {
    let text =
        "ipfs cat $(<cid) | cmp - report; ipfs files read /notes | cmp - notes; ctl pin ls | grep -c $(<cid)";
    until_prints(peer, token, &format!("cd {:?}; {text}", origin.path("")), "1");
    let address = fs::read_to_string(origin.path("address")).unwrap();
    let path = format!("{}/data", address.trim());
    let data = fs::read(origin.path("site/data")).unwrap();
    peer.until("the name is served", || Ok(peer.get(&path, &[])?.body == data)).unwrap();
}

/// Two peers lose their stores. Each has the only copy of some content, and the first comes back with `engine_change`.
fn drill(consensus: &'static str, engine_change: &str) {
    let one_copy = [("CLUSTER_REPLICATIONFACTORMIN", "1"), ("CLUSTER_REPLICATIONFACTORMAX", "1")];
    let first = TestPeer::start_with_consensus(consensus, Node, &one_copy).unwrap();
    let second = first.add_peer(Node, &one_copy).unwrap();
    let mut peers = [first, second];
    let tokens = [fill(&peers[0], "acme"), fill(&peers[1], "bolt")];
    // The last write, on the other peer, has no claim yet.
    assert!(run(&peers[0], "", "ctl backup --require-complete cluster.age").ok().starts_with("Complete"));
    let view =
        "ctl pin ls | cut -d '|' -f 1-2; ctl files ls; ctl name history blog; ctl --enc json tenant ls";
    let views = tokens.each_ref().map(|token| run(&peers[0], token, view).ok());
    assert_eq!(json(&peers[0], &tokens[1], "GET /tenants/bolt")["pins"], 3);

    for peer in &mut peers {
        peer.peer.kill().unwrap();
        run(peer, "", "rm -r peer/store").ok();
    }
    let restore = format!("{engine_change}\nservice state restore --force cluster.age; service state check");
    warns(&peers[0], &restore, "--bootstrap");
    run(&peers[1], "", "rm -r peer/blocks/index").ok();
    peers.iter_mut().for_each(|peer| peer.peer.start().unwrap());
    peers.iter().for_each(collect);
    for ((peer, token), before) in peers.iter().zip(&tokens).zip(&views) {
        until_prints(peer, token, view, before);
        read_back(peer, token, peer);
        run(peer, token, "echo new >site/data; ctl publish blog ./site | cmp - address").ok();
    }
}

#[test]
fn the_drill_with_the_merkle_crdt_onto_sled() {
    drill("crdt", TO_SLED);
}

#[test]
fn the_drill_with_raft_onto_fjall() {
    drill("raft", "");
}

#[test]
fn a_backup_from_sled_moves_to_another_identity_secret_and_consensus() {
    let mut old = TestPeer::start(Node, &[]).unwrap();
    assert!(!run(&old, "", "service state export").err.contains("leaves out"));
    let token = fill(&old, "acme");
    warns(&old, "service state export", "tenants: 1, tokens: 1");
    old.peer.stop().unwrap();
    warns(&old, "service state export -f pins.json", "names with their keys: 1");
    run(&old, "", &format!("{TO_SLED}; service state import --force pins.json")).ok();
    old.peer.start().unwrap();
    run(&old, "", &format!("ctl backup -r {RECIPIENT} cluster.age; service ipfs backup blocks")).ok();
    old.peer.stop().unwrap();
    run(&old, "", "service state restore --force cluster.age").fails_with("another key");
    warns(&old, "service state cleanup --force; test -d peer/store.old.0", "tenants: 1");

    let mut new = TestPeer::start_with_consensus("raft", Node, &[]).unwrap();
    new.peer.stop().unwrap();
    let restore = format!(
        "{TO_SLED}; rm -r peer/blocks; cp -Rp {:?} peer; service state restore --force -i <(echo {IDENTITY}) {:?}",
        old.path("blocks"),
        old.path("cluster.age")
    );
    warns(&new, &restore, "files take");
    new.peer.start().unwrap();
    collect(&new);
    run(&new, &token, &format!("ctl files take {}", old.peer.id())).ok();
    read_back(&new, &token, &old);
}

#[test]
fn an_old_backup_costs_no_later_content_sequence_or_revocation() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let token = fill(&peer, "acme");
    let revoked = run(&peer, "", "ctl token create --scope read leaked").ok();
    let later = "ctl pin add --no-status bafkqaaa; ctl pin rm --no-status bafkqaaa; ctl backup cluster.age
        ctl token revoke leaked; seq 90000 | ctl add -Q --wait - >later";
    run(&peer, "", later).ok();
    run(&peer, &token, "seq 80000 | ipfs files write -e /later").ok();
    let publish = |peer: &TestPeer| {
        run(peer, &token, "echo more >>site/data; ctl publish blog ./site").ok();
        let name = json(peer, &token, "GET /names/blog");
        name["versions"].as_array().unwrap().iter().filter_map(|it| it["version"].as_u64()).max().unwrap()
    };
    let restore = |peer: &mut TestPeer, lost: &str| {
        peer.peer.stop().unwrap();
        warns(peer, &format!("rm -rf {lost}; service state restore --force cluster.age"), "revoked");
        peer.peer.start().unwrap();
    };
    let has_later_pin = "ipfs cat $(<later) | cmp - <(seq 90000)";

    restore(&mut peer, "");
    assert_eq!(answer(&peer, REST, &revoked, "GET /id").0, 401);
    run(&peer, "", "grep $(<later) peer/pins-before-import-1.json; ctl pin restore bafkqaaa").ok();
    let sequence = publish(&peer);

    restore(&mut peer, "peer/store");
    assert_eq!(answer(&peer, REST, &revoked, "GET /id").0, 401, "the folder has kept the revocation");
    collect(&peer);
    run(&peer, &token, &format!("{has_later_pin}; ipfs files read /later | cmp - <(seq 80000)")).ok();
    assert!(publish(&peer) > sequence);

    restore(&mut peer, "peer/store peer/blocks/index");
    collect(&peer);
    run(&peer, "", has_later_pin).ok();
}

#[test]
fn a_backup_is_guarded_and_a_bad_one_changes_nothing() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    for token in [
        tenant(&peer, "confidential", ""),
        run(&peer, "", "ctl token create --scope read,pin,unpin job").ok(),
    ] {
        run(&peer, &token, "echo earlier >plain.age; ctl backup plain.age").fails_with("403");
    }
    assert_eq!(run(&peer, "", "cat plain.age; find . -name '.backup-*'").ok(), "earlier");
    run(&peer, "", "CLUSTER_BACKUP_PASSPHRASE= ctl backup x").fails_with("empty");
    run(&peer, "", "ctl backup --passphrase x").fails_with("no terminal");
    run(&peer, "", &format!("ctl backup -r {IDENTITY} x")).fails_with("public key");
    run(&peer, "", "ctl backup peer").fails_with("regular file");
    assert_eq!(peer.rest("POST", &format!("/backup?recipient={RECIPIENT}")).unwrap().status, 400);
    warns(&peer, "ctl backup plain.age; ! grep confidential plain.age", "cluster secret");
    assert_eq!(run(&peer, "", "cat plain.age.kept-1").ok(), "earlier");
    run(&peer, "", "echo word >phrase; ctl backup --passphrase-file phrase ./phrase")
        .fails_with("has the key");
    assert_eq!(run(&peer, "", "stat -c %a plain.age; ctl audit | grep -c 'POST /backup'").ok(), "600\n1");
    run(
        &peer,
        "",
        "ctl backup --passphrase-file <(echo open sesame) locked.age; ctl pin add --no-status bafkqaaa",
    )
    .ok();

    peer.peer.stop().unwrap();
    let restore =
        |variables, file| run(&peer, "", &format!("{variables} service state restore --force {file}"));
    restore("", "<(head -c -1 plain.age)").fails_with("truncated");
    restore("", "peer/service.toml").fails_with("not a file of");
    restore("", "locked.age").fails_with("--passphrase-file");
    restore("CLUSTER_BACKUP_PASSPHRASE=other", "locked.age").fails_with("passphrase is wrong");
    assert_eq!(run(&peer, "", "sed -n 2p locked.age | cut -d' ' -f4").ok(), "18");
    run(&peer, "", "for n in 22 23; do sed \"2s/18$/$n/\" locked.age >$n.age; done").ok();
    restore("ulimit -v 4000000; CLUSTER_BACKUP_PASSPHRASE=any", "22.age").fails_with("4096 MiB");
    restore("CLUSTER_BACKUP_PASSPHRASE=any", "23.age").fails_with("the limit is 22");
    restore("CLUSTER_FOLLOWERMODE=true", "plain.age").fails_with("follower");
    assert!(run(&peer, "", "service state export").ok().contains("bafkqaaa"));
    restore("CLUSTER_BACKUP_PASSPHRASE='open sesame'", "locked.age").ok();
    assert_eq!(run(&peer, "", "service state export").ok(), "");

    run(&peer, "", r#"sed -i 's/^secret = .*/secret = ""/' peer/service.toml"#).ok();
    peer.peer.set_variable("CLUSTER_SECRET", "");
    peer.peer.start().unwrap();
    warns(&peer, "ctl backup x", "a restore needs the identity.json");
    peer.peer.set_variable("CLUSTER_FOLLOWERMODE", "true");
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    run(&peer, "", &format!("ctl backup -r {RECIPIENT} x")).fails_with("follower");
}

#[test]
fn a_backup_names_what_a_kubo_or_a_silent_peer_has() {
    let first = TestPeer::start(Node, &[]).unwrap();
    let mut second = first.add_peer(Kubo, &[("CLUSTER_PEERNAME", "second")]).unwrap();
    run(&second, "", "ctl pin add --no-status bafkqaaa; ipfs key gen shop; ipfs files mkdir /own").ok();
    let Ran { code, out, err, .. } = run(&first, "", "ctl backup cluster.age");
    assert!(
        code == 0
            && out.starts_with("PARTIAL")
            && err.contains("\"shop\"")
            && err.contains("(MFS) of the Kubo"),
        "{out}{err}"
    );
    second.peer.kill().unwrap();
    let ran = run(&first, "", "ctl backup --require-complete strict.age");
    assert!(
        ran.code == 4 && ran.err.contains("only second") && !first.path("strict.age").exists(),
        "{ran:?}"
    );
    assert_eq!(run(&first, "", "ctl backup nightly.age").code, 4);
    assert_eq!(run(&first, "", "ctl backup verify nightly.age").code, 4);
}

#[test]
fn a_backup_replaces_only_a_file_of_which_it_lacks_nothing() {
    let mut first = TestPeer::start(Node, &[]).unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let back_up =
        format!("cd {:?}; ctl backup own.age; ctl backup -r {RECIPIENT} sealed.age", first.path(""));
    let kept = |peer: &TestPeer| run(peer, "", "find . -name '*.kept-*' -printf '%P\\n' | sort | xargs").ok();
    let token = fill(&first, "acme");
    run(
        &first,
        "",
        &format!("ctl pin add --no-status bafkqaaa; {back_up}; service state export -f pins.json"),
    )
    .ok();
    run(&first, &token, "ctl name rm --force blog").ok();
    run(&first, "", "ctl pin rm --no-status bafkqaaa; service state export -f pins.json").ok();
    let report = run(&first, "", "ctl backup verify own.age").ok();
    assert!(report.contains("names with their keys: 1 removed"), "{report}");
    run(&second, "", &back_up).ok();
    assert_eq!(kept(&first), "", "removals are no loss, on any writer");

    second.peer.stop().and_then(|()| first.peer.stop()).unwrap();
    let offline = run(&first, "", &format!("ctl backup verify -i <(echo {IDENTITY}) sealed.age")).ok();
    assert!(offline.contains("tenants: 1") && offline.contains("Not compared"), "{offline}");
    run(&first, "", "ctl backup verify -i peer/identity.json <(head -c -1 own.age)").fails_with("truncated");
    let import =
        "sha256sum <own.age >good; rm -r peer/store; head -n 1 pins.json | service state import --force
        service state export -f pins.json";
    warns(&first, import, "kept as");
    first.peer.start().unwrap();
    let ran = run(&first, "", "ctl --enc json backup verify own.age");
    let report: Value = serde_json::from_str(&ran.out).unwrap();
    assert!(ran.code >= 3 && report["differences"]["tenants"]["missing"] == 1, "{ran:?}");
    for _night in 0..2 {
        // The other peer is off, so these may be partial.
        run(&first, "", &format!("set +e; {back_up}"));
        assert_eq!(kept(&first), "own.age.kept-1 pins.json.kept-1 sealed.age.kept-1");
    }
    run(&first, "", "sha256sum <own.age.kept-1 | cmp - good").ok();
}

#[test]
fn a_backup_stays_known_when_its_writer_loses_its_store() {
    let mut first = TestPeer::start(Node, &[]).unwrap();
    let second = first.add_peer(Node, &[]).unwrap();
    let back_up = format!("ctl backup -r {RECIPIENT} sealed.age");
    run(&first, "", &format!("echo note | ctl add -Q --wait -; {back_up}")).ok();
    second.until_logged("another writer has just backed up").unwrap();
    first.peer.stop().unwrap();
    // Nobody here can decrypt the file, so only the ancestry lets the other writer replace it.
    let ran = run(&second, "", &format!("cd {:?}; {back_up}", first.path("")));
    assert!(ran.out.contains("pins: 1") && !first.path("sealed.age.kept-1").exists(), "{ran:?}");
}

#[test]
fn with_raft_a_claim_keeps_the_time_of_an_imported_pin() {
    let mut peer = TestPeer::start_with_consensus("raft", Node, &[]).unwrap();
    run(&peer, "", "ctl pin add --no-status bafkqaaa").ok();
    peer.peer.stop().unwrap();
    let import = r#"service state export | sed -E 's/"timestamp":"[0-9]{4}/"timestamp":"2021/' >pins.json
        service state import --force pins.json"#;
    run(&peer, "", import).ok();
    peer.peer.start().unwrap();
    let token = tenant(&peer, "acme", "");
    run(&peer, &token, "ctl pin add --no-status bafkqaaa; ctl pin rm --no-status bafkqaaa").ok();
    let listed = run(&peer, "", "ctl pin ls").ok();
    assert!(listed.contains("Added: 2021"), "{listed}");
}

#[test]
fn a_copy_of_the_content_is_checked_against_hashes_and_pins() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let add = "head -c 600K /dev/urandom | ctl add -Q --wait -";
    let cid = run(&peer, "", &format!("{add}; service ipfs backup copy; {add} >/dev/null")).ok();
    let rot = "cp -Rp copy rotten; pack=$(ls -S rotten/packs/*.pack | head -n 1)
        printf damaged | dd of=$pack bs=1 seek=9000 conv=notrunc status=none";
    run(&peer, "", rot).ok();
    for is_running in [true, false] {
        let report = run(&peer, "", "service ipfs backup verify copy").ok();
        assert!(report.contains("whole: 1 | incomplete: 0 | not on this peer at the time: 1"), "{report}");
        let ran = run(&peer, "", "service ipfs backup verify rotten");
        let is_found = ran.out.contains("DAMAGED") && ran.out.contains(&format!("{cid} | INCOMPLETE"));
        assert!(ran.code == 1 && is_found, "{ran:?}");
        if is_running {
            peer.peer.stop().unwrap();
        }
    }
    // Where a copy is kept, there are no pins to miss a block.
    let verify = r#""$SERVICE" -c nowhere ipfs backup verify"#;
    run(&peer, "", &format!("{verify} copy")).ok();
    for loss in ["truncate -s 1000", "rm"] {
        let lose = format!("rm -rf short; cp -Rp copy short; {loss} $(ls -S short/packs/*.pack | head -n 1)");
        let ran = run(&peer, "", &format!("{lose}; {verify} short"));
        assert!(ran.code == 1 && ran.out.contains("DAMAGED"), "{ran:?}");
    }
}

#[test]
fn a_shared_cid_survives_a_restore_for_the_operator_and_an_import_for_the_tenant() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let token = tenant(&peer, "acme", "");
    run(
        &peer,
        &token,
        "for f in early late weak; do head -c 300K /dev/urandom >$f; ctl add -Q --wait $f >$f.cid; done",
    )
    .ok();
    let share = "ctl pin add --no-status $(<early.cid); ctl pin add --no-status --mode direct $(<weak.cid)
        ctl backup cluster.age; ctl pin add --no-status $(<late.cid)";
    run(&peer, "", share).ok();
    run(&peer, &token, "for f in early late; do ctl pin rm --no-status $(<$f.cid); done").ok();
    let restore =
        "service state restore --force cluster.age; service state check; service state export -f pins.json";
    for step in [restore, "rm -r peer/store; service state import --force pins.json"] {
        peer.peer.stop().unwrap();
        run(&peer, "", step).ok();
        peer.peer.start().unwrap();
        collect(&peer);
        until_prints(&peer, "", "ctl pin ls | grep -c 'Recursive '", "3");
        run(&peer, "", "for f in early late weak; do ipfs cat $(<$f.cid) | cmp - $f; done; ! grep cluster-derived pins.json").ok();
    }
}

#[test]
#[ignore = "needs faketime"]
fn a_restore_brings_back_no_pin_that_a_tenant_removed_over_a_week_ago() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let token = tenant(&peer, "acme", "");
    run(&peer, &token, "for f in kept shared removed; do echo $f >$f; ctl add -Q --wait $f >$f.cid; done")
        .ok();
    run(&peer, "", "ctl pin add --no-status $(<shared.cid); ctl backup cluster.age").ok();
    run(&peer, &token, "for f in shared removed; do ctl pin rm --no-status $(<$f.cid); done").ok();
    run(&peer, "", "ctl pin rm --no-status $(<shared.cid)").ok();
    peer.peer.shift_clock("+8d");
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    until_prints(&peer, &token, "ctl pin ls --removed | wc -l", "0");
    peer.peer.stop().unwrap();
    run(&peer, "", "service state restore --force cluster.age; service state check").ok();
    peer.peer.start().unwrap();
    until_prints(&peer, "", "ctl pin ls | wc -l", "2");
    run(&peer, "", "for f in kept shared; do ctl pin ls $(<$f.cid); ipfs cat $(<$f.cid) | cmp - $f; done")
        .ok();
}
