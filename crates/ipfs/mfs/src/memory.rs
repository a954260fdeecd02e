//! A file system in memory.

use crate::{Dag, Source};
use bytes::Bytes;
use cluster_core::{
    Cid,
    ports::{
        BoxFuture, cluster_api::ApiError, content::ContentBlock, datastore::Durability,
        files_api::FilesChange,
    },
};
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{collections::HashMap, future::ready, sync::Arc};

/// Keeps the blocks that commands write.
#[derive(Clone, Default)]
pub struct Memory(pub(crate) Arc<Mutex<Stored>>);

#[derive(Default)]
pub(crate) struct Stored {
    pub(crate) blocks: HashMap<LongCid, Bytes>,
    root: Option<Cid>,
    /// How many blocks were read, and how many written.
    pub(crate) cost: [usize; 2],
}

impl Memory {
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn dag(&self) -> Dag {
        self.over(Box::new(|_| Box::pin(ready(Err(crate::FilesError::Refused("no such block"))))))
    }

    /// Returns the blocks that were written.
    pub fn take(&self) -> HashMap<LongCid, Bytes> {
        std::mem::take(&mut self.0.lock().blocks)
    }

    /// Makes a DAG that writes here, and reads all other blocks from `below`.
    pub fn over(&self, below: Source) -> Dag {
        let stored = self.0.clone();
        let source = move |cid| {
            let mut stored = stored.lock();
            stored.cost[0] += 1;
            stored.blocks.get(&cid).cloned().map_or_else(|| below(cid), |block| Box::pin(ready(Ok(block))))
        };
        Dag::new(Box::new(source), Some(Box::new(self.clone())))
    }
}

impl FilesChange for Memory {
    fn put(&mut self, blocks: Vec<ContentBlock>) -> BoxFuture<'_, Result<(), ApiError>> {
        let mut stored = self.0.lock();
        stored.cost[1] += blocks.len();
        stored.blocks.extend(blocks.into_iter().map(|block| (block.cid, block.data)));
        Box::pin(ready(Ok(())))
    }

    fn lock(&mut self) -> BoxFuture<'_, Option<Cid>> {
        Box::pin(ready(self.0.lock().root))
    }

    fn commit(
        mut self: Box<Self>,
        blocks: Vec<ContentBlock>,
        (root, _): (Cid, u64),
        _: Durability,
    ) -> BoxFuture<'static, Result<(), ApiError>> {
        self.0.lock().root = Some(root);
        Box::pin(async move { self.put(blocks).await })
    }
}
