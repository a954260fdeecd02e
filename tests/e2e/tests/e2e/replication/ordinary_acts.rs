//! Four peers, two of them small, go through seeded ordinary acts. No act may lose content: after a garbage collection,
//! the bytes of every pinned file are read back from the peers themselves.
//!
//! The slices always make the same choices, and the long runs new ones. `ORDINARY_ACTS_SEED` repeats those of an earlier
//! run. The timing of the peers still differs.

mod ledger;
mod peers;

use anyhow::{Context as _, Result, ensure};
use cluster_testkit::{
    content::random_bytes,
    dice::Dice,
    http::Connection,
    peer::{Holder, port_in},
};
use ledger::Ledger;
use peers::{LARGE, PEERS, Peers};
use std::{
    fs,
    time::{SystemTime, UNIX_EPOCH},
};

#[derive(Debug, Clone, Copy)]
enum Act {
    Add,
    Rename,
    ChangeFactor,
    UpAndDown,
    Unpin,
    PinAgain,
    Update,
    Replace,
    Restart,
    StayAway,
    Collect,
}

/// The acts of one round, which come in a random order.
const ROUND: [Act; 16] = {
    use Act::*;
    [
        Add,
        Add,
        Add,
        Rename,
        Rename,
        ChangeFactor,
        UpAndDown,
        UpAndDown,
        Unpin,
        PinAgain,
        Update,
        Replace,
        Restart,
        StayAway,
        Collect,
        Collect,
    ]
};

/// How many acts a peer misses when it stays away.
const ACTS_AWAY: usize = 3;

/// The rounds of a short run.
const SLICE: usize = 1;

const SIZES: [usize; 5] = [100, 40_000, 300_000, 1 << 20, 2 << 20];

#[test]
fn a_slice_with_the_crdt_and_a_kubo() {
    run("crdt", Holder::Kubo, SLICE);
}

#[test]
fn a_slice_with_raft() {
    run("raft", Holder::Node, SLICE);
}

#[test]
#[ignore = "soak"]
fn hundreds_with_the_crdt() {
    run("crdt", Holder::Node, 20);
}

#[test]
#[ignore = "soak"]
fn hundreds_with_the_crdt_and_a_kubo() {
    run("crdt", Holder::Kubo, 20);
}

#[test]
#[ignore = "soak"]
fn hundreds_with_raft() {
    run("raft", Holder::Node, 20);
}

#[test]
#[ignore = "soak"]
fn hundreds_with_raft_and_a_kubo() {
    run("raft", Holder::Kubo, 20);
}

/// Runs `rounds` rounds of acts. `second` holds the content of the second large peer.
fn run(consensus: &'static str, second: Holder, rounds: usize) {
    let seed = match std::env::var("ORDINARY_ACTS_SEED") {
        Ok(seed) => seed.parse().unwrap(),
        Err(_) if rounds == SLICE => 1,
        Err(_) => u64::from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().subsec_nanos()),
    };
    println!("ORDINARY_ACTS_SEED={seed}");
    let mut user =
        User { peers: Peers::start(consensus, second), ledger: Ledger::default(), dice: Dice::new(seed) };
    user.fill_small_peers();
    let mut succeeded = 0;
    let mut return_at = 0;
    for round in 0..rounds {
        let mut left = ROUND.to_vec();
        for number in round * ROUND.len()..(round + 1) * ROUND.len() {
            // Each act has its own dice, so that a refusal does not change the choices of later acts.
            user.dice = Dice::part(seed, number as u64);
            let act = left.swap_remove(user.dice.index(left.len()));
            if number == return_at {
                user.peers.bring_back();
            }
            if matches!(act, Act::StayAway) {
                return_at = number + 1 + ACTS_AWAY;
            }
            println!("{number}: {act:?}");
            match user.act(act) {
                Ok(()) => succeeded += 1,
                Err(refusal) => println!("  refused: {}", format!("{refusal:#}").trim()),
            }
        }
    }
    user.peers.bring_back();
    user.peers.until_all_agree();
    user.peers.collect_garbage().unwrap();
    let (whole, pinned) = user.ledger.check(&user.peers);
    let acts = rounds * ROUND.len();
    println!("{succeeded} of {acts} acts succeeded; {whole} of {pinned} pins had a copy, and were read back");
    assert!(
        succeeded >= acts / 2 && whole >= pinned / 2 && whole > 0,
        "too little happened to prove anything"
    );
}

