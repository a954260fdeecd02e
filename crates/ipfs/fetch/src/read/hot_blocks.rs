//! Keeps the small blocks of the own store that were read last. A read of the store goes to another thread and back, which
//! costs more than the rest of a response, and each folder of a path needs one.

use super::{buffers::BlockLru, source_stats::SourceStats};
use bytes::Bytes;
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

const MAX_BYTES: usize = 16 << 20;

/// A larger folder is sharded.
const MAX_BLOCK: usize = 256 << 10;

/// After this time a block is read from the disk again, so that damage to a popular one is noticed too.
const TTL: Duration = Duration::from_secs(1);

/// Returns a number that changes whenever the store has lost or removed a block; `None` while it is down. Must not block.
pub type StoreEpoch = Box<dyn Fn() -> Option<u64> + Send + Sync>;

pub(super) struct HotBlocks {
    epoch: StoreEpoch,
    stats: Arc<SourceStats>,
    /// By multihash, each with the epoch and the time of its read.
    blocks: Mutex<BlockLru<Vec<u8>, (u64, Instant)>>,
}

impl HotBlocks {
    pub(super) fn new(epoch: StoreEpoch, stats: Arc<SourceStats>) -> Self {
        Self { epoch, stats, blocks: Mutex::new(BlockLru::new(MAX_BYTES)) }
    }

    pub(super) fn epoch(&self) -> Option<u64> {
        (self.epoch)()
    }

    pub(super) fn get(&self, cid: &LongCid) -> Option<Bytes> {
        let key = cid.hash().to_bytes();
        let (block, (epoch, read)) = self.blocks.lock().get(&key)?.clone();
        (self.epoch() == Some(epoch) && read.elapsed() < TTL).then(|| {
            self.stats.on_cache_hit();
            block
        })
    }

    /// `epoch` is from before the read, so that a removal during the read outdates the block.
    pub(super) fn insert(&self, cid: &LongCid, block: &Bytes, epoch: u64) {
        if block.len() <= MAX_BLOCK {
            let key = cid.hash().to_bytes();
            let now = Instant::now();
            self.blocks.lock().insert(key, block.clone(), (epoch, now));
        }
    }
}
