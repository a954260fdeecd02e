//! What happens to the cluster in one run, and what must be true afterwards.

use super::{
    Summary,
    world::{BANDWIDTH, Content, GRACE, PING_LIFETIME, TICK, World},
};
use crate::simulation::Trace;
use anyhow::{Result, bail, ensure};
use cluster_testkit::dice::Dice;
use std::collections::BTreeSet;

/// Time for the planner to be chosen and for changes to spread, and the longest pause of a tracker, in seconds.
const SLACK: u64 = 90;

pub(super) fn play(seed: u64, trace: Trace) -> Result<Summary> {
    let mut dice = Dice::new(seed);
    let peers = 5 + if dice.chance(15) { dice.index(46) } else { dice.index(8) };
    let kind = dice.below(5);
    let spare = 1 + dice.index(3);
    let mut world = World::new(dice, trace, peers, spare, if kind == 4 { 200 } else { 30 })?;
    world.pass(20)?;
    match kind {
        0 => world.short_outages()?,
        1 => world.deaths_at_once()?,
        2 | 3 => world.storm()?,
        _ => world.rebalance(peers)?,
    }
    world.settle()?;
    let Summary { moved, ideal, .. } = world.summary;
    ensure!(moved * 10 <= ideal * 12, "{moved} bytes were moved, where {ideal} would have done");
    world.summary.worst_ratio = moved as f64 / ideal.max(1) as f64;
    Ok(world.summary)
}

impl World {
    fn pass(&mut self, seconds: u64) -> Result<()> {
        (0..seconds / TICK).try_for_each(|_| self.step(TICK))
    }

    fn running(&self) -> Vec<usize> {
        (0..self.peers.len()).filter(|peer| self.peers[*peer].is_running).collect()
    }

    fn pick(&mut self, count: usize, among: &[usize]) -> Vec<usize> {
        let mut left = among.to_vec();
        (0..count.min(among.len())).map(|_| left.swap_remove(self.dice.index(left.len()))).collect()
    }

    fn stop(&mut self, peers: &[usize]) {
        self.note(|| format!("peers {peers:?} stop"));
        self.summary.faults += 1;
        peers.iter().for_each(|peer| self.peers[*peer].stop());
    }

    fn start(&mut self, peers: &[usize]) {
        self.note(|| format!("peers {peers:?} start"));
        peers.iter().for_each(|peer| self.peers[*peer].is_running = true);
    }

    /// Adds what it takes to replace the copies of `peers` to the ideal, by the pinset of a peer that is none of them.
    fn must_replace(&mut self, peers: &[usize]) {
        let Some(witness) = self.running().into_iter().find(|peer| !peers.contains(peer)) else { return };
        let pins = self.peers[witness].pinset.iter().zip(&self.pins);
        let lost = pins.map(|(version, pin)| {
            pin.size * version.holders.iter().filter(|peer| peers.contains(peer)).count() as u64
        });
        self.summary.ideal += lost.sum::<u64>();
    }

    fn destroy(&mut self, peers: &[usize]) {
        self.stop(peers);
        self.must_replace(peers);
        for peer in peers {
            let peer = &mut self.peers[*peer];
            peer.is_destroyed = true;
            peer.copies = BTreeSet::new();
            peer.surplus = BTreeSet::new();
        }
    }

    /// Stops some peers or all of them, for less than the grace period, or all of them for longer.
    fn short_outage(&mut self) -> Result<()> {
        let running = self.running();
        let count = if self.dice.chance(30) { running.len() } else { 1 + self.dice.index(running.len()) };
        let mut stopped = self.pick(count, &running);
        let limit = if count == running.len() { 5 * GRACE } else { GRACE / 2 };
        self.stop(&stopped);
        let length = self.dice.below(limit);
        self.pass(length)?;
        for _ in 0..3 {
            self.start(&stopped.split_off(stopped.len() / 2));
            self.pass(TICK)?;
        }
        self.start(&stopped);
        // Every peer hears every other again before the next outage.
        self.pass(10 * TICK)
    }

    fn short_outages(&mut self) -> Result<()> {
        (0..8).try_for_each(|_| self.short_outage())?;
        ensure!(self.summary.repairs == 0, "short outages have caused {} repairs", self.summary.repairs);
        Ok(())
    }

