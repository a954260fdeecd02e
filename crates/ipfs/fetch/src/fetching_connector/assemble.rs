//! Completes the copy of an upload with blocks from the other peers.

use super::FetchingConnector;
use crate::missing::Missing;
use cluster_core::{
    PinDepth,
    ports::ipfs_connector::{DeniedBlocks, IpfsError, KeptDag},
};
use cluster_unixfs::{LongCid, cid_format::shorten, links::stated_size};

/// A garbage collection can take a stored block between the fetch and the check.
const MAX_FETCHES: usize = 3;

impl FetchingConnector {
    /// Asks no gateway and no stranger: the client has the rest, and is waiting.
    pub(super) async fn assemble(&self, root: LongCid, denied: DeniedBlocks) -> Result<KeptDag, IpfsError> {
        let mut fetches = 0..MAX_FETCHES;
        loop {
            let lacking = match self.inner.keep_dag(root, denied.clone()).await {
                Err(lacking @ IpfsError::MissingBlock(_)) => lacking,
                Ok(KeptDag::Complete(None)) => {
                    let block = self.inner.get_block(root).await?;
                    return Ok(KeptDag::Complete(block.map(|block| stated_size(&root, &block))));
                }
                ended => return ended,
            };
            let Some(short) = fetches.next().and(shorten(&root)) else { return Err(lacking) };
            let session = self.reader.session(Some(root)).uncached().only_remote().with_outside(None);
            let missing = Missing::new(short, PinDepth::RECURSIVE, self.inner.clone(), &session);
            let blocks = Box::pin(missing.fetch()).await.ok_or(lacking)?;
            self.inner.put_blocks(blocks).await?;
        }
    }
}
