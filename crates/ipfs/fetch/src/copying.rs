//! Copies content from one store of blocks to another on the same peer.

use crate::{
    ContentReader, LocalSource, ReaderConfig,
    missing::{Missing, Unavailable},
};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{ContentBlocks, ipfs_connector::IpfsError},
};
use cluster_unixfs::cid_format::lengthen;
use std::sync::Arc;

/// Copies the blocks of a pin that `to` lacks. Returns a block that `from` did not supply, if there is one.
///
/// # Errors
/// When the blocks cannot be stored.
pub async fn copy_content(
    root: Cid,
    depth: PinDepth,
    from: Arc<dyn ContentBlocks>,
    to: Arc<dyn ContentBlocks>,
) -> Result<Option<Unavailable>, IpfsError> {
    let reader = ContentReader::new(Some(to.clone()), None, ReaderConfig::default());
    let from = [Arc::new(LocalSource(from)) as _].into_iter().collect();
    let session = reader.session(Some(lengthen(&root))).uncached().with_outside(Some(from));
    let missing = Missing::new(root, depth, to.clone(), &session);
    let unavailable = missing.unavailable();
    if let Some(blocks) = missing.fetch().await {
        to.put_blocks(blocks).await?;
    }
    Ok(unavailable.lock().take())
}