    /// Kills peers at one moment, and checks the grace period, the order and the budget.
    fn deaths_at_once(&mut self) -> Result<()> {
        let running = self.running();
        let dead = self.pick((running.len() / 3).max(2), &running);
        self.destroy(&dead);
        self.pass(GRACE - TICK)?;
        ensure!(self.summary.repairs == 0, "pins were moved within the grace period");
        let copies = self.peers[0].config.max_copies as usize;
        let bytes = self.peers[0].config.max_bytes;
        for _ in 0..GRACE {
            self.step(TICK)?;
            let lacking =
                self.peers.iter().filter(|peer| peer.is_running).flat_map(|peer| peer.lacking.keys());
            let sizes = Vec::from_iter(lacking.map(|pin| self.pins[*pin].size));
            let is_within = sizes.len() <= copies && (sizes.iter().sum::<u64>() <= bytes || sizes.len() <= 2);
            ensure!(is_within, "at {} s, the copies in flight exceed the budget: {sizes:?}", self.now);
        }
        ensure!(self.widened.is_sorted(), "pins with more living copies came first: {:?}", self.widened);
        Ok(())
    }

    /// Lets faults of all kinds follow each other, often before the last one is healed.
    fn storm(&mut self) -> Result<()> {
        // Enough peers must stay, with room, for the highest factor and for a majority.
        let mut expendable = (self.running().len() - 3).min(self.running().len() * 2 / 5);
        for _ in 0..2 + self.dice.below(6) {
            let sound = self.running().into_iter().filter(|peer| !self.peers[*peer].is_draining);
            let sound =
                Vec::from_iter(sound.filter(|peer| self.peers[*peer].used < self.peers[*peer].capacity));
            let one = self.pick(1, &sound);
            let kind = self.dice.below(if expendable > 0 { 7 } else { 4 });
            match kind {
                0 | 1 => self.short_outage()?,
                2 => self.long_outage(&one, false)?,
                3 => {
                    let small = 1 + self.dice.index((sound.len() - 1) / 3 + 1).saturating_sub(1);
                    let small = self.pick(small, &sound);
                    self.long_outage(&small, true)?;
                }
                4 => self.destroy(&one),
                5 => {
                    self.note(|| format!("peer {one:?} drains"));
                    self.peers[one[0]].is_draining = true;
                    self.must_replace(&one);
                }
                _ => {
                    self.note(|| format!("peer {one:?} fills up"));
                    self.peers[one[0]].capacity = self.peers[one[0]].used;
                }
            }
            expendable -= usize::from(kind >= 4);
            let pause = self.dice.below(GRACE + GRACE / 2);
            self.pass(pause)?;
        }
        Ok(())
    }

    /// Stops `peers`, or cuts them off, for longer than the grace period.
    fn long_outage(&mut self, peers: &[usize], is_partition: bool) -> Result<()> {
        if is_partition {
            self.note(|| format!("peers {peers:?} are cut off"));
            self.partition = Some(self.now);
            self.summary.faults += 1;
            peers.iter().for_each(|peer| self.peers[*peer].on_small_side = true);
        } else {
            self.stop(peers);
        }
        self.pass(GRACE)?;
        self.must_replace(peers);
        let more = PING_LIFETIME + self.dice.below(GRACE);
        self.pass(more)?;
        self.partition = None;
        peers.iter().for_each(|peer| self.peers[*peer].on_small_side = false);
        self.start(peers);
        self.pass(10 * TICK)
    }

    /// Starts the spare peers, and evens out the fills. The peer that plans may stop meanwhile.
    fn rebalance(&mut self, first_spare: usize) -> Result<()> {
        self.start(&Vec::from_iter(first_spare..self.peers.len()));
        self.pass(10 * TICK)?;
        let (used, capacity) =
            self.peers.iter().fold((0, 0), |(used, all), peer| (used + peer.used, all + peer.capacity));
        let mean = used as f64 / capacity as f64;
        self.summary.ideal = self
            .peers
            .iter()
            .map(|peer| peer.used.saturating_sub((mean * peer.capacity as f64) as u64))
            .sum();
        let before = self.peers[0].pinset.clone();
        let has_regions = self.peers[0].region.is_some();
        let used_before = Vec::from_iter(self.peers.iter().map(|peer| peer.used));
        self.is_rebalancing = true;
        self.summary.rebalances = 1;
        if self.dice.chance(50) {
            self.pass(10 * TICK)?;
            self.short_outage()?;
        }
        self.settle()?;
        for (number, (before, after)) in before.iter().zip(&self.peers[0].pinset).enumerate() {
            let stays = |named| after.holders.iter().any(|holder| self.ids[*holder] == named);
            ensure!(
                self.pins[number].pin.named.iter().copied().all(stays),
                "pin {number} has left the peer that a user named"
            );
            ensure!(
                self.regions(&after.holders) >= self.regions(&before.holders),
                "pin {number} is in fewer regions"
            );
        }
        // The spread over regions can keep one region fuller than another. Then the ideal is the shortest way to that end.
        if has_regions {
            self.summary.ideal =
                self.peers.iter().zip(used_before).map(|(peer, used)| used.saturating_sub(peer.used)).sum();
        }
        let same_region = |region| self.peers.iter().filter(move |peer| peer.region == region);
        for region in BTreeSet::from_iter(self.peers.iter().map(|peer| peer.region)) {
            let fills =
                Vec::from_iter(same_region(region).map(|peer| peer.used as f64 / peer.capacity as f64));
            let (least, most) =
                fills.iter().fold((f64::MAX, 0.0), |(least, most), fill| (fill.min(least), fill.max(most)));
            ensure!(most - least <= 0.05 * most, "the fills are {fills:.3?}");
            self.summary.worst_spread = self.summary.worst_spread.max(1.0 - least / most);
        }
        Ok(())
    }

