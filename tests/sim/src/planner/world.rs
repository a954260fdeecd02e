//! The simulated cluster, and what happens in it without the planner: pings, the spread of changes, fetching, releasing.

use super::{
    Summary,
    peer::{Peer, Version},
};
use crate::simulation::{Trace, peer_id};
use anyhow::{Result, ensure};
use cluster_core::{
    Cid, PeerId, Pin, ReplicationFactors,
    planner::{CopyState, Planner, PlannerConfig},
};
use cluster_testkit::dice::Dice;
use std::time::Duration;

/// Times in seconds.
pub(super) const TICK: u64 = 2;
pub(super) const PING_LIFETIME: u64 = 6;
pub(super) const GRACE: u64 = 60;

/// Bytes that a peer fetches in a second. A pin has 1,000 on average.
pub(super) const BANDWIDTH: u64 = 4000;

/// What does not change about a pin.
pub(super) struct Content {
    pub(super) pin: Pin,
    pub(super) size: u64,
    pub(super) factors: (usize, usize),
    /// Whether a drain has left the pin below its maximum, because no other peer was running. It then stays there.
    pub(super) has_shrunk: bool,
}

pub(super) struct World {
    pub(super) dice: Dice,
    pub(super) trace: Trace,
    pub(super) now: u64,
    pub(super) ids: Vec<PeerId>,
    pub(super) peers: Vec<Peer>,
    pub(super) pins: Vec<Content>,
    /// When the present partition began.
    pub(super) partition: Option<u64>,
    pub(super) is_rebalancing: bool,
    /// Number of surveys and pages that planners have asked for.
    pub(super) reads: u64,
    /// For each pin that was widened, in order, how many of its holders were running.
    pub(super) widened: Vec<usize>,
    pub(super) summary: Summary,
}

impl World {
    /// Makes a cluster whose pins are whole. It has `spare` more peers that have not been started.
    pub(super) fn new(
        mut dice: Dice,
        trace: Trace,
        running: usize,
        spare: usize,
        pins_each: usize,
    ) -> Result<Self> {
        let count = running + spare;
        let ids = (0..count).map(peer_id).collect::<Result<Vec<_>>>()?;
        let regions = dice.chance(30);
        let max_copies = 8 << dice.below(6);
        let max_bytes = 8000 << dice.below(8);
        let pin_count = running * pins_each / 2;
        let peers = (0..count).map(|number| {
            let config = PlannerConfig {
                local: ids[number],
                heals: true,
                grace_period: Duration::from_secs(GRACE),
                turn_of_others: Duration::ZERO,
                ping_lifetime: Duration::from_secs(PING_LIFETIME),
                max_copies,
                max_bytes,
            };
            let (used, misfits, fetched, is_destroyed, is_draining, on_small_side) = Default::default();
            let (irregular, inbox, copies, lacking, surplus) = Default::default();
            Peer {
                planner: Planner::new(config.clone()),
                config,
                is_running: number < running,
                heard: vec![None; count],
                skew: (1 + dice.below(7_200_000), 970 + dice.below(61)),
                region: regions.then_some(number as u64 % 3),
                capacity: pins_each as u64 * (5000 + dice.below(4000)),
                pinset: vec![Version::default(); pin_count],
                counts: vec![0; count],
                used,
                misfits,
                fetched,
                is_destroyed,
                is_draining,
                on_small_side,
                irregular,
                inbox,
                copies,
                lacking,
                surplus,
            }
        });
        let peers = peers.collect();
        let (now, pins, partition, is_rebalancing, reads, widened, summary) = Default::default();
        let mut world =
            Self { dice, trace, now, ids, peers, pins, partition, is_rebalancing, reads, widened, summary };
        (0..pin_count).try_for_each(|number| world.add_pin(number, running))?;
        Ok(world)
    }

    fn add_pin(&mut self, number: usize, running: usize) -> Result<()> {
        let (min, max) = [(1, 1), (2, 2), (2, 2), (2, 2), (2, 3), (3, 3), (1, 2)][self.dice.index(7)];
        let size = if self.dice.chance(2) { 5000 } else { 100 + self.dice.below(1700) };
        let mut holders = Vec::new();
        while holders.len() < max {
            let peer = self.dice.index(running);
            let region = self.peers[peer].region;
            if holders.iter().all(|other: &usize| {
                *other != peer && (region.is_none() || self.peers[*other].region != region)
            }) {
                holders.push(peer);
            }
        }
        // An identity CID, so that the keys sort as the numbers do.
        let mut pin =
            Pin::new(Cid::try_from([&[1, 0x55, 0, 4], &u32::try_from(number)?.to_be_bytes()[..]].concat())?);
        pin.options.replication = ReplicationFactors { min: min as i32, max: max as i32 };
        pin.is_named_complete = true;
        pin.named.extend(self.dice.chance(5).then(|| self.ids[holders[0]]));
        for holder in &holders {
            self.peers[*holder].copies.insert(number);
            self.peers[*holder].used += size;
        }
        for (me, peer) in self.peers.iter_mut().enumerate() {
            peer.apply(me, number, Version { number: 1, author: 0, holders: holders.clone() }, (min, max));
        }
        self.pins.push(Content { pin, size, factors: (min, max), has_shrunk: false });
        Ok(())
    }

