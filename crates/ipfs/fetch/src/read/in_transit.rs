//! Remembers the blocks that running uploads have sent to their holders.
//!
//! `add` reports each file at once, and clients such as IPFS Companion read it right away. Its blocks may then still be in a
//! queue or in a holder's batch, so a read that misses one of them waits for it.

use cluster_unixfs::LongCid;
use hashlink::LinkedHashMap;
use parking_lot::Mutex;
use std::{
    hash::{BuildHasher, RandomState},
    sync::{Arc, Weak},
};

/// More than the queue and the batches of one upload hold.
const MAX_BLOCKS: usize = 32_768;

#[derive(Default)]
pub(super) struct InTransit {
    /// By a hash of the multihash, oldest first. The value is dead once the block's upload has ended.
    blocks: Mutex<LinkedHashMap<u64, Weak<()>>>,
    hasher: RandomState,
}

impl InTransit {
    pub(super) fn has_any(&self, cids: &[LongCid]) -> bool {
        let blocks = self.blocks.lock();
        let upload_of = |cid: &LongCid| blocks.get(&self.hasher.hash_one(cid.hash()));
        !blocks.is_empty() && cids.iter().filter_map(upload_of).any(|upload| upload.strong_count() > 0)
    }
}

/// The blocks of one upload. Drop it when they are stored, or the upload has failed.
pub struct UploadInTransit {
    all: Arc<InTransit>,
    running: Arc<()>,
}

impl UploadInTransit {
    pub(super) fn new(all: Arc<InTransit>) -> Self {
        Self { all, running: Arc::default() }
    }

    /// Notes a block that is being sent.
    pub fn note(&self, cid: &LongCid) {
        let mut blocks = self.all.blocks.lock();
        blocks.insert(self.all.hasher.hash_one(cid.hash()), Arc::downgrade(&self.running));
        if blocks.len() > MAX_BLOCKS {
            blocks.pop_front();
        }
    }
}

impl Drop for UploadInTransit {
    fn drop(&mut self) {
        let mut blocks = self.all.blocks.lock();
        let own = Arc::downgrade(&self.running);
        while blocks.front().is_some_and(|(_, upload)| upload.strong_count() == 0 || upload.ptr_eq(&own)) {
            blocks.pop_front();
        }
    }
}
