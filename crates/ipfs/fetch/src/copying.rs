//! Copies content from one store of blocks to another on the same peer.

use crate::{
    missing::{Missing, Unavailable},
    sources::Sources,
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        BoxFuture, ContentBlocks, ContentSource,
        content::{MAX_BLOCK, SourceError},
        ipfs_connector::IpfsError,
    },
};
use cluster_unixfs::LongCid;
use std::{fmt, sync::Arc};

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
    let missing =
        Missing::new(root, depth, to.clone(), Arc::new(Sources::new(None, vec![Arc::new(Stored(from))])));
    let unavailable = missing.unavailable();
    if let Some(blocks) = missing.fetch().await {
        to.put_blocks(blocks).await?;
    }
    Ok(unavailable.lock().take())
}

struct Stored(Arc<dyn ContentBlocks>);

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this peer")
    }
}

impl ContentSource for Stored {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            let (mut answers, mut bytes) = (Vec::new(), 0);
            for cid in cids {
                let block = match self.0.get_block(*cid).await {
                    Ok(block) => block,
                    Err(error) if answers.is_empty() => return Err(SourceError(error.to_string())),
                    // The next request begins with this block.
                    Err(_) => break,
                };
                bytes += block.as_ref().map_or(0, Bytes::len);
                answers.push(block);
                if bytes >= MAX_BLOCK {
                    break;
                }
            }
            Ok(answers)
        })
    }
}
