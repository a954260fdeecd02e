//! Makes small pins and removes pins in groups, which share their syncs of the disk.

use super::Put;
use super::{BlockStore, Cancel, Result};
use cid::Cid;
use cluster_core::ports::{
    datastore::{Batch, Durability},
    ipfs_connector::{ContentBlock, IpfsError, IpfsPinRequest, ProgressSink},
};

/// A change of the node's pins that takes little time.
pub(crate) enum Change {
    /// A pin, and all its blocks.
    Pin(Box<IpfsPinRequest>, Vec<ContentBlock>, ProgressSink),
    Unpin(Box<Cid>),
}

impl BlockStore {
    /// Makes the changes durable, and returns the result of each. If there is no room for the blocks, the pins fail with
    /// [`IpfsError::MissingBlock`].
    pub(crate) fn change(&self, changes: &[(Change, Cancel)]) -> Result<Vec<Result<()>>> {
        let blocks = changes.iter().flat_map(|(change, _)| match change {
            Change::Pin(_, blocks, _) => blocks.as_slice(),
            Change::Unpin(_) => &[],
        });
        // The upload is never ended, so the upkeep releases it. By then the pins keep its blocks.
        let upload = self.begin_upload().into();
        let blocks = blocks.cloned().collect();
        let put = [Put { upload, blocks, last_root: None, is_verified: false }];
        if !put[0].blocks.is_empty() {
            self.put(&put)?.pop().transpose()?;
        }
        // Only now: the put may have recovered from a full disk, and each pin looks for its blocks itself.
        let reloads_before = self.packs()?.reloads();
        let results = Vec::from_iter(changes.iter().map(|(change, cancel)| match change {
            Change::Pin(pin, _, report) => self.pin(pin.cid, pin.depth, &**report, cancel, Durability::Lazy),
            Change::Unpin(cid) => self.unpin(cid, cancel),
        }));
        let mut packs = self.packs()?;
        if packs.reloads() != reloads_before {
            let cause = "a failed write to its index may have undone the change".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        packs.commit(Batch::new(), Durability::Flushed).map(|()| results)
    }
}
