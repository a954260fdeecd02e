//! Remembers which peers have the blocks of a DAG.

use crate::PeerDirectory;
use cluster_core::PeerId;
use cluster_unixfs::LongCid;
use hashlink::LruCache;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// The holders of so many DAGs outlast their sessions, since each file of a website has a session of its own.
const ROOTS: usize = 512;

/// After this time, a peer that lacked blocks may have fetched them.
const MISS_TTL: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Holders {
    /// For each peer that something is known of: `None` for a holder, or else when it lacked blocks.
    peers: Mutex<BTreeMap<PeerId, Option<Instant>>>,
    /// Whether each peer has only some shards of the DAG. What it had last is then a good guess, and no more.
    pub(super) is_sharded: bool,
}

impl Holders {
    fn new(holders: &[PeerId], is_sharded: bool) -> Arc<Self> {
        Arc::new(Self { peers: Mutex::new(holders.iter().map(|peer| (*peer, None)).collect()), is_sharded })
    }

    /// Returns whether `peer` has the DAG; `None` if that is not known.
    pub(super) fn get(&self, peer: &PeerId) -> Option<bool> {
        let is_recent = |missed: Instant| !self.is_sharded && missed.elapsed() < MISS_TTL;
        self.peers.lock().get(peer)?.map_or(Some(true), |missed| is_recent(missed).then_some(false))
    }

    pub(super) fn set(&self, peer: PeerId, has: bool) {
        self.peers.lock().insert(peer, (!has).then(Instant::now));
    }
}

pub(super) struct RecentHolders(Mutex<LruCache<Option<LongCid>, Arc<Holders>>>);

impl Default for RecentHolders {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(ROOTS)))
    }
}

impl RecentHolders {
    /// Finds the holders of `root` in the pinset. If the reader `waits`, that includes a connection to one of them.
    pub(super) async fn look_up(
        &self,
        peers: &dyn PeerDirectory,
        root: LongCid,
        waits: bool,
    ) -> Arc<Holders> {
        let allocations = peers.allocations(root).await;
        let of_shard = if allocations.is_empty() { peers.top_shard_holders(root).await } else { None };
        if waits {
            peers.connect_to_any(of_shard.as_ref().unwrap_or(&allocations)).await;
        }
        of_shard.map_or_else(|| self.of(Some(root), &allocations), |holders| Holders::new(&holders, true))
    }

    /// Sessions that know neither a root nor allocations begin with the peers that have served the last such session.
    pub(super) fn of(&self, root: Option<LongCid>, allocations: &[PeerId]) -> Arc<Holders> {
        if !allocations.is_empty() {
            return Holders::new(allocations, false);
        }
        let mut recent = self.0.lock();
        let holders = recent.remove(&root).unwrap_or_default();
        recent.insert(root, holders.clone());
        holders
    }
}
