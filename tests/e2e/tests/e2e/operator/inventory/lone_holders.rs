//! What the table does not reach: a writer among followers, a silent peer, and what a move finds besides the operator's state.

use super::{
    procedures::{give_kubo, service},
    scene::{BRISK, set_running},
};
use cluster_e2e::operator::{script_with_ipfs, tenant, until_ok};
use cluster_testkit::peer::{Holder::Node, TestPeer};

#[test]
fn followers_are_no_copy_of_the_keys() {
    let writer = TestPeer::start(Node, &BRISK).unwrap();
    let _follower =
        writer.add_peer(Node, &[&BRISK[..], &[("CLUSTER_FOLLOWERMODE", "true")]].concat()).unwrap();
    script_with_ipfs(&writer, "echo page >page; ctl add page").ok();
    until_ok(&writer, "ctl health content | grep 'the loss of 1 peer'");
    let health = script_with_ipfs(&writer, "ipfs key gen blog; ctl health content").ok();
    assert!(health.contains("the loss of 0 peers") && health.contains("keys of names"), "{health}");
    let drain = format!("ctl peers drain {}", writer.peer.id());
    let said = script_with_ipfs(&writer, &drain).ok();
    assert!(!said.contains("safe to switch off") && said.contains("keys of names"), "{said}");

    let heir = writer.add_peer(Node, &BRISK).unwrap();
    until_ok(&writer, &format!("{drain} | grep 'safe to switch off'"));
    drop(writer);
    script_with_ipfs(&heir, "ctl name export blog -o key").ok();
}

#[test]
fn the_files_of_a_silent_peer_are_not_known() {
    let judge = TestPeer::start(Node, &BRISK).unwrap();
    let mut silent = judge.add_peer(Node, &BRISK).unwrap();
    let token = tenant(&judge, "ann", "--replication 1");
    let id = silent.peer.id().to_owned();
    let root = script_with_ipfs(&silent, "ipfs files mkdir /copied; ipfs files stat --hash /").ok();
    judge.until_pinned(&root).unwrap();
    until_ok(&judge, &format!("ctl files ls | grep {root}; ctl health content"));
    set_running(&mut silent, false);
    let health = script_with_ipfs(&judge, "ctl health content");
    assert!(health.code == 4 && health.out.contains("may have newer files"), "{health:?}");

    set_running(&mut silent, true);
    silent.until_offers(2).unwrap();
    let write =
        format!("CLUSTER_TOKEN={token}; echo thesis | ipfs files write -e /thesis; ipfs files stat --hash /");
    let root = script_with_ipfs(&silent, &write).ok();
    until_ok(&judge, &format!("ctl files ls | grep {root}"));
    set_running(&mut silent, false);
    let remove = format!("ctl peers rm --forget {id}");
    script_with_ipfs(&judge, &remove).fails_with(&root);
    set_running(&mut silent, true);
    until_ok(&judge, &format!("{remove} 2>&1 | grep 'files take'"));
    drop(silent);
    assert_eq!(
        script_with_ipfs(&judge, &format!("ctl ipfs gc --local >&2; ipfs cat {root}/thesis")).ok(),
        "thesis"
    );
}

#[test]
fn a_move_carries_or_names_files_of_tenants_and_pins_that_the_pinset_lacks() {
    let mut peer = TestPeer::start(Node, &BRISK).unwrap();
    let stray = script_with_ipfs(&peer, "echo stray >stray; ctl add -Q --wait stray").ok();
    set_running(&mut peer, false);
    script_with_ipfs(&peer, "rm -r peer/store").ok();
    set_running(&mut peer, true);
    let replace = "echo old >old; echo new >new; old=$(ctl add -Q --wait old)
        { ctl pin update --no-status $old $(ipfs add -Qn new); ctl pin rm --no-status $old; } >&2; echo $old";
    let replaced = script_with_ipfs(&peer, replace).ok();
    let write = "echo node | ipfs files write -e '/a b'; ipfs files stat --hash /";
    let token = tenant(&peer, "ann", "");
    script_with_ipfs(&peer, write).ok();
    let root =
        script_with_ipfs(&peer, &format!("CLUSTER_TOKEN={token}; ipfs files mkdir /hers; {write}")).ok();
    set_running(&mut peer, false);
    give_kubo(&mut peer);
    let kubo = peer.ipfs.kubo.as_ref().unwrap();
    kubo.ipfs(&["files", "cp", "/ipfs/bafkqaaa", "/a b"]).unwrap();
    let said = service(&peer, &["ipfs", "move", "--to", "kubo"]);
    assert!(
        said.contains("(MFS) of ann") && said.contains("(MFS) of the operator") && !said.contains("delete"),
        "{said}"
    );
    kubo.ipfs(&["repo", "gc"]).unwrap();
    assert_eq!(kubo.read_offline(&replaced).unwrap(), b"old\n");
    assert_eq!(kubo.read_offline(&stray).unwrap(), b"stray\n");
    assert_eq!(kubo.read_offline(&format!("{root}/a b")).unwrap(), b"node\n");
    assert_eq!(kubo.ipfs(&["files", "read", "/a b"]).unwrap(), "");

    let foreign = kubo.add_random(1000).unwrap();
    kubo.ipfs(&["pin", "add", &foreign]).unwrap();
    kubo.ipfs(&["name", "publish", "--allow-offline", &foreign]).unwrap();
    let said = service(&peer, &["ipfs", "move", "--to", "embedded"]);
    assert!(
        said.contains("not in the pinset") && said.contains("\"self\"") && !said.contains("no longer"),
        "{said}"
    );
}
