//! The blocks that the cluster has shown to a volunteer. Of all that is in the volunteer's Kubo, other peers get only these
//! (reference/followers.md#a-volunteers-machine). A pin is no evidence, because the host can pin any CID, or a folder that links
//! to it.

use crate::ports::{
    Datastore,
    content::LongCid,
    datastore::{Batch, Durability, StoreError, Tree},
};
use std::{fmt, sync::Arc};

/// Begins the key of a block's row in [`Tree::Meta`]. The multihash follows.
const PREFIX: &[u8] = b"follower-shown/";

/// Key of the row in [`Tree::Meta`] that says that the blocks which 0.6.0 had fetched have their rows.
const MIGRATED: &[u8] = b"follower-shown-migrated";

/// The list, in a peer's store. All methods fail when the store does, and may block.
#[derive(Clone)]
pub struct ShownBlocks(pub Arc<dyn Datastore>);

fn row_key(cid: &LongCid) -> Vec<u8> {
    [PREFIX, &cid.hash().to_bytes()].concat()
}

#[expect(clippy::missing_errors_doc, reason = "the type says it for all")]
impl ShownBlocks {
    /// Returns for each block whether it is listed.
    pub fn contains(&self, cids: &[LongCid]) -> Result<Vec<bool>, StoreError> {
        let view = self.0.snapshot()?;
        cids.iter().map(|cid| Ok(view.get(Tree::Meta, &row_key(cid))?.is_some())).collect()
    }

    /// Lists blocks whose bytes have come from the cluster, and match their CIDs.
    pub fn add(&self, cids: &[LongCid]) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        for cid in cids {
            batch.put(Tree::Meta, row_key(cid), Vec::new());
        }
        self.0.commit(batch, Durability::Lazy)
    }

    /// Forgets a block that was collected.
    pub fn remove(&self, cid: &LongCid) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.delete(Tree::Meta, row_key(cid));
        self.0.commit(batch, Durability::Lazy)
    }

    /// Returns whether the pins from before the list have their blocks in it.
    pub fn is_migrated(&self) -> Result<bool, StoreError> {
        Ok(self.0.snapshot()?.get(Tree::Meta, MIGRATED)?.is_some())
    }

    /// Records that they have.
    pub fn set_migrated(&self) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.put(Tree::Meta, MIGRATED, Vec::new());
        self.0.commit(batch, Durability::Flushed)
    }
}

impl fmt::Debug for ShownBlocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ShownBlocks")
    }
}
