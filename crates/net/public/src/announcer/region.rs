//! Finds the servers of a region of the key space once, and sends each of them all its records.

use super::keys::Entry;
use crate::dht::{COPIES, Dht, Key};
use cluster_core::Backoff;
use cluster_ipns::FoundPeer;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// The servers of a region are looked up again after this time.
const FRESH_FOR: Duration = Duration::from_secs(600);

/// Lookups are aimed at no longer prefixes. Two million servers would need them; one attacker can pretend to be many.
const MAX_AIM: u32 = 16;

/// Keys with so many equal bits go to one lane. Among thousands of servers, few regions are larger, and get looked up twice.
const SHARE_BITS: u32 = 7;

/// The most lookups for one region.
const MAX_LOOKUPS: usize = 24;

/// How many servers get their records at once.
const SERVERS_AT_ONCE: usize = 48;

/// How often records are sent to a region in which most servers answer lookups but take no records.
const ATTEMPTS: u32 = 3;

/// The pauses while the network cannot be reached.
const RETRIES: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(30) };

/// The keys that begin with the first `bits` of `prefix`. The closest servers of each are among `servers`.
struct Region {
    prefix: Key,
    bits: u32,
    servers: BTreeMap<Key, FoundPeer>,
    found: Instant,
}

/// Announces keys in several regions at once.
pub(super) struct Lanes<'a>(Vec<Lane<'a>>);

impl<'a> Lanes<'a> {
    pub(super) fn new(dht: &'a Dht, count: usize) -> Self {
        Self((0..count.max(1)).map(|_| Lane { dht, last: None }).collect())
    }

    /// Announces keys that are in order. Waits for as long as the network cannot be reached.
    pub(super) async fn announce(&mut self, entries: &[Entry]) {
        let shares =
            Vec::from_iter(entries.chunk_by(|one, next| one.key.shared_bits(next.key) >= SHARE_BITS));
        let shares = Mutex::new(shares.into_iter());
        let next = || shares.lock().next();
        // A small network is a single region, in which all lanes would call the same servers.
        while self.0[0].dht.known() < COPIES
            && let Some(share) = next()
        {
            self.0[0].announce(share).await;
        }
        let mut running = Vec::new();
        for lane in &mut self.0 {
            running.push(async move {
                while let Some(share) = next() {
                    lane.announce(share).await;
                }
            });
        }
        join_all(running).await;
    }
}

/// Announces keys, one region after the other.
struct Lane<'a> {
    dht: &'a Dht,
    last: Option<Region>,
}

impl Lane<'_> {
    async fn announce(&mut self, mut entries: &[Entry]) {
        let mut failures = 0;
        let mut refusals = 0;
        while let Some(first) = entries.first() {
            let known =
                self.last.take().filter(|last| last.has(first.key) && last.found.elapsed() < FRESH_FOR);
            let region = match known {
                _ if !self.dht.servers.has_address() => None,
                Some(region) => Some(region),
                None => Region::around(self.dht, first, entries.get(1)).await,
            };
            if let Some(region) = region {
                let (inside, rest) = entries.split_at(entries.partition_point(|entry| region.has(entry.key)));
                let (taken, sent) = region.send(self.dht, inside).await;
                refusals += 1;
                if 2 * taken > sent || refusals == ATTEMPTS {
                    // Servers that have gone are replaced by looking again.
                    self.last = (10 * taken >= 9 * sent).then_some(region);
                    entries = rest;
                    failures = 0;
                    refusals = 0;
                    continue;
                }
            }
            failures += 1;
            sleep(RETRIES.after(failures)).await;
        }
    }
}

impl Region {
    fn has(&self, key: Key) -> bool {
        self.prefix.shared_bits(key) >= self.bits
    }

    /// Finds the smallest region around `first` that has enough servers, unless not even the `next` key lies in it.
    /// `None` if no server answers.
    async fn around(dht: &Dht, first: &Entry, next: Option<&Entry>) -> Option<Self> {
        let prefix = first.key;
        let found = Instant::now();
        let mut region = Self { prefix, bits: u128::BITS, servers: BTreeMap::new(), found };
        let horizon = region.look_at(dht, first.multihash.clone()).await;
        if region.servers.is_empty() {
            return None;
        }
        let Some(bits) = horizon else { return Some(Self { bits: 0, ..region }) };
        if bits >= MAX_AIM || next.is_none_or(|next| prefix.shared_bits(next.key) < bits) {
            return Some(region);
        }
        // What lies beyond the horizon of a lookup, but in the part that it was aimed at, falls into one gap for each bit.
        let mut gaps = vec![(prefix.flipped(bits), bits + 1)];
        for _ in 0..MAX_LOOKUPS {
            let Some((gap, length)) = gaps.pop() else { break };
            let aimed = cluster_runtime::blocking(move || gap.aim(length)).await.ok()?;
            let target = Key::of(&aimed);
            match region.look_at(dht, aimed).await.unwrap_or(0) {
                MAX_AIM.. => gaps.push((gap, length)),
                horizon => gaps.extend((length..=horizon).map(|bit| (target.flipped(bit), bit + 1))),
            }
        }
        // If gaps are left, their keys go to servers nearby. Waiting for them would hold up all other regions.
        Some(Self { bits, ..region })
    }

    /// Adds the servers closest to `multihash`, and returns the horizon of that lookup.
    async fn look_at(&mut self, dht: &Dht, multihash: Vec<u8>) -> Option<u32> {
        let closest = dht.closest(multihash).await;
        self.servers.extend(closest.servers.into_iter().map(|server| (Key::of_peer(&server.id), server)));
        closest.horizon
    }

    /// Sends each key to its closest servers. Returns how many servers took their records, and how many got some.
    async fn send(&self, dht: &Dht, entries: &[Entry]) -> (usize, usize) {
        let mut order: Vec<(Key, usize)> = self.servers.keys().copied().zip(0..).collect();
        let mut shares = vec![Vec::new(); order.len()];
        for (number, entry) in (0u32..).zip(entries) {
            // Neighbouring keys have nearly the same order, which this sort is quick to see.
            order.sort_by_key(|(server, _)| server.distance(entry.key));
            order.iter().take(COPIES).for_each(|(_, server)| shares[*server].push(number));
        }
        let mut sending = Vec::new();
        for (server, share) in self.servers.values().zip(shares).filter(|(_, share)| !share.is_empty()) {
            sending.push(async move {
                let multihashes = share.iter().map(|number| &entries[*number as usize].multihash[..]);
                dht.servers.provide(server, multihashes.collect()).await
            });
        }
        let taken: Vec<bool> = stream::iter(sending).buffer_unordered(SERVERS_AT_ONCE).collect().await;
        (taken.iter().filter(|taken| **taken).count(), taken.len())
    }
}
