//! What a cluster adds to `ipfs files` (reference/files.md).

use cluster_e2e::operator::{PROXY, answer, run, script, script_of, tenant, until_charged};
use cluster_testkit::peer::{Holder::Node, TestPeer};

/// Waits until `peer` knows of this root, and of no other.
fn until_only(peer: &TestPeer, root: &str) {
    let listed = || Ok(String::from_utf8(peer.rest("GET", "/files")?.body)?);
    peer.until(root, || listed().map(|text| text.contains(root) && text.matches("\"cid\"").count() == 1))
        .unwrap();
}

#[test]
fn files_survive_a_crash_a_collection_and_the_loss_of_their_peer() {
    // Alone, it can make no claim, so only its own root keeps the blocks.
    let factors = [("CLUSTER_REPLICATIONFACTORMIN", "2"), ("CLUSTER_REPLICATIONFACTORMAX", "2")];
    let mut first = TestPeer::start(Node, &factors).unwrap();
    let fill = "seq 700000 | ipfs files write -ep /a/large
        echo one >one; ctl add -Q --wait --rmin 1 --rmax 1 one >cid; ipfs files cp /ipfs/$(<cid) /copy; ipfs files cp /copy /more
        ctl pin rm $(<cid); echo two | ipfs files write -o 4 /more";
    let check = r#"ctl ipfs gc --local >collected; ipfs files read /a/large | cmp - <(seq 700000)
        [ "$(echo $(ipfs files read /copy; ipfs files read /more))" = "one one two" ]; ipfs files stat --hash /"#;
    run(&first, "", fill).ok();
    first.peer.kill().and_then(|()| first.peer.start()).unwrap();
    first.until("it collects", || Ok(run(&first, "", "ipfs repo gc").code == 0)).unwrap();
    let root = run(&first, "", check).ok();
    first.until("it warns", || Ok(script(&first, "ctl health content").out.contains("lack copies"))).unwrap();
    run(&first, "", "ipfs files mv /a /a/b").fails_with("into itself");

    let second = first.add_peer(Node, &factors).unwrap();
    until_only(&second, &root);
    assert_eq!(run(&second, "", "ipfs files ls").ok(), "");
    let root = run(&first, "", "ipfs files mkdir /b; ipfs files stat --hash /").ok();
    let id = first.peer.id().to_owned();
    until_only(&second, &root);
    script(&second, &format!("ctl pin rm {root}")).fails_with("file system");
    script(&second, &format!("ctl files rm {id}")).fails_with("its peer runs");

    first.peer.kill().unwrap();
    script(&first, "rm -r peer/blocks").ok();
    first.peer.start().unwrap();
    first
        .until("it has its files again", || Ok(run(&first, "", "ipfs files stat --hash /").out == root))
        .unwrap();

    drop(first);
    let untaken =
        || Ok(script(&second, &format!("ctl files rm {id}")).out.contains("no other file system has"));
    second.until("the files are kept", untaken).unwrap();
    script(&second, &format!("ctl files rm --force {id}; ctl audit --cid {root} | grep unpin")).ok();
    script(&second, &format!("ctl pin ls --removed | grep '{root} | /files/{id}'")).ok();
    script(&second, &format!("ctl pin restore {root}; ctl files ls | grep '{id} | {root}'")).ok();
    run(&second, "", &format!("ipfs files mkdir /copy; ctl files take {id}")).fails_with("/copy exists");
    assert_eq!(run(&second, "", &format!("ipfs files mv /copy /b; ctl files take {id}")).ok(), root);
    second.until("the claim ends", || Ok(script(&second, &format!("ctl files rm {id}")).code == 0)).unwrap();
    assert_eq!(run(&second, "", check).ok(), root);
}

#[test]
fn a_change_while_the_other_peer_is_off_does_not_cost_the_older_files() {
    let mut first = TestPeer::start(Node, &[]).unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let root = run(&first, "", "echo old | ipfs files write -e /old; ipfs files stat --hash /").ok();
    second.until_pinned(&root).unwrap();
    second.peer.stop().unwrap();
    run(&first, "", "echo new | ipfs files write -e /new").ok();
    first.until_logged("only one of the peers").unwrap();
    first.peer.kill().unwrap();
    script(&first, "rm -r peer/blocks").ok();
    second.peer.start().and_then(|()| first.peer.start()).unwrap();
    second.until("it collects", || Ok(run(&second, "", "ipfs repo gc").code == 0)).unwrap();
    first
        .until("it has the older files", || Ok(run(&first, "", "ipfs files read /old").out == "old"))
        .unwrap();
}

