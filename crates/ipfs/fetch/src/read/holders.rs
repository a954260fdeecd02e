//! Remembers which peers have the blocks of a DAG.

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

/// For each peer that something is known of: `None` for a holder, or else when it lacked blocks.
#[derive(Default)]
pub(super) struct Holders(Mutex<BTreeMap<PeerId, Option<Instant>>>);

impl Holders {
    /// Returns whether `peer` has the DAG; `None` if that is not known.
    pub(super) fn get(&self, peer: &PeerId) -> Option<bool> {
        self.0.lock().get(peer)?.map_or(Some(true), |missed| (missed.elapsed() < MISS_TTL).then_some(false))
    }

    pub(super) fn set(&self, peer: PeerId, has: bool) {
        self.0.lock().insert(peer, (!has).then(Instant::now));
    }
}

pub(super) struct RecentHolders(Mutex<LruCache<Option<LongCid>, Arc<Holders>>>);

impl Default for RecentHolders {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(ROOTS)))
    }
}

impl RecentHolders {
    /// Sessions that know neither a root nor allocations begin with the peers that have served the last such session.
    pub(super) fn of(&self, root: Option<LongCid>, allocations: &[PeerId]) -> Arc<Holders> {
        if !allocations.is_empty() {
            return Arc::new(Holders(Mutex::new(allocations.iter().map(|peer| (*peer, None)).collect())));
        }
        let mut recent = self.0.lock();
        let holders = recent.remove(&root).unwrap_or_default();
        recent.insert(root, holders.clone());
        holders
    }
}
