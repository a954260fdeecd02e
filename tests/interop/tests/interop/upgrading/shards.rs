//! Sharded roots beside peers of 0.6.0, whose records have no intent.

use cluster_e2e::operator::{script, until_ok, until_prints};
use cluster_testkit::{
    cluster::Cluster,
    peer::{Holder::Node, Program, TestPeer},
    programs::Programs,
};
use std::{collections::BTreeMap, path::Path};

fn switch(peer: &mut TestPeer, program: &Path) {
    peer.peer.set_program(program);
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
}

/// Both forms have two copies, so that each peer has to read some blocks from the others.
const COPIES: &str = "--replication 2";

const SHARDED: &str = "--shard --shard-size 300KB";

/// What the cluster must list for the content of a file.
struct Expected {
    root: String,
    name: String,
    is_sharded: bool,
}

/// Three peers, and their pins by the names of the files, which are in the folder of the first peer.
struct Library {
    peers: Vec<TestPeer>,
    pins: BTreeMap<String, Expected>,
}

impl Library {
    /// Repeats `command` until it succeeds, because a peer that has just started refuses some.
    #[track_caller]
    fn run_through(&self, number: usize, command: &str) {
        until_ok(&self.peers[0], &format!("REST={}; {command}", self.peers[number].peer.rest()));
    }

    #[track_caller]
    fn until_all_list_the_same(&self) {
        let line = |pin: &Expected| {
            let kind = if pin.is_sharded { "META-PIN" } else { "PIN" };
            format!("{}|{}|{kind}|Repl.Factor:2--2", pin.root, pin.name)
        };
        let mut lines = Vec::from_iter(self.pins.values().map(line));
        lines.sort();
        let list = "ctl pin ls | cut -d'|' -f1-4 | tr -d ' ' | LC_ALL=C sort";
        for peer in &self.peers {
            until_prints(peer, "", list, &lines.join("\n"));
        }
    }

    fn add(&mut self, through: usize, file: &str) {
        script(&self.peers[0], &format!("head -c 1MB /dev/urandom >{file}")).ok();
        self.run_through(
            through,
            &format!("ctl add -Q {SHARDED} {COPIES} --name {file} --wait {file} >root"),
        );
        let root = script(&self.peers[0], "cat root").ok();
        self.pins.insert(file.to_owned(), Expected { root, name: file.to_owned(), is_sharded: true });
        self.until_all_list_the_same();
    }

    fn rename(&mut self, through: usize, file: &str, name: &str) {
        self.run_through(
            through,
            &format!("ctl pin edit --no-status --name {name} {}", self.pins[file].root),
        );
        name.clone_into(&mut self.pins.get_mut(file).unwrap().name);
        self.until_all_list_the_same();
    }

    /// Gives the pin its other form.
    fn convert(&mut self, through: usize, file: &str) {
        let Expected { root, name, is_sharded } = self.pins.get_mut(file).unwrap();
        *is_sharded = !*is_sharded;
        let form = if *is_sharded { SHARDED } else { "--shard=false" };
        let command = format!("ctl pin add {form} {COPIES} --name {name} --wait {root}");
        self.run_through(through, &command);
        self.until_all_list_the_same();
    }

    fn unpin(&mut self, through: usize, file: &str) -> Expected {
        let pin = self.pins.remove(file).unwrap();
        self.run_through(through, &format!("ctl pin rm --no-status {}", pin.root));
        self.until_all_list_the_same();
        pin
    }

    fn restore(&mut self, through: usize, file: &str, pin: Expected) {
        self.run_through(through, &format!("ctl pin restore {}", pin.root));
        self.pins.insert(file.to_owned(), pin);
        self.until_all_list_the_same();
    }

    /// Collects garbage everywhere, and then reads all files through each peer.
    fn assert_readable(&self) {
        self.until_all_list_the_same();
        for pin in self.pins.values() {
            self.run_through(0, &format!("ctl health content {}", pin.root));
        }
        self.peers.iter().for_each(|peer| until_ok(peer, "ctl ipfs gc --local >/dev/null"));
        for number in 0..self.peers.len() {
            for (file, pin) in &self.pins {
                self.run_through(number, &format!("rm -f got; ctl get -o got {}; cmp {file} got", pin.root));
            }
        }
    }

    fn upgrade(&mut self, number: usize) {
        switch(&mut self.peers[number], &Programs::build().unwrap().service);
        let ids = Vec::from_iter(self.peers.iter().map(|peer| peer.peer.id())).join("|");
        let count = format!("ctl health metrics ping | grep -cE '{ids}'");
        self.peers.iter().for_each(|peer| until_prints(peer, "", &count, "3"));
        self.assert_readable();
    }
}

fn upgrade_with_sharded_roots(consensus: &'static str) {
    // Until the last step, these are an upgraded peer and one of 0.6.0.
    const NEW: usize = 0;
    const OLD: usize = 2;

    let brisk = [("CLUSTER_MONITORPINGINTERVAL", "3s"), ("CLUSTER_RAFT_SNAPSHOTTHRESHOLD", "32")];
    let cluster =
        Cluster::new(&brisk).unwrap().program(Program::Release("CLUSTER_0_6_BIN")).consensus(consensus);
    let peers = cluster.with_peers(&[Node; 3], &[]).unwrap().members;
    let mut library = Library { peers, pins: BTreeMap::new() };
    for file in ["untouched", "edited", "converted", "restored", "added-0"] {
        library.add(OLD, file);
    }

    // In this order, each release converts in both directions, and changes what the other has written.
    let mut round = 0;
    for (upgraded, writers) in [(0, [NEW, OLD]), (1, [OLD, NEW])] {
        library.upgrade(upgraded);
        for through in writers {
            library.unpin(through, &format!("added-{round}"));
            round += 1;
            library.add(through, &format!("added-{round}"));
            library.rename(through, "edited", &format!("edited-{round}"));
            library.convert(through, "converted");
            let removed = library.unpin(through, "restored");
            // The release that restores is not the one that has unpinned.
            library.restore(if through == NEW { OLD } else { NEW }, "restored", removed);
            library.assert_readable();
        }
    }

    library.upgrade(OLD);
    for peer in &library.peers {
        until_ok(peer, "ctl health content");
    }
    for peer in &mut library.peers {
        peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
    }
}

#[test]
#[ignore = "needs release-0.6"]
fn sharded_roots_work_while_the_merkle_crdt_is_upgraded_from_0_6() {
    upgrade_with_sharded_roots("crdt");
}

#[test]
#[ignore = "needs release-0.6"]
fn sharded_roots_work_while_raft_is_upgraded_from_0_6() {
    upgrade_with_sharded_roots("raft");
}

#[test]
#[ignore = "needs release-0.6"]
fn a_version_of_0_6_on_every_peer_keeps_its_copies_when_its_root_gets_fewer() {
    let cluster = Cluster::new(&[]).unwrap().program(Program::Release("CLUSTER_0_6_BIN"));
    let mut peers = cluster.with_peers(&[Node; 2], &[]).unwrap().members;
    script(&peers[0], "head -c 1MB /dev/urandom >film").ok();
    until_ok(&peers[0], &format!("ctl add -Q {SHARDED} {COPIES} --wait film >root"));
    script(&peers[0], "ctl publish mirror /ipfs/$(cat root)").ok();
    for peer in &mut peers {
        switch(peer, &Programs::build().unwrap().service);
    }
    until_ok(&peers[0], "ctl pin edit --no-status --replication 1 $(cat root)");
    script(&peers[0], "ctl pin ls | grep -F 'META-PIN | Repl. Factor: 2--2 '").ok();
}
