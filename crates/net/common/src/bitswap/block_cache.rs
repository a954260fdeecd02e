//! Keeps blocks that were received before this peer requested them. Only peers that run ipfs-cluster-rs send such
//! blocks.

use super::ordered_map::OrderedMap;
use cid::Cid;

/// Maximum cache size in bytes, including [`OVERHEAD`] per block. The oldest blocks are evicted first.
pub(super) const MAX_CACHE: usize = 4 * 1024 * 1024;

/// Estimated bookkeeping overhead per cached block, in bytes. It counts towards the cache's size limit.
const OVERHEAD: usize = 256;

/// A FIFO cache of blocks, bounded by total size.
#[derive(Debug, Default)]
pub(super) struct BlockCache {
    blocks: OrderedMap<Cid, Vec<u8>>,
    bytes: usize,
}

impl BlockCache {
    /// Adds a block. If the cache becomes too large, drops the oldest blocks.
    pub(super) fn insert(&mut self, cid: Cid, data: Vec<u8>) {
        self.bytes += data.len() + OVERHEAD;
        if let Some(old) = self.blocks.insert(cid, data) {
            self.bytes -= old.len() + OVERHEAD;
        }
        while self.bytes > MAX_CACHE
            && let Some((_, data)) = self.blocks.pop_oldest()
        {
            self.bytes -= data.len() + OVERHEAD;
        }
    }

    /// Removes a block and returns it.
    pub(super) fn take(&mut self, cid: &Cid) -> Option<Vec<u8>> {
        let data = self.blocks.remove(cid)?;
        self.bytes -= data.len() + OVERHEAD;
        Some(data)
    }

    /// Returns the cache size in bytes, including [`OVERHEAD`] per block.
    #[cfg(test)]
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}
