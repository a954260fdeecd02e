//! Reads a block from wherever in the cluster it is.

use bytes::Bytes;
use cluster_core::ports::{ContentSource, IpfsConnector, cluster_api::ApiError};
use cluster_unixfs::{LongCid, cid_format};

pub(crate) async fn read_block(
    ipfs: &dyn IpfsConnector,
    others: &dyn ContentSource,
    cid: LongCid,
) -> Result<Bytes, ApiError> {
    // Kubo does not check what it reads, and another peer may have the block intact.
    let own = ipfs.get_block(cid).await;
    let is_intact = |block: &&Bytes| cid_format::matches(&cid, block) != Some(false);
    if let Some(block) = own.iter().flatten().find(is_intact) {
        return Ok(block.clone());
    }
    match others.fetch(&[cid]).await.ok().and_then(|mut sent| sent.pop()?) {
        Some(block) => Ok(block),
        None => own
            .map_err(ApiError::from)
            .and(Err(ApiError::NotFound(format!("no running peer has the block {cid}")))),
    }
}
