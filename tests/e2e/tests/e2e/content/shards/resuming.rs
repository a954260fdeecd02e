//! Sharded uploads that resume after a peer has restarted.

use super::Archive;
use cluster_e2e::faulty_proxy::FaultyProxy;
use cluster_testkit::{
    peer::{Holder::Node, LIMIT},
    process::KillOnDrop,
    programs::Programs,
};
use std::{
    fs::{self, File},
    process::Command,
};

const SIZE: usize = 24 << 20;

/// The member that the client talks to.
const RELAY: usize = 0;
const HOLDER: usize = 1;

/// Kills `victim` in the middle of an upload, and starts it again once the upload has failed for that.
fn resumes_after_a_restart(consensus: &'static str, victim: usize, copies: usize) {
    let mut archive = Archive::empty(consensus, &[Node; 2], &[]);
    archive.run(&format!("head -c {SIZE} /dev/urandom >archive/film"));
    let proxy = FaultyProxy::start(archive.peer().peer.socket().unwrap());
    let held = proxy.hold_upload_after(SIZE * 3 / 4);
    let words = format!(
        "-l {} add -Qr --shard --shard-size 2MB --replication {copies} --allocs {} --retry-for 10m archive",
        proxy.address,
        archive.cluster.id(HOLDER)
    );
    let [out, err] = ["out", "err"].map(|name| archive.peer().path(name));
    let mut ctl = Command::new(Programs::build().unwrap().ctl);
    ctl.args(words.split(' '))
        .current_dir(archive.peer().path(""))
        .env("XDG_CACHE_HOME", archive.peer().path("cache"))
        .stdout(File::create(&out).unwrap())
        .stderr(File::create(&err).unwrap());
    let mut running = KillOnDrop(ctl.spawn().unwrap());
    let connection = held.recv_timeout(LIMIT).unwrap();
    archive.until("test $(service state export | wc -l) -ge 4");

    archive.cluster.members[victim].peer.kill().unwrap();
    if victim == RELAY {
        drop(connection);
    } else {
        connection.release();
    }
    let has_noticed = || Ok(!fs::read_to_string(&err)?.is_empty() || running.0.try_wait()?.is_some());
    archive.cluster.members[1 - victim].until("the upload breaks off", has_noticed).unwrap();
    archive.cluster.members[victim].peer.start().unwrap();

    let status = running.0.wait().unwrap();
    let [root, notes] = [out, err].map(|path| fs::read_to_string(path).unwrap());
    assert!(status.success(), "{root}{notes}\n{}", archive.cluster.logs());
    archive.root = root.trim().to_owned();
    archive.until("ctl health content $ROOT");
    archive.assert_readable();
}

#[test]
fn after_the_holder_has_restarted() {
    resumes_after_a_restart("crdt", HOLDER, 1);
}

#[test]
fn after_the_relay_has_restarted() {
    resumes_after_a_restart("crdt", RELAY, 2);
}

#[test]
fn while_too_few_holders_run() {
    resumes_after_a_restart("crdt", HOLDER, 2);
}

#[test]
fn after_raft_has_lost_its_majority() {
    resumes_after_a_restart("raft", HOLDER, 1);
}

#[test]
fn too_few_peers_from_the_start_are_not_awaited() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    let add = "ctl add -Qr --shard --replication 3 --retry-for 10m archive 2>err";
    archive.run(&format!("if {add} >out; then exit 1; fi; cat out err | grep 'not enough peers'"));
    assert!(!archive.run("cat err").contains("resumes"));
}
