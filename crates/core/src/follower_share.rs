//! Which pins a follower keeps if it has no room for all: rendezvous hashing (reference/followers.md#shares).
//!
//! Each follower ranks the pins in an order of its own, and keeps the first that fit. So shares differ without any
//! agreement, a new follower moves nothing, and a new pin displaces about its own size.

use crate::{PeerId, PinKey, access};

/// The hash of a peer or of a pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seed(pub u64);

impl Seed {
    /// Hashes a peer's ID.
    pub fn of_peer(peer: &PeerId) -> Self {
        Self::of(&peer.to_bytes())
    }

    /// Hashes a pin's key.
    pub fn of_pin(key: &PinKey) -> Self {
        Self::of(key.as_bytes())
    }

    fn of(bytes: &[u8]) -> Self {
        Self(access::hash(bytes).first_chunk().copied().map_or(0, u64::from_be_bytes))
    }

    /// Returns the rank of `pin` for this peer. The lowest are kept. A change of this function would move all shares.
    pub fn rank(self, pin: Self) -> u64 {
        // SplitMix64's finaliser: a follower also computes the ranks of all other followers.
        let mix = |value: u64, shift: u32, factor: u64| (value ^ (value >> shift)).wrapping_mul(factor);
        mix(mix(mix(self.0 ^ pin.0, 30, 0xbf58_476d_1ce4_e5b9), 27, 0x94d0_49bb_1331_11eb), 31, 1)
    }
}

/// A pin in a follower's order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ranked {
    /// See [`Seed::rank`].
    pub rank: u64,
    /// The pin.
    pub key: PinKey,
    /// Its bytes; 0 if they are not known.
    pub size: u64,
    /// How many of them are stored already, for other pins or as garbage. Only a candidate has this estimate.
    pub shared: u64,
}

/// The space of a follower, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct Space {
    /// What its pins may take.
    pub limit: u64,
    /// The sum of their sizes.
    pub used: u64,
    /// What they and their garbage take, or will when they are complete. A shared block counts once.
    pub stored: u64,
    /// What is assumed for a pin of unknown size.
    pub estimate: u64,
}

/// How a share is to change.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ShareChange {
    /// The pins to add, best first.
    pub take: Vec<Ranked>,
    /// The pins that make room.
    pub evict: Vec<Ranked>,
}

impl Space {
    /// Returns the bytes to plan with.
    pub fn cost(&self, pin: &Ranked) -> u64 {
        if pin.size == 0 { self.estimate } else { pin.size }
    }

    /// Returns the bytes that fetching `pin` adds.
    pub fn growth(&self, pin: &Ranked) -> u64 {
        self.cost(pin).saturating_sub(pin.shared)
    }

    /// Decides between `candidates` and the pins that are `held`. Both are sorted.
    pub fn choose(mut self, candidates: Vec<Ranked>, mut held: Vec<Ranked>) -> ShareChange {
        // The rest is for garbage, and for pins that turn out larger than they said.
        let target = self.limit - self.limit / 20;
        let mut change = ShareChange::default();
        if self.used.min(self.stored) > self.limit {
            self.evict_down_to(target, &mut held, &mut change);
        }
        // What the first so many held pins take.
        let mut sums = vec![0_u64];
        for pin in &held {
            sums.push(sums[sums.len() - 1].saturating_add(self.cost(pin)));
        }
        for candidate in candidates {
            // A new version may use the rest, since what it replaces is soon garbage.
            let most = if candidate.shared > candidate.size / 2 { self.limit } else { target };
            let stored = self.stored.saturating_add(self.growth(&candidate));
            if stored > most {
                // Nobody knows what an eviction frees, so the pins that stay are taken to share nothing.
                let worse = sums[held.len()] - sums[held.partition_point(|pin| *pin < candidate)];
                match target.checked_sub(self.cost(&candidate)) {
                    Some(rest) if self.used.saturating_sub(worse) <= rest => {
                        self.evict_down_to(rest, &mut held, &mut change);
                    }
                    _ => continue,
                }
            }
            self.used = self.used.saturating_add(self.cost(&candidate));
            self.stored = stored;
            change.take.push(candidate);
        }
        // A large pin that had to go may have left room for the small ones that went before it.
        change.evict.reverse();
        change.evict.retain(|pin| {
            let with_it = self.used.saturating_add(self.cost(pin));
            if with_it <= target {
                self.used = with_it;
            }
            with_it > target
        });
        change
    }

