//! Runs the announcer and the lookups against a simulated DHT, in virtual time.
#![allow(clippy::unwrap_used)]

#[cfg(test)]
mod tests;

use super::{AnnouncedKeys, Announcer};
use crate::{
    Holdings,
    dht::{
        COPIES, Dht, Key, Servers,
        message::{Reply, Request},
    },
    holdings::Offered,
};
use cid::{Cid, multihash::Multihash};
use cluster_core::{
    PeerId, UnixMillis,
    ports::{BoxFuture, Datastore, ipfs_connector::IpfsError},
};
use cluster_ipns::{Denylist, FoundPeer};
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    net::Ipv4Addr,
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

const HOUR: Duration = Duration::from_secs(3600);

/// For this many keys, it is noted which servers get them.
const WATCHED: u32 = 200;

fn cid(number: u32) -> Cid {
    Cid::new_v1(0x55, Multihash::wrap(0x12, &[number.to_be_bytes(); 8].concat()).unwrap())
}

fn number(digest: &[u8]) -> u32 {
    u32::from_be_bytes(*digest.last_chunk().unwrap())
}

/// A node with the blocks below this number.
struct Numbered(AtomicU32);

impl Holdings for Numbered {
    fn read(&self, _: &Cid) -> Result<Option<Vec<u8>>, IpfsError> {
        unreachable!("announcing reads no block")
    }

    fn has(&self, cid: &Cid) -> Result<bool, IpfsError> {
        Ok(number(cid.hash().digest()) < self.0.load(Relaxed))
    }

    fn blocks_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>, IpfsError> {
        let first = last.map_or(0, |last| number(last.hash().digest()) + 1);
        Ok((first..self.0.load(Relaxed)).take(4096).map(cid).collect())
    }

    fn roots_after(&self, _: Option<&Cid>) -> Result<Vec<Cid>, IpfsError> {
        Ok(Vec::new())
    }
}

/// Servers with full buckets. Four in ten are dead, but still named by the others.
struct World {
    servers: Vec<(Key, FoundPeer)>,
    began: Instant,
    requests: AtomicU64,
    /// For each key, the second in which a server last got it, counted from 1.
    last: Vec<AtomicU32>,
    longest_gap: AtomicU32,
    receivers: Mutex<HashMap<u32, HashSet<PeerId>>>,
    node: Arc<Numbered>,
}

fn is_dead(server: &FoundPeer) -> bool {
    number(server.id.as_ref().digest()) % 10 >= 6
}

impl World {
    /// Makes `servers` servers whose places pass the filter, and a node with `keys` blocks and room for one more.
    fn new(servers: usize, keys: u32, is_settled: fn(Key) -> bool) -> Arc<Self> {
        let server = |n: u32| {
            let id = PeerId::from_multihash(Multihash::wrap(0, &n.to_be_bytes()).unwrap()).unwrap();
            (
                Key::of_peer(&id),
                FoundPeer { id, addresses: vec![Ipv4Addr::from_bits(0x0b00_0001 + (n << 16)).into()] },
            )
        };
        let mut servers: Vec<_> =
            (0..).map(server).filter(|(key, _)| is_settled(*key)).take(servers).collect();
        servers.sort_by_key(|(key, _)| *key);
        let (requests, longest_gap, receivers) = Default::default();
        let last = (0..=keys).map(|_| 0.into()).collect();
        let node = Arc::new(Numbered(keys.into()));
        Arc::new(Self { servers, began: Instant::now(), requests, last, longest_gap, receivers, node })
    }

    fn second(&self) -> u32 {
        self.began.elapsed().as_secs() as u32 + 1
    }

    fn zone(&self, key: Key, bits: u32) -> &[(Key, FoundPeer)] {
        let rest = u128::MAX.checked_shr(bits).unwrap_or(0);
        let start = self.servers.partition_point(|(other, _)| other.0 < key.0 & !rest);
        &self.servers[start..self.servers.partition_point(|(other, _)| other.0 <= key.0 | rest)]
    }

