//! The memory of all readers together. A reader that is too slow loses its blocks, and reads them again.

use bytes::Bytes;
use hashlink::LinkedHashMap;
use parking_lot::Mutex;
use std::{hash::Hash, sync::Arc};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The budget for blocks that wait for their readers.
pub(super) const WAITING_BYTES: usize = 64 << 20;

/// The budget for whole blocks that wait in connections, from where they cannot be evicted.
const SENDING_BYTES: usize = 32 << 20;

/// What an entry takes besides its block.
const OVERHEAD: usize = 256;

/// Blocks up to a total size. The least recently used are evicted.
pub(super) struct BlockLru<K, V> {
    blocks: LinkedHashMap<K, (Bytes, V)>,
    pub(super) bytes: usize,
    budget: usize,
}

impl<K: Hash + Eq, V> BlockLru<K, V> {
    pub(super) fn new(budget: usize) -> Self {
        Self { blocks: LinkedHashMap::new(), bytes: 0, budget }
    }

    pub(super) fn get(&mut self, key: &K) -> Option<&(Bytes, V)> {
        self.blocks.to_back(key).map(|entry| &*entry)
    }

    pub(super) fn insert(&mut self, key: K, block: Bytes, value: V) {
        self.remove(&key);
        self.bytes += block.len() + OVERHEAD;
        self.blocks.insert(key, (block, value));
        while self.bytes > self.budget
            && let Some((_, (oldest, _))) = self.blocks.pop_front()
        {
            self.bytes -= oldest.len() + OVERHEAD;
        }
    }

    pub(super) fn clear(&mut self) {
        *self = Self::new(self.budget);
    }

    fn remove(&mut self, key: &K) {
        self.bytes -= self.blocks.remove(key).map_or(0, |(block, _)| block.len() + OVERHEAD);
    }
}

pub(super) struct Buffers {
    /// The last key, and the blocks.
    waiting: Mutex<(u64, BlockLru<u64, ()>)>,
    sending: Arc<Semaphore>,
}

impl Default for Buffers {
    fn default() -> Self {
        Self {
            waiting: Mutex::new((0, BlockLru::new(WAITING_BYTES))),
            sending: Arc::new(Semaphore::new(SENDING_BYTES)),
        }
    }
}

impl Buffers {
    pub(super) fn insert(self: &Arc<Self>, block: Bytes) -> Buffered {
        let (key, blocks) = &mut *self.waiting.lock();
        *key += 1;
        blocks.insert(*key, block, ());
        Buffered { buffers: self.clone(), key: *key }
    }

    /// Counts `block` against the budget for connections until the result is dropped; `None` if it does not fit.
    pub(super) fn charge(&self, block: &Bytes) -> Option<Bytes> {
        let _permit = self.sending.clone().try_acquire_many_owned(block.len() as u32).ok()?;
        Some(Bytes::from_owner(Charged { block: block.clone(), _permit }))
    }
}

/// A block in the buffers. Dropping this frees it.
pub(super) struct Buffered {
    buffers: Arc<Buffers>,
    key: u64,
}

impl Buffered {
    /// Returns `None` if the block was evicted.
    pub(super) fn get(&self) -> Option<Bytes> {
        self.buffers.waiting.lock().1.get(&self.key).map(|(block, ())| block.clone())
    }
}

impl Drop for Buffered {
    fn drop(&mut self) {
        self.buffers.waiting.lock().1.remove(&self.key);
    }
}

struct Charged {
    block: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.block
    }
}