    fn evict_down_to(&mut self, goal: u64, held: &mut Vec<Ranked>, change: &mut ShareChange) {
        while self.used > goal
            && let Some(worst) = held.pop()
        {
            self.used = self.used.saturating_sub(self.cost(&worst));
            change.evict.push(worst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cid;
    use std::collections::BTreeSet;

    fn pins(follower: u64, sizes: impl IntoIterator<Item = u64>) -> BTreeSet<Ranked> {
        let pin = |(number, size)| {
            let key = PinKey::from_cid(&format!("f01550002{number:04x}").parse::<Cid>().unwrap());
            Ranked { rank: Seed::of(&follower.to_be_bytes()).rank(Seed::of_pin(&key)), key, size, shared: 0 }
        };
        sizes.into_iter().enumerate().map(pin).collect()
    }

    /// Returns how many pins have moved.
    fn settle(all: &BTreeSet<Ranked>, held: &mut BTreeSet<Ranked>, limit: u64) -> usize {
        let used = held.iter().map(|pin| pin.size).sum();
        let space = Space { limit, used, stored: used, estimate: 0 };
        let ShareChange { take, evict } =
            space.choose(all.difference(held).cloned().collect(), held.iter().cloned().collect());
        let moved = take.len() + evict.len();
        held.retain(|pin| !evict.contains(pin));
        held.extend(take);
        assert!(held.iter().map(|pin| pin.size).sum::<u64>() <= limit);
        if moved == 0 { 0 } else { moved + settle(all, held, limit) }
    }

    #[test]
    fn twenty_quarters_cover_a_pinset_and_a_new_pin_displaces_one() {
        let mut covered = BTreeSet::new();
        for follower in 0..20 {
            let mut held = BTreeSet::new();
            assert_eq!(settle(&pins(follower, [10; 2000]), &mut held, 5000), 475);
            assert!(settle(&pins(follower, [10; 2001]), &mut held, 5000) <= 2);
            covered.extend(held.into_iter().map(|pin| pin.key));
        }
        assert!(covered.len() >= 1980, "{}", covered.len());
    }

    #[test]
    fn a_pin_that_shares_its_blocks_displaces_nothing() {
        let mut held = Vec::from_iter(pins(0, [30; 4]));
        let best = held.remove(0);
        let space = Space { limit: 100, used: 90, stored: 90, estimate: 0 };
        let evicted =
            |shared| space.choose(vec![Ranked { shared, ..best.clone() }], held.clone()).evict.len();
        assert_eq!([evicted(0), evicted(19), evicted(20)], [1, 1, 0]);
        assert_eq!(Space { used: 120, ..space }.choose(Vec::new(), held), ShareChange::default());
    }

    #[test]
    fn two_versions_with_one_rank_do_not_displace_each_other() {
        let mut all = BTreeSet::from_iter(pins(0, [60; 2]).into_iter().map(|pin| Ranked { rank: 1, ..pin }));
        let mut held = BTreeSet::new();
        assert_eq!(settle(&all, &mut held, 100), 1);
        all.pop_last();
        assert_eq!(held, all);
    }

    #[test]
    fn a_share_of_any_sizes_comes_to_rest_and_follows_its_limit() {
        for follower in 0..50 {
            let all = pins(follower, (0..300).map(|number| 1 << (number % 64)));
            let mut held = BTreeSet::new();
            for limit in [100_000, 3000, 1 << 30] {
                settle(&all, &mut held, limit);
                assert!(held.iter().map(|pin| pin.size).sum::<u64>() > limit * 9 / 10);
            }
        }
    }
}
