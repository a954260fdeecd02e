//! Checks stored blocks, and repairs damaged copies (reference/copies.md#the-scrub).

use super::{FetchingConnector, Kind};
use crate::{checking::repair, local_source::read_stored, salvage};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{content::Priority, ipfs_connector::IpfsError},
};
use cluster_unixfs::{LongCid, cid_format::lengthen};

impl FetchingConnector {
    pub(super) async fn check_blocks(&self, cids: Vec<LongCid>) -> Result<Vec<bool>, IpfsError> {
        if let Kind::Kubo(rot) = &self.kind {
            return rot.check(cids).await;
        }
        // The node compares its checksums, drops what is damaged, and has the pins that need it fetch it again.
        let mut intact = Vec::new();
        while intact.len() < cids.len() {
            let blocks = read_stored(&*self.inner, &cids[intact.len()..]).await;
            intact.extend(blocks.iter().map(|block| matches!(block, Ok(Some(_)))));
        }
        Ok(intact)
    }

    /// Reads the whole copy: the damage that was found may not be the only one.
    pub(super) async fn repair_copy(&self, root: Cid, depth: PinDepth) -> Result<(), IpfsError> {
        if let Kind::Kubo(rot) = &self.kind {
            let others =
                self.reader.session(Some(lengthen(&root))).background(Priority::Repair).only_remote();
            return repair(&*self.inner, &others, (root, depth), &rot.turn).await;
        }
        if self.inner.awaits_disk() {
            return Err(IpfsError::DiskLate);
        }
        match Box::pin(salvage(&*self.inner, &self.reader, (root, depth), false)).await {
            // The pin looks for the rest outside the cluster too.
            Ok(_) | Err(IpfsError::NobodyHas(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
