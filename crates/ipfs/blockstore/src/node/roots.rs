//! The node's side of the file systems.

use super::Node;
use crate::store::{BlockStore, Result, Upload};
use cluster_core::ports::{
    BoxFuture,
    content::ContentBlock,
    datastore::Durability,
    kept_roots::{KeptRoot, KeptRoots, StagedRoot},
};
use std::sync::Arc;

struct Staged(Node, Arc<Upload>);

impl KeptRoots for Node {
    fn all(&self) -> BoxFuture<'_, Result<Vec<(String, KeptRoot)>>> {
        Box::pin(self.read(BlockStore::roots))
    }

    fn stage(&self) -> Box<dyn StagedRoot> {
        Box::new(Staged(self.clone(), Arc::new(self.store.begin_upload())))
    }
}

impl StagedRoot for Staged {
    fn put(&self, blocks: Vec<ContentBlock>) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.0.store_batch(self.1.clone(), blocks.into(), None))
    }

    fn set(&self, name: String, root: Option<KeptRoot>, durability: Durability) -> BoxFuture<'_, Result<()>> {
        let upload = self.1.clone();
        Box::pin(self.0.write(move |store| store.set_root(&upload, &name, root, durability)))
    }
}
