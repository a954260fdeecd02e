//! A file system in memory, for tests and the fuzzer.

use crate::{Dag, FilesError};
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

#[derive(Clone, Default)]
pub(crate) struct Memory(pub(crate) Arc<Mutex<Stored>>);

#[derive(Default)]
pub(crate) struct Stored {
    pub(crate) blocks: HashMap<LongCid, Bytes>,
    root: Option<Cid>,
    /// How many blocks were read, and how many written.
    pub(crate) cost: [usize; 2],
}

impl Memory {
    pub(crate) fn dag(&self) -> Dag {
        let stored = self.0.clone();
        let source = move |cid| {
            let mut stored = stored.lock();
            stored.cost[0] += 1;
            Box::pin(ready(stored.blocks.get(&cid).cloned().ok_or(FilesError::Refused("no such block")))) as _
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