    pub(super) fn note(&self, what: impl FnOnce() -> String) {
        if self.trace == Trace::On {
            eprintln!("{:>5} s  {}", self.now, what());
        }
    }

    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        let from = &self.peers[from];
        let to = &self.peers[to];
        from.is_running && to.is_running && from.on_small_side == to.on_small_side
    }

    /// Lets so many seconds pass, in one step.
    pub(super) fn step(&mut self, seconds: u64) -> Result<()> {
        self.now += seconds;
        let running = Vec::from_iter((0..self.peers.len()).filter(|peer| self.peers[*peer].is_running));
        for &me in &running {
            // After a start or a partition, the peers are heard one by one.
            for &other in &running {
                let is_recent = self.peers[me].heard[other].is_some_and(|at| self.now - at <= seconds);
                if self.reaches(me, other) && (is_recent || other == me || self.dice.chance(70)) {
                    self.peers[me].heard[other] = Some(self.now);
                }
            }
            self.receive(me);
            self.fetch(me, seconds);
            self.release(me)?;
        }
        running.into_iter().try_for_each(|peer| self.plan(peer))
    }

    fn receive(&mut self, me: usize) {
        let peer = &mut self.peers[me];
        let is_split = self.partition.is_some();
        for change in std::mem::take(&mut peer.inbox) {
            if change.arrives > self.now
                || (is_split && change.side.is_some_and(|side| side != peer.on_small_side))
            {
                peer.inbox.push_back(change);
            } else {
                peer.apply(me, change.pin, change.version, self.pins[change.pin].factors);
            }
        }
    }

    fn fetch(&mut self, me: usize, seconds: u64) {
        let due = self.peers[me].lacking.iter().filter(|(_, (_, at))| *at <= self.now);
        let due = Vec::from_iter(due.map(|(pin, (state, _))| (*pin, *state)));
        self.peers[me].fetched =
            if due.is_empty() { 0 } else { self.peers[me].fetched + BANDWIDTH * seconds };
        for (pin, state) in due {
            let has_source = (0..self.peers.len())
                .any(|other| self.reaches(me, other) && self.peers[other].copies.contains(&pin));
            let peer = &mut self.peers[me];
            let size = self.pins[pin].size;
            if !has_source {
                let attempts = if let CopyState::NotFetched { attempts } = state { attempts + 1 } else { 1 };
                peer.lacking
                    .insert(pin, (CopyState::NotFetched { attempts }, self.now + (5 << attempts.min(3))));
            } else if peer.used + size > peer.capacity {
                peer.misfits += u64::from(state != CopyState::NoRoom || peer.misfits == 0);
                peer.lacking.insert(pin, (CopyState::NoRoom, self.now + 20));
            } else if peer.fetched >= size {
                peer.fetched -= size;
                peer.used += size;
                peer.lacking.remove(&pin);
                peer.copies.insert(pin);
                self.summary.moved += size;
            } else {
                peer.lacking.insert(pin, (CopyState::Fetching, 0));
                return;
            }
        }
        self.peers[me].fetched = 0;
    }

    /// Applies the release rule, and checks the invariant.
    fn release(&mut self, me: usize) -> Result<()> {
        for pin in self.peers[me].surplus.clone() {
            let Content { size, factors: (min, _), .. } = self.pins[pin];
            let confirms = |other: &&usize| {
                self.reaches(me, **other) && self.peers[**other].state_of(pin) == Some(CopyState::Complete)
            };
            if self.peers[me].pinset[pin].holders.iter().filter(confirms).count() >= min {
                let peer = &mut self.peers[me];
                _ = (peer.surplus.remove(&pin), peer.copies.remove(&pin));
                peer.used -= size;
                let left = self.peers.iter().filter(|peer| peer.copies.contains(&pin)).count();
                ensure!(
                    left >= min,
                    "at {} s, peer {me} leaves pin {pin} with {left} of {min} copies",
                    self.now
                );
            }
        }
        Ok(())
    }
}
