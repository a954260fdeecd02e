//! Makes an upload out of blocks that are stored already, for a client that has left them out.

use super::{BlockStore, Cancel, Result, rows, uploads::Upload, walk::Visit};
use cluster_core::ports::{
    datastore::{Batch, Durability},
    ipfs_connector::{DeniedBlocks, IpfsError, KeptDag},
};
use cluster_unixfs::LongCid;
use std::sync::atomic::Ordering::Relaxed;

/// So many blocks are protected in one commit.
const BATCH: usize = 4096;

impl BlockStore {
    /// Walks the DAG as a pin does, and protects its blocks until `root` is pinned.
    pub(crate) fn keep_dag(&self, root: LongCid, denied: &DeniedBlocks, cancel: &Cancel) -> Result<KeptDag> {
        self.check_folder()?;
        let upload = self.begin_upload();
        let epoch = self.disks.epoch();
        upload.outages.store(self.disks.outages(), Relaxed);
        let mut keys = Vec::new();
        let mut bytes = 0;
        let mut first_denied = None;
        self.walk_from(root, true, cancel, |visit| match visit {
            Visit::Missing { cid, .. } => Err(IpfsError::MissingBlock(cid.into())),
            Visit::Invalid(error) => Err(error),
            Visit::Stored(cid, location) => {
                first_denied = first_denied.or_else(|| denied.as_ref()?(cid).then_some(*cid));
                bytes += location.length;
                keys.push(rows::key_of(cid));
                if keys.len() < BATCH {
                    Ok(())
                } else {
                    self.protect(&upload, &std::mem::take(&mut keys), epoch)
                }
            }
        })?;
        if let Some(block) = first_denied {
            return Ok(KeptDag::Denied(block.into()));
        }
        self.protect(&upload, &keys, epoch)?;
        self.end_upload(&upload, &root).map(|()| KeptDag::Complete(Some(bytes)))
    }

    /// `epoch` is from before the walk.
    fn protect(&self, upload: &Upload, keys: &[Vec<u8>], epoch: u64) -> Result<()> {
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        // A collection may have begun since the walk saw them. None begins under this lock.
        let may_be_lost = self.disks.epoch() != epoch || self.collection.lock().is_some();
        for key in keys.iter().filter(|_| may_be_lost) {
            if self.locate_and_keep(key)?.is_none() {
                return Err(IpfsError::MissingBlock(rows::cid_of(key)?.into()));
            }
        }
        self.space.add_index_rows(keys.len());
        upload.add_rows(keys.iter().map(Vec::as_slice), &mut batch);
        packs.commit(batch, Durability::Lazy)
    }
}