#[test]
fn a_peer_from_an_old_copy_finds_its_later_files_when_their_holder_returns() {
    let mut first = TestPeer::start(Node, &[]).unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let write = |peer: &TestPeer, name: &str| {
        run(peer, "", &format!("echo {name} | ipfs files write -ep /d/{name}; ipfs files stat --hash /")).ok()
    };
    let restart = |peer: &mut TestPeer, meanwhile: &str| {
        peer.peer.stop().unwrap();
        script(peer, meanwhile).ok();
        peer.peer.start().unwrap();
    };
    let list = |peer: &TestPeer| run(peer, "", "ipfs files ls /d | xargs").out;
    until_only(&second, &write(&first, "a"));
    restart(&mut first, "cp -a peer old");
    let later = write(&first, "b");
    second.until_pinned(&later).unwrap();

    for is_written in [false, true] {
        second.peer.stop().unwrap();
        restart(&mut first, "rm -r peer; cp -a old peer");
        assert_eq!(list(&first), "a");
        if is_written {
            write(&first, "c");
        }
        second.peer.start().unwrap();
        if is_written {
            let names_it = |line: &str| line.contains("another root") && line.contains(&later);
            first.until("it warns", || Ok(first.peer.log_text().lines().any(names_it))).unwrap();
            first.until_pinned(&later).unwrap();
            script(&first, &format!("ctl files take --root {later}")).ok();
        }
        first.until("it has all", || Ok(list(&first) == if is_written { "a b c" } else { "a b" })).unwrap();
    }
}

#[test]
fn a_file_system_that_is_lost_for_good_can_begin_anew() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    until_only(&peer, &run(&peer, "", "ipfs files mkdir /lost; ipfs files stat --hash /").ok());
    peer.peer.kill().unwrap();
    script(&peer, "rm -r peer/blocks").ok();
    peer.peer.start().unwrap();
    assert_eq!(
        run(&peer, "", &format!("ctl files rm {} >&2; ipfs files mkdir /new; ipfs files ls", peer.peer.id()))
            .ok(),
        "new"
    );
}

#[test]
fn a_drain_waits_for_the_last_change() {
    let factors = [("CLUSTER_REPLICATIONFACTORMIN", "1"), ("CLUSTER_REPLICATIONFACTORMAX", "1")];
    let stays = TestPeer::start_with_consensus("raft", Node, &factors).unwrap();
    let leaves = stays.add_peer(Node, &factors).unwrap();
    let id = leaves.peer.id().to_owned();
    let writes = "for n in 1 2 3 4; do echo $n | ipfs files write -e /$n & done; wait; echo 5 | ipfs files write -e --flush=false /5";
    run(&leaves, "", &format!("{writes}; ctl peers drain --wait {id}")).ok();
    run(&leaves, "", "ipfs files mkdir /late").fails_with("leaving");
    drop(leaves);
    let read = format!("root=$(ctl files take {id}); ipfs cat $root/{{1..5}} | xargs");
    assert_eq!(run(&stays, "", &read).ok(), "1 2 3 4 5");
}

#[test]
fn each_tenant_has_its_own_files_within_its_quota_and_scopes() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let ann = tenant(&peer, "ann", "--max-bytes 10000 --max-pins 2");
    let bob = tenant(&peer, "bob", "");
    let call = |token: &str, call: &str| answer(&peer, PROXY, token, &format!("POST /api/v0/files/{call}"));
    let write =
        |letter, path| run(&peer, &ann, &format!("printf %6000s {letter} | ipfs files write -e {path}"));
    write("a", "/secret").ok();
    write("b", "/second").fails_with("quota");
    script_of(&peer, &ann, "printf %6000s c >c; ctl add c").fails_with("quota");
    let size = run(&peer, &ann, "ipfs files stat --size /").ok().parse().unwrap();
    until_charged(&peer, "ann", 1, size);
    // A new version needs no room beside the old one, unless that is pinned.
    write("d", "/secret").ok();
    let root = run(&peer, &ann, "ipfs files stat --hash /").ok();
    until_only(&peer, &root);
    script_of(&peer, &ann, &format!("ctl pin add {root}")).ok();
    write("e", "/secret").fails_with("quota");
    for other in [&bob[..], ""] {
        assert_eq!(run(&peer, other, "ipfs files ls").ok(), "");
    }
    assert_eq!(script_of(&peer, &bob, "ctl files ls").ok(), "");
    assert!(script(&peer, "ctl audit").ok().contains("/secret"));

    let [reader, adder] = ["read", "pin"]
        .map(|scope| script(&peer, &format!("ctl token create {scope} --tenant ann --scope {scope}")).ok());
    assert!(call(&reader, "ls").1.contains("secret"));
    assert_eq!(call(&reader, "mkdir?arg=/a").0, 403);
    for refused in ["read?", "rm?", "write?", "mv?arg=/a&", "cp?force&arg=/ipfs/bafkqaaa&"] {
        assert_eq!(call(&adder, &format!("{refused}arg=/secret")).0, 403, "{refused}");
    }

    assert_eq!(call(&bob, &format!("cp?arg=/ipfs/{root}&arg=/copy")).0, 200);
    script(&peer, &format!("mkdir -p peer/denylists; echo /ipfs/{root} >peer/denylists/own.deny")).ok();
    peer.until("it is denied", || Ok(call(&bob, "read?arg=/copy/secret").1.contains("denylist"))).unwrap();
    assert!(call(&bob, &format!("cp?arg=/ipfs/{root}&arg=/again")).1.contains("denylist"));
    assert_eq!(call(&bob, "rm?r&arg=/copy"), (200, String::new()));
    until_charged(&peer, "bob", 0, 0);

    script(&peer, "ctl tenant rm --force ann").ok();
    peer.until("the name is free", || Ok(script(&peer, "ctl tenant create ann").code == 0)).unwrap();
    let heir = script(&peer, "ctl token create --tenant ann --scope read").ok();
    assert_eq!(call(&heir, "ls").1.trim(), r#"{"Entries":null}"#);
}
