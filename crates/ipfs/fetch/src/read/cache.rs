//! Keeps verified blocks of other peers in memory, and lets the readers of a block share one fetch.

use super::{buffers::BlockLru, outcome::Found, source_stats::SourceStats};
use bytes::Bytes;
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::watch;

/// Blocks are known by their multihash alone.
type Key = Vec<u8>;

pub(super) struct Cache {
    /// Each with the source that has sent it.
    blocks: Mutex<BlockLru<Key, Arc<SourceStats>>>,
    /// Fetches that may go outside are apart: they can take minutes, and their blocks are not for every reader.
    fetching: Mutex<HashMap<(Key, bool), OtherFetch>>,
}

impl Cache {
    pub(super) fn new(bytes: usize) -> Self {
        Self { blocks: Mutex::new(BlockLru::new(bytes)), fetching: Mutex::default() }
    }

    pub(super) fn get(&self, cid: &LongCid) -> Option<Bytes> {
        let (block, source) = self.blocks.lock().get(&cid.hash().to_bytes())?.clone();
        source.on_cache_hit();
        Some(block)
    }

    pub(super) fn insert(&self, cid: &LongCid, block: Bytes, source: Arc<SourceStats>) {
        self.blocks.lock().insert(cid.hash().to_bytes(), block, source);
    }

    pub(super) fn clear(&self) {
        self.blocks.lock().clear();
    }

    pub(super) fn bytes(&self) -> usize {
        self.blocks.lock().bytes
    }

    /// Makes the caller the one who fetches `cid`, unless another does.
    pub(super) fn begin_fetch(
        &self,
        cid: &LongCid,
        goes_outside: bool,
    ) -> Result<SharedFetch<'_>, OtherFetch> {
        let key = (cid.hash().to_bytes(), goes_outside);
        let mut fetching = self.fetching.lock();
        if let Some(other) = fetching.get(&key) {
            return Err(other.clone());
        }
        let (result, receiver) = watch::channel(None);
        fetching.insert(key.clone(), OtherFetch(receiver));
        Ok(SharedFetch { cache: self, key, result })
    }
}

/// The fetch of another reader.
#[derive(Clone)]
pub(super) struct OtherFetch(watch::Receiver<Option<Found>>);

impl OtherFetch {
    /// Returns `None` if it gets no block, or is cancelled.
    pub(super) async fn result(mut self) -> Option<Found> {
        self.0.wait_for(Option::is_some).await.ok()?.clone()
    }
}

/// A fetch that other readers may wait for.
pub(super) struct SharedFetch<'a> {
    cache: &'a Cache,
    key: (Key, bool),
    result: watch::Sender<Option<Found>>,
}

impl SharedFetch<'_> {
    pub(super) fn finish(self, found: Found) {
        self.result.send_replace(Some(found));
    }
}

impl Drop for SharedFetch<'_> {
    fn drop(&mut self) {
        self.cache.fetching.lock().remove(&self.key);
    }
}
