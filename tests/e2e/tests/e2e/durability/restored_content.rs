//! Tests peers with an embedded node whose files come from a backup. The commands are those of `docs/guides/backup.md`.

use cluster_e2e::guide::{Machine, Section, lay_out_programs};
use cluster_testkit::{
    content::random_bytes,
    files::files_below,
    peer::{Holder, TestPeer},
    programs::Programs,
};
use std::{
    fs,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
};

const GUIDE: &str = include_str!("../../../../../docs/guides/backup.md");

/// Packs of 4 MiB, so that a little content fills several.
const SMALL: (&str, &str) = ("CLUSTER_EMBEDDED_STORAGEMAX", "200MiB");

/// Adds a file, and returns its CID and its bytes.
fn add(peer: &TestPeer, seed: u64, length: usize) -> (String, Vec<u8>) {
    let path = peer.path(&format!("file-{seed}"));
    let bytes = random_bytes(seed << 32, length);
    fs::write(&path, &bytes).unwrap();
    let cid = peer.add(&path, &["--allocations", peer.peer.id()]).unwrap();
    peer.until_pinned(&cid).unwrap();
    (cid, bytes)
}

fn has(peer: &TestPeer, (cid, bytes): &(String, Vec<u8>)) -> bool {
    peer.stored(cid).is_ok_and(|read| read == *bytes)
}

fn is_collected(peer: &TestPeer) -> bool {
    let refused = peer.ctl(&["ipfs", "gc", "--local"]).err().map(|error| error.to_string());
    refused.inspect(|why| assert!(why.contains("its index was built again"), "{why}")).is_none()
}

fn until_collected(peer: &TestPeer) {
    peer.until("garbage is collected", || Ok(is_collected(peer))).unwrap();
}

/// Returns a shell beside `peer`, with the variables of the guide.
fn shell(peer: &TestPeer) -> Machine {
    let programs = Programs::build().unwrap();
    let folder = peer.path("bin");
    fs::create_dir(&folder).unwrap();
    lay_out_programs(&folder, &programs.service, &programs.ctl, None).unwrap();
    let mut machine = Machine::new(&peer.path("work"), &folder, peer.peer.rest()).unwrap();
    machine.set("IPFS_CLUSTER_PATH", peer.peer.base().to_str().unwrap());
    machine.set("BACKUP", peer.path("backup").to_str().unwrap());
    machine
}

/// Runs shell commands in the peer's folder.
fn run(machine: &Machine, text: &str) {
    let (status, printed) = machine.try_run(&format!("cd \"$IPFS_CLUSTER_PATH\"; {text}")).unwrap();
    assert!(status.success(), "{printed}");
}

/// Backs up a peer while content is added, unpinned and collected, destroys it, and restores it.
fn follow_the_guide(peer: &mut TestPeer, is_alone: bool) -> Machine {
    let kept: Vec<_> = (0..3).map(|seed| add(peer, seed, 2 << 20)).collect();
    let mut section = Section::read(GUIDE, "A peer with its content").unwrap();
    let mut machine = shell(peer);
    let is_done = AtomicBool::new(false);
    let rounds = AtomicU64::new(0);
    let backup = section.next("ipfs backup").unwrap();
    std::thread::scope(|threads| {
        threads.spawn(|| {
            while !is_done.load(SeqCst) {
                let (cid, _) = add(peer, 100 + rounds.load(SeqCst), 600_000);
                peer.ctl(&["pin", "rm", "--wait", &cid]).unwrap();
                assert!(is_collected(peer));
                rounds.fetch_add(1, SeqCst);
            }
        });
        // Again and again, so that the last backup overlaps the churn however the threads are scheduled.
        let backed_up = peer.until("a collection has run", || {
            _ = fs::remove_dir_all(peer.path("backup"));
            machine.run(&backup).map(|_| rounds.load(SeqCst) >= 1)
        });
        is_done.store(true, SeqCst);
        backed_up.unwrap();
    });
    peer.peer.kill().unwrap();
    fs::remove_dir_all(peer.peer.base()).unwrap();

    machine.run(&section.next("cp -Rp").unwrap()).unwrap();
    let restore = section.next("state restore").unwrap();
    let mut start = section.next("daemon").unwrap();
    let trust = section.next("trust-pinset").unwrap();
    section.end().unwrap();
    if is_alone {
        machine.run(&restore).unwrap();
        machine.run(&trust).unwrap();
    } else {
        start.text = format!("{} --bootstrap \"$OTHER\"\n", start.text.trim_end());
    }
    machine.set("OTHER", fs::read_to_string(peer.path("other")).unwrap_or_default());
    machine.start(&start).unwrap();
    until_collected(peer);
    for file in &kept {
        peer.until_pinned(&file.0).unwrap();
        assert!(has(peer, file), "{}", machine.log());
    }
    assert!(is_alone || machine.log().contains("built the index from the packs"), "{}", machine.log());
    machine
}