    /// Returns a pin that has a living source and is not whole, or whose allocations the peers disagree on.
    fn unfinished(&self) -> Option<usize> {
        let running = Vec::from_iter(self.peers.iter().filter(|peer| peer.is_running));
        (0..self.pins.len()).find(|pin| {
            let version = &running[0].pinset[*pin];
            let (min, max) = self.pins[*pin].factors;
            let wanted = if self.pins[*pin].has_shrunk { version.holders.len().clamp(min, max) } else { max };
            let copies = running.iter().filter(|peer| peer.copies.contains(pin)).count();
            let is_held =
                |holder: &usize| self.peers[*holder].copies.contains(pin) && !self.peers[*holder].is_draining;
            let is_whole =
                copies == wanted && version.holders.len() == wanted && version.holders.iter().all(is_held);
            (copies > 0 && !is_whole)
                || (is_whole && self.lacks_region(*pin, &version.holders))
                || running.iter().any(|peer| peer.pinset[*pin] != *version)
        })
    }

    /// Returns whether the cluster has placed a pin, and could have it in one more region.
    fn lacks_region(&self, pin: usize, holders: &[usize]) -> bool {
        let Content { pin, size, factors: (_, max), .. } = &self.pins[pin];
        let adds_region = |taker: usize| {
            let peer = &self.peers[taker];
            peer.takes_pins()
                && peer.used + size < peer.capacity
                && self.regions(&[holders, &[taker]].concat()) > self.regions(holders)
        };
        let may_improve =
            self.peers[0].region.is_some() && pin.is_placed_by_cluster() && self.regions(holders) < *max;
        may_improve && self.running().into_iter().any(adds_region)
    }

    /// Waits for the grace period and the work, and checks that every pin is whole and that nothing moves any more.
    fn settle(&mut self) -> Result<()> {
        // At worst the copies come one after the other, in rounds of a few steps each.
        let rounds =
            self.summary.ideal / self.peers[0].config.max_bytes.min(1000 * self.peers[0].config.max_copies);
        let work = self.summary.ideal / BANDWIDTH + 4 * TICK * rounds;
        // What healing has put into too few regions moves once more, after a grace period of its own.
        let turns = if self.peers[0].region.is_some() { 2 } else { 1 };
        let deadline = self.now + turns * (GRACE + work) + SLACK;
        while self.is_rebalancing || self.unfinished().is_some() {
            if self.now > deadline {
                let pin =
                    self.unfinished().map(|pin| (pin, &self.peers[self.running()[0]].pinset[pin].holders));
                bail!(
                    "at {} s, the work is not done; a pin that is not whole, and its holders: {pin:?}",
                    self.now
                );
            }
            self.pass(5 * TICK)?;
        }
        let repairs = self.summary.repairs;
        self.pass(5 * TICK)?;
        let reads = self.reads;
        (0..40).try_for_each(|_| self.step(GRACE / 2))?;
        ensure!(self.summary.repairs == repairs, "pins move although all are whole");
        let is_lost = |pin| self.peers.iter().all(|peer| !peer.copies.contains(&pin));
        ensure!(
            self.reads == reads
                || !self.misplacement(self.running()[0]).is_empty()
                || (0..self.pins.len()).any(is_lost),
            "the planner works although all pins are whole"
        );
        Ok(())
    }
}