    /// Returns what the server at `place` knows near `target`: some of the target's bucket, or all servers nearby.
    fn named_by(&self, place: Key, target: Key) -> Vec<FoundPeer> {
        let shared = place.shared_bits(target);
        let bucket = self.zone(target, shared + 1);
        if bucket.len() > COPIES {
            let some =
                bucket.iter().cycle().skip(place.0 as usize % bucket.len()).step_by(bucket.len() / COPIES);
            return some.take(COPIES).map(|(_, server)| server.clone()).collect();
        }
        let zone = (0..=shared).rev().map(|bits| self.zone(target, bits)).find(|zone| zone.len() > COPIES);
        let mut near: Vec<_> =
            zone.unwrap_or(&self.servers).iter().filter(|(key, _)| *key != place).collect();
        near.sort_by_key(|(key, _)| key.distance(target));
        near.into_iter().take(COPIES).map(|(_, server)| server.clone()).collect()
    }

    /// Runs a peer for some time.
    async fn run(self: &Arc<Self>, keys: &Arc<AnnouncedKeys>, denylist: Denylist, time: Duration) {
        let own = PeerId::from_multihash(*cid(0).hash()).unwrap();
        let dht = Arc::new(Dht::new(own, self.clone()));
        dht.set_seeds(self.servers.iter().take(3).map(|(_, server)| server.clone()).collect());
        let offered = Offered { holdings: self.node.clone(), denylist };
        let began = self.began;
        let clock = Box::new(move || UnixMillis(1_800_000_000_000).plus(began.elapsed()));
        let announcer =
            Announcer { dht, dials: 200, keys: keys.clone(), offered, own: Key::of_peer(&own), clock };
        timeout(time, announcer.run()).await.unwrap_err();
    }

    /// Checks, since the last call, that the watched keys have reached those of their closest servers that live.
    fn assert_watched_keys_arrived(&self) {
        let receivers = std::mem::take(&mut *self.receivers.lock());
        for number in 0..WATCHED {
            let key = Key::of(&cid(number).hash().to_bytes());
            let mut all: Vec<_> = self.servers.iter().collect();
            all.sort_by_key(|(server, _)| server.0 ^ key.0);
            let living = all.iter().take(COPIES).filter(|(_, server)| !is_dead(server));
            let missed = living.filter(|(_, server)| !receivers[&number].contains(&server.id)).count();
            assert_eq!(missed, 0, "key {number}");
        }
    }
}

impl Servers for World {
    fn ask<'a>(&'a self, server: FoundPeer, request: &'a Request) -> BoxFuture<'a, Option<Reply>> {
        self.requests.fetch_add(1, Relaxed);
        Box::pin(async move {
            sleep(Duration::from_secs(if is_dead(&server) { 8 } else { 1 })).await;
            let closer = self.named_by(Key::of_peer(&server.id), Key::of(request.key()));
            (!is_dead(&server)).then(|| Reply { closer, ..Reply::default() })
        })
    }

    fn provide<'a>(&'a self, server: &'a FoundPeer, multihashes: Vec<&'a [u8]>) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            assert!(!is_dead(server));
            // A server takes a thousand records a second.
            sleep(Duration::from_millis(1000 + multihashes.len() as u64)).await;
            let now = self.second();
            for number in multihashes.into_iter().map(number) {
                self.longest_gap.fetch_max(now - self.last[number as usize].swap(now, Relaxed), Relaxed);
                if number < WATCHED {
                    self.receivers.lock().entry(number).or_default().insert(server.id);
                }
            }
            true
        })
    }

    fn has_address(&self) -> bool {
        true
    }
}

/// Runs for two days, with a stop of 20 minutes in the middle of a cycle. Tokio's time must be paused.
///
/// # Panics
/// If one of the `count` keys misses its closest servers, or is not renewed within 22 hours.
pub async fn renew_across_a_restart(servers: usize, count: u32, open_store: impl Fn() -> Arc<dyn Datastore>) {
    let world = World::new(servers, count, |_| true);
    for hours in [27, 22] {
        let keys = Arc::new(AnnouncedKeys::open(open_store()).unwrap());
        world.run(&keys, Denylist::default(), hours * HOUR).await;
        let backlog = keys.backlog(UnixMillis(0));
        assert_eq!((backlog.keys, backlog.new_blocks), (count.into(), 0));
        world.assert_watched_keys_arrived();
        keys.close().unwrap();
        sleep(HOUR / 3).await;
    }
    let oldest = world.last[..count as usize].iter().map(|last| last.load(Relaxed)).min().unwrap();
    let gap = Duration::from_secs(world.longest_gap.load(Relaxed).max(world.second() - oldest).into());
    println!(
        "{count} keys, {servers} servers: {} requests in 49 h; longest gap {gap:?}",
        world.requests.load(Relaxed)
    );
    assert!(gap < 22 * HOUR);
}