#[test]
fn a_running_peer_is_backed_up_and_restored_alone() {
    follow_the_guide(&mut TestPeer::start(Holder::Node, &[SMALL]).unwrap(), true);
}

#[test]
fn a_running_raft_peer_is_backed_up_and_restored_alone() {
    follow_the_guide(&mut TestPeer::start_with_consensus("raft", Holder::Node, &[SMALL]).unwrap(), true);
}

#[test]
fn a_running_peer_is_backed_up_and_restored_into_its_cluster() {
    let other = TestPeer::start(Holder::Node, &[]).unwrap();
    // Its pins have one copy, so the content can come only from the backup.
    let alone = [("CLUSTER_REPLICATIONFACTORMIN", "1"), ("CLUSTER_REPLICATIONFACTORMAX", "1"), SMALL];
    let mut peer = other.add_peer(Holder::Node, &alone).unwrap();
    fs::write(peer.path("other"), other.peer.swarm_address()).unwrap();
    follow_the_guide(&mut peer, false);
    let files = files_below(&other.peer.base().join("blocks/packs")).unwrap();
    assert!(files.iter().all(|file| file.ends_with("stamp")), "{files:?}");
}

#[test]
fn an_index_from_before_an_add_loses_nothing_and_empty_files_are_not_needed() {
    let mut peer = TestPeer::start(Holder::Node, &[SMALL]).unwrap();
    let first = add(&peer, 1, 8000);
    let machine = shell(&peer);
    peer.peer.stop().unwrap();
    run(&machine, "cp -R blocks/index older");
    peer.peer.start().unwrap();
    let later = add(&peer, 2, 5 << 20);
    peer.peer.stop().unwrap();
    run(&machine, "rm -r blocks/index; mv older blocks/index; find store blocks -empty -delete");
    peer.peer.start().unwrap();
    until_collected(&peer);
    assert!(has(&peer, &first) && has(&peer, &later));
    assert_eq!(peer.ctl(&["pin", "ls"]).unwrap().lines().count(), 2);
    peer.ctl(&["pin", "rm", "--wait", &later.0]).unwrap();
    peer.until("it is collected", || Ok(is_collected(&peer) && !has(&peer, &later))).unwrap();
}

#[test]
fn an_index_from_before_a_pin_of_stored_content_loses_nothing() {
    let mut peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let file = add(&peer, 1, 600_000);
    let machine = shell(&peer);
    peer.ctl(&["pin", "rm", "--wait", &file.0]).unwrap();
    peer.peer.stop().unwrap();
    run(&machine, "cp -R blocks/index older");
    peer.peer.start().unwrap();
    peer.ctl(&["pin", "add", "--wait", &file.0]).unwrap();
    peer.peer.stop().unwrap();
    run(&machine, "rm -r blocks/index; mv older blocks/index");
    peer.peer.start().unwrap();
    assert!(is_collected(&peer) && has(&peer, &file));
}