/// Somebody who uses the cluster, and notes what it owes them.
struct User {
    peers: Peers,
    ledger: Ledger,
    dice: Dice,
}

impl User {
    /// Gives each small peer the only copy of files, until the larger files no longer fit.
    fn fill_small_peers(&mut self) {
        for small in LARGE..PEERS {
            let id = self.peers.members[small].peer.id().to_owned();
            // An add can also fail, or go to another peer, because a metric is late. Then the next one is tried.
            let is_full = (0..32).any(|_| {
                let bytes = random_bytes(self.dice.next_u64(), 1 << 20);
                let _ = self.add(bytes, 1, &["--rmin", "1", "--rmax", "1", "--allocations", &id]);
                self.peers.free_space(small) < 2 << 20
            });
            assert!(is_full, "peer {small} does not fill up");
        }
    }

    /// Carries out one act. An error means that the cluster refused it.
    fn act(&mut self, act: Act) -> Result<()> {
        match act {
            Act::Add => {
                let bytes = random_bytes(self.dice.next_u64(), SIZES[self.dice.index(SIZES.len())]);
                self.add_anywhere(bytes)
            }
            Act::Rename => {
                let (cid, min, max) = self.pick_pinned()?;
                let name = format!("name-{}", self.dice.below(1000));
                self.pin(&cid, &[(min, max)], &["--name", &name])
            }
            Act::ChangeFactor => {
                let (cid, ..) = self.pick_pinned()?;
                let factors = self.factors();
                let wanted = self.wanted_peer();
                self.pin(&cid, &[factors], &["--allocations", &wanted])
            }
            Act::UpAndDown => {
                let (cid, min, _) = self.pick_pinned()?;
                self.pin(&cid, &[(min + 1, min + 1), (min, min)], &[])
            }
            Act::Unpin => {
                let (cid, ..) = self.pick_pinned()?;
                self.unpin(&cid)
            }
            Act::PinAgain => {
                let cid = self.ledger.pick(&mut self.dice, |cid| self.peers.agreed(cid).is_none())?;
                let factors = self.factors();
                self.pin(&cid, &[factors], &[])?;
                self.until_tried(&cid);
                // The content may rightly have been collected while it had no pin.
                if self.ledger.owed(&cid) == 0 {
                    self.add_anywhere(self.ledger.bytes(&cid).to_vec())
                } else {
                    Ok(())
                }
            }
            Act::Update => {
                let (old, new) = self.new_version()?;
                self.ctl(&["pin", "update", "--no-status", &old, &new])?;
                self.unpin(&old)?;
                self.until_tried(&new);
                Ok(())
            }
            Act::Replace => {
                let (old, new) = self.new_version()?;
                self.ledger.owe_at_most(&old, 0);
                let port = port_in(
                    &self.peers.any(&mut self.dice).peer,
                    "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS",
                )?;
                let body = format!(r#"{{"cid":"{new}"}}"#);
                println!("  replace {old} by {new}");
                let response = Connection::open(port)?.request_with_body(
                    "POST",
                    &format!("/pins/{old}"),
                    body.as_bytes(),
                )?;
                self.peers.until_all_agree();
                ensure!(response.status == 202, "{}", String::from_utf8_lossy(&response.body));
                self.until_tried(&new);
                Ok(())
            }
            Act::Restart | Act::StayAway => {
                self.peers.bring_back();
                self.ledger.observe_all(&self.peers);
                let number = self.dice.index(PEERS);
                self.peers.take_down(number, self.dice.chance(50));
                match act {
                    Act::StayAway => self.peers.until_missed(number),
                    _ => self.peers.bring_back(),
                }
                Ok(())
            }
            Act::Collect => {
                self.ledger.observe_all(&self.peers);
                self.peers.collect_garbage()?;
                // Look now, because a later act may unpin a lost file, or repair it.
                if self.peers.running().count() == PEERS {
                    self.ledger.check(&self.peers);
                }
                Ok(())
            }
        }
    }

    /// Runs `cluster-ctl` against any running peer, and waits until all have the same pinset again.
    fn ctl(&mut self, arguments: &[&str]) -> Result<String> {
        println!("  {}", arguments.join(" "));
        let printed = self.peers.any(&mut self.dice).ctl(arguments);
        self.peers.until_all_agree();
        printed
    }

    fn factors(&mut self) -> (usize, usize) {
        [(1, 1), (1, 1), (1, 2), (2, 2), (2, 3), (3, 3)][self.dice.index(6)]
    }

    /// Picks a peer to ask for. Otherwise the large ones would get every pin.
    fn wanted_peer(&mut self) -> String {
        self.peers.any(&mut self.dice).peer.id().to_owned()
    }

    /// Picks a pinned file, and returns it with its replication factors.
    fn pick_pinned(&mut self) -> Result<(String, usize, usize)> {
        let cid = self.ledger.pick(&mut self.dice, |cid| self.peers.agreed(cid).is_some())?;
        self.ledger.observe(&self.peers, &cid);
        let pin = self.peers.agreed(&cid).context("the pin has just moved")?;
        Ok((cid, pin.replication_factor_min, pin.replication_factor_max))
    }

    fn write(&self, bytes: &[u8]) -> String {
        let path = self.peers.members[0].path("upload");
        fs::write(&path, bytes).unwrap();
        path.to_str().unwrap().to_owned()
    }

    fn add_anywhere(&mut self, bytes: Vec<u8>) -> Result<()> {
        let (min, max) = self.factors();
        let wanted = self.wanted_peer();
        let options = ["--rmin", &min.to_string(), "--rmax", &max.to_string(), "--allocations", &wanted];
        self.add(bytes, min, &options).map(drop)
    }

    fn add(&mut self, bytes: Vec<u8>, min: usize, options: &[&str]) -> Result<String> {
        let path = self.write(&bytes);
        let cid = self.ctl(&[&["add", "-Q"], options, &[&path]].concat())?;
        self.ledger.enter(&cid, bytes);
        self.ledger.owe_at_most(&cid, min);
        self.until_tried(&cid);
        Ok(cid)
    }

    /// Pins `cid` with each of `factors` in turn, without waiting for the other peers in between.
    fn pin(&mut self, cid: &str, factors: &[(usize, usize)], options: &[&str]) -> Result<()> {
        let peer = self.peers.any(&mut self.dice);
        let pinned = factors.iter().try_for_each(|(min, max)| {
            self.ledger.owe_at_most(cid, *min);
            println!("  pin {cid} with the factors {min} to {max} {}", options.join(" "));
            let command =
                ["pin", "add", "--no-status", "--rmin", &min.to_string(), "--rmax", &max.to_string()];
            peer.ctl(&[&command, options, &[cid]].concat()).map(drop)
        });
        self.peers.until_all_agree();
        pinned
    }

    fn unpin(&mut self, cid: &str) -> Result<()> {
        self.ledger.owe_at_most(cid, 0);
        self.ctl(&["pin", "rm", "--no-status", cid]).map(drop)
    }

    /// Picks a pinned file, and stores a longer one with the same beginning on a large peer, without a pin.
    fn new_version(&mut self) -> Result<(String, String)> {
        let (old, ..) = self.pick_pinned()?;
        let bytes = [self.ledger.bytes(&old), &random_bytes(self.dice.next_u64(), 300_000)].concat();
        let large = self.peers.running().next().context("no peer runs")?;
        let new = large.add(self.write(&bytes).as_ref(), &["--no-pin"])?;
        self.ledger.enter(&new, bytes);
        Ok((old, new))
    }

    /// Waits until a new pin has its first copy or has failed, and notes the copies.
    fn until_tried(&mut self, cid: &str) {
        self.peers.until("a peer has tried to pin", || {
            let statuses = self.peers.statuses(cid);
            let is_busy = |status: &String| ["pinning", "pin_queued"].contains(&status.as_str());
            statuses.iter().any(|status| status == "pinned") || !statuses.iter().any(is_busy)
        });
        self.ledger.observe(&self.peers, cid);
    }
}
