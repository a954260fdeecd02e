//! An operator's acts on real peers, in an order that a seed decides (`cargo xtask test soak safety::acts`; `ACTS_SEED` sets the seed). A peer
//! that is called safe is destroyed at once. After each act, all peers must have the pins that were acknowledged, and every
//! holder must give their bytes back.

use super::{BRISK, until_drain, until_listed, until_safe, verdict};
use cluster_testkit::{
    cluster::{Cluster, health, upload},
    content::random_bytes,
    dice::Dice,
    peer::{Holder, TestPeer},
};
use std::{collections::BTreeSet, fs};

const PEERS: usize = 3;

/// A change waits this long before it is sent, unless somebody asks for it.
const BATCHING: [(&str, &str); 2] =
    [("CLUSTER_CRDT_BATCHING_MAXBATCHSIZE", "100"), ("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", "1s")];

type Act = (&'static str, fn(&mut Operator, usize));

const ACTS: [Act; 9] = [
    ("add", |operator, peer| drop(operator.add(peer))),
    ("unpin", Operator::unpin),
    ("unpin and undo it", Operator::unpin_and_undo),
    ("lift an expiry while a peer is off", Operator::lift_expiry),
    ("reboot", |operator, peer| operator.offline(peer, &[])),
    ("revoke a token", Operator::revoke_token),
    ("lose the content", Operator::lose_content),
    ("drain and destroy", Operator::drain),
    ("remove", Operator::remove),
];

const CRDT_ACTS: [Act; 3] = [
    ("restore a backup", Operator::restore_backup),
    ("import an export", Operator::import),
    ("prune", |operator, peer| drop(operator.fleet.members[peer].ctl(&["history", "prune", "--wait"]))),
];

struct Operator {
    fleet: Cluster,
    dice: Dice,
    is_raft: bool,
    holders: &'static [Holder],
    revoked: BTreeSet<String>,
}

impl Operator {
    fn at(&self, peer: usize) -> &TestPeer {
        &self.fleet.members[peer]
    }

    fn add(&mut self, through: usize) -> String {
        let content = random_bytes(self.dice.next_u64(), 1000 + self.dice.index(600_000));
        let query =
            format!("replication={}&local={}", [1, 1, 2, -1][self.dice.index(4)], self.dice.chance(30));
        let cid = upload(self.at(through), std::slice::from_ref(&content), &query).remove(0);
        self.fleet.files.insert(cid.clone(), content);
        cid
    }

    fn some_pin(&mut self) -> String {
        self.fleet.files.keys().nth(self.dice.index(self.fleet.files.len())).unwrap().clone()
    }

    /// Cuts the power of a peer, runs commands on its folder, and starts it again.
    fn offline(&mut self, peer: usize, commands: &[&[&str]]) {
        let service = &mut self.fleet.members[peer].peer;
        service.kill().unwrap();
        commands.iter().for_each(|command| drop(service.run(command).unwrap()));
        service.start().unwrap();
    }

    fn unpin(&mut self, peer: usize) {
        let cid = self.some_pin();
        self.add(peer);
        self.at(peer).ctl(&["pin", "rm", "--no-status", &cid]).unwrap();
        self.fleet.files.remove(&cid);
    }

    fn unpin_and_undo(&mut self, peer: usize) {
        let cid = self.some_pin();
        self.at(peer)
            .ctl(&["pin", "rm", "--no-status", &cid])
            .and_then(|_| self.at(peer).ctl(&["pin", "restore", &cid]))
            .unwrap();
    }

    fn lift_expiry(&mut self, peer: usize) {
        let cid = self.some_pin();
        let other = (peer + 1) % PEERS;
        let name = self.dice.next_u64().to_string();
        let factor = self.fleet.allocations()[&cid].len();
        let factor =
            if factor == 0 { "--replication=-1".to_owned() } else { format!("--replication={factor}") };
        self.at(peer)
            .ctl(&["pin", "add", "--no-status", &factor, "--name", &name, "--expire-in", "10s", &cid])
            .unwrap();
        let expires = std::time::Instant::now() + std::time::Duration::from_secs(11);
        until_listed(self.at(other), &name);
        self.fleet.members[peer].peer.kill().unwrap();
        self.at(other).ctl(&["pin", "add", "--no-status", &factor, "--name", "kept", &cid]).unwrap();
        std::thread::sleep(expires - std::time::Instant::now());
        self.offline(peer, &[]);
        verdict(self.at(peer), &["ipfs", "gc", "--local"]);
    }

    fn revoke_token(&mut self, peer: usize) {
        let name = format!("token-{}", self.dice.next_u64());
        self.at(peer).ctl(&["token", "create", "--scope", "read", &name]).unwrap();
        if !self.is_raft {
            self.back_up(peer);
        }
        self.at((peer + 1) % PEERS).ctl(&["token", "revoke", &name]).unwrap();
        self.revoked.insert(name);
    }

    /// Deletes the content of a running node. What only it had is given up.
    fn lose_content(&mut self, peer: usize) {
        if self.at(peer).ipfs.kubo.is_some() {
            return;
        }
        self.add(peer);
        self.check();
        for (cid, holders) in self.fleet.allocations() {
            if holders.len() == 1 && holders.contains(self.fleet.id(peer)) {
                self.at(peer).ctl(&["pin", "add", "--wait", "--replication", "2", &cid]).unwrap();
            }
        }
        self.check();
        fs::remove_dir_all(self.at(peer).peer.base().join("blocks")).unwrap();
        assert!(
            !health(self.at((peer + 1) % PEERS))
                .unwrap()
                .peers
                .iter()
                .any(|seen| seen.peer.as_str() == self.fleet.id(peer) && seen.up)
        );
        self.offline(peer, &[]);
    }

    fn invite(&mut self) {
        let holder = self.holders[self.dice.index(self.holders.len())];
        self.fleet.add_peer(holder, &[&BRISK[..], &BATCHING].concat()).unwrap();
        self.fleet.members[PEERS].peer.join(&[]);
    }

    fn drain(&mut self, peer: usize) {
        self.invite();
        let id = self.fleet.id(peer).to_owned();
        let judge = self.dice.index(PEERS + 1);
        self.add(peer);
        self.at(judge).ctl(&["peers", "drain", &id]).unwrap();
        self.add(peer);
        if self.dice.chance(50) {
            self.offline(peer, &[]);
        }
        until_drain(self.at(judge), &id, |drain| drain.safe_to_switch_off);
        drop(self.fleet.members.remove(peer));
        self.at(0)
            .until("it is removed", || Ok(self.at(0).ctl(&["peers", "rm", "--forget", &id]).is_ok()))
            .unwrap();
    }

    fn remove(&mut self, peer: usize) {
        self.invite();
        self.add(peer);
        self.at((peer + 1) % PEERS).ctl(&["peers", "rm", "--forget", self.fleet.id(peer)]).unwrap();
        let ghost = self.fleet.members.remove(peer);
        let cid = self.some_pin();
        verdict(&ghost, &["--timeout", "5", "pin", "rm", "--no-status", &cid]);
    }

    fn back_up(&mut self, peer: usize) {
        let backup = self.at(peer).path("backup");
        _ = fs::remove_dir_all(&backup);
        self.offline(peer, &[&["state", "backup", backup.to_str().unwrap()]]);
    }

    fn restore_backup(&mut self, peer: usize) {
        if !self.at(peer).path("backup").exists() {
            self.back_up(peer);
            self.unpin((peer + 1) % PEERS);
            self.check();
        }
        let backup = self.at(peer).path("backup");
        self.offline(peer, &[&["state", "restore", "--force", backup.to_str().unwrap()]]);
    }

    fn import(&mut self, peer: usize) {
        let file = self.at(peer).path("pins.json").display().to_string();
        self.offline(peer, &[&["state", "export", "-f", &file], &["state", "import", "--force", &file]]);
    }

    fn check(&self) {
        let expected = Vec::from_iter(self.fleet.files.keys().cloned());
        for peer in &self.fleet.members {
            let listed = || {
                let pins = peer.ctl(&["pin", "ls"]).unwrap_or_default();
                Vec::from_iter(BTreeSet::from_iter(
                    pins.lines().filter_map(|line| Some(line.split_once(' ')?.0.to_owned())),
                ))
            };
            peer.until("the pinset is as acknowledged", || Ok(listed() == expected))
                .unwrap_or_else(|error| panic!("{:?}\n{expected:?}\n{error}", listed()));
            until_safe(peer);
            let tokens = peer.ctl(&["token", "ls"]).unwrap();
            assert!(!self.revoked.iter().any(|name| tokens.contains(name)), "{tokens}");
        }
        let is_whole = || {
            let health = health(self.at(0))?;
            Ok(health.below_factor + health.moving_copies == 0
                && health.peers.iter().filter(|peer| peer.up).count() == self.fleet.members.len())
        };
        self.at(0)
            .until("all copies are there", is_whole)
            .unwrap_or_else(|error| panic!("{:#?}\n{error}", health(self.at(0))));
        self.fleet.ctl(&["ipfs", "gc"]);
        for (cid, content) in &self.fleet.files {
            // The planner may be moving it.
            let is_read = || {
                let holders = &self.fleet.allocations()[cid];
                let mut holders = self
                    .fleet
                    .members
                    .iter()
                    .filter(|peer| holders.is_empty() || holders.contains(peer.peer.id()));
                let read = |peer: &TestPeer| {
                    peer.get(&format!("/ipfs/{cid}"), &[("Cache-Control", "only-if-cached")])
                };
                Ok(holders.all(|peer| read(peer).is_ok_and(|read| read.body == *content)))
            };
            self.at(0).until(&format!("each holder gives {cid} back"), is_read).unwrap();
        }
    }
}

/// Does each act `rounds` times.
fn run(consensus: &'static str, holders: &'static [Holder], rounds: usize) {
    let seed = std::env::var("ACTS_SEED").map_or(1, |seed| seed.parse().unwrap());
    let first = Vec::from_iter(holders.iter().copied().cycle().take(PEERS));
    let mut fleet = Cluster::start(consensus, &first, &[&BRISK[..], &BATCHING].concat()).unwrap();
    fleet.members.iter_mut().for_each(|peer| peer.peer.join(&[]));
    let is_raft = consensus == "raft";
    let mut operator = Operator { fleet, dice: Dice::new(seed), is_raft, holders, revoked: BTreeSet::new() };
    (0..PEERS).for_each(|peer| drop(operator.add(peer)));
    operator.check();
    let mut acts = [&ACTS[..], if operator.is_raft { &[] } else { &CRDT_ACTS }].concat().repeat(rounds);
    let count = acts.len();
    while !acts.is_empty() {
        let (name, act) = acts.swap_remove(operator.dice.index(acts.len()));
        let peer = operator.dice.index(PEERS);
        println!(
            "{consensus}, {holders:?}, seed {seed}, act {} of {count}: {name} (peer {peer})",
            count - acts.len()
        );
        act(&mut operator, peer);
        operator.check();
    }
}

#[test]
fn a_slice_with_the_crdt() {
    run("crdt", &[Holder::Node], 1);
}

#[test]
#[ignore = "soak"]
fn many_with_the_crdt() {
    run("crdt", &[Holder::Node], 7);
}

#[test]
#[ignore = "soak"]
fn many_with_the_crdt_and_kubo() {
    run("crdt", &[Holder::Kubo, Holder::Node], 6);
}

#[test]
#[ignore = "soak"]
fn many_with_raft() {
    run("raft", &[Holder::Node], 8);
}

#[test]
#[ignore = "soak"]
fn many_with_raft_and_kubo() {
    run("raft", &[Holder::Kubo, Holder::Node], 8);
}