#[test]
fn without_index_and_pinset_nothing_is_collected_until_the_operator_says_so() {
    let mut peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let file = add(&peer, 1, 600_000);
    peer.peer.stop().unwrap();
    for lost in ["store", "blocks/index"] {
        fs::remove_dir_all(peer.peer.base().join(lost)).unwrap();
    }
    peer.peer.start().unwrap();
    peer.until_offers(1).unwrap();
    let new = add(&peer, 2, 8000);
    peer.peer.stop().unwrap();
    peer.peer.start().unwrap();
    assert!(is_collected(&peer) && has(&peer, &file));
    peer.peer.stop().unwrap();
    peer.peer.run(&["ipfs", "trust-pinset"]).unwrap();
    peer.peer.start().unwrap();
    assert!(is_collected(&peer) && !has(&peer, &file) && has(&peer, &new));
}

#[test]
fn a_deleted_index_needs_no_operator_but_an_older_store_frees_nothing() {
    let mut peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let removed = add(&peer, 1, 8000);
    let machine = shell(&peer);
    peer.ctl(&["pin", "rm", "--wait", &removed.0]).unwrap();
    peer.peer.stop().unwrap();
    run(&machine, "cp -R store older; rm -r blocks/index");
    peer.peer.start().unwrap();
    assert!(is_collected(&peer) && !has(&peer, &removed));

    peer.until_offers(1).unwrap();
    let later = add(&peer, 2, 8000);
    peer.peer.stop().unwrap();
    run(&machine, "rm -r store blocks/index; mv older store");
    peer.peer.start().unwrap();
    assert!(is_collected(&peer) && has(&peer, &later));
}

#[test]
fn a_full_node_refuses_an_upload_rather_than_collect_a_released_last_copy() {
    let peer = TestPeer::start(Holder::Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]).unwrap();
    let mut other = peer.add_peer(Holder::Node, &[]).unwrap();
    let file = add(&peer, 1, 20 << 20);
    peer.until_offers(2).unwrap();
    peer.ctl(&["pin", "add", "--replication=1", "--allocations", other.peer.id(), &file.0]).unwrap();
    other.until_pinned(&file.0).unwrap();
    let is_released = || {
        let status = String::from_utf8(peer.rest("GET", &format!("/pins/{}?local=true", file.0))?.body)?;
        Ok(status.contains("\"remote\"") && !status.contains("\"surplus\""))
    };
    peer.until("the copy is released", is_released).unwrap();
    other.peer.stop().unwrap();

    let large = peer.path("large");
    fs::write(&large, random_bytes(2 << 32, 44 << 20)).unwrap();
    peer.add(&large, &["--replication=1", "--allocations", peer.peer.id()]).unwrap_err();
    peer.until_status(&file.0, "\"surplus\"").unwrap();
    assert!(has(&peer, &file));
}

#[test]
fn a_peer_that_is_full_of_garbage_keeps_it_and_offers_its_space() {
    let peer = TestPeer::start(
        Holder::Node,
        &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB"), ("CLUSTER_DISK_METRICTTL", "1s")],
    )
    .unwrap();
    let older = add(&peer, 1, 5 << 20);
    let newer = add(&peer, 2, 6 << 20);
    add(&peer, 4, 44 << 20);
    for (cid, _) in [&older, &newer] {
        peer.ctl(&["pin", "rm", "--wait", cid]).unwrap();
    }
    let offered = || {
        let metrics: serde_json::Value =
            serde_json::from_slice(&peer.rest("GET", "/monitor/metrics/freespace")?.body)?;
        Ok(metrics[0]["weight"].as_u64() > Some(11 << 20))
    };
    peer.until("the space is offered", offered).unwrap();
    assert!(has(&peer, &older) && has(&peer, &newer));
    add(&peer, 3, 4 << 20);
    assert!(!has(&peer, &older) && has(&peer, &newer));
}
