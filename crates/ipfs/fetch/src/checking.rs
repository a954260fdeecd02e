//! Reads the blocks of a pin from the IPFS daemon and checks them against their CIDs (reference/copies.md#the-scrub).

use crate::ReadSession;
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        ContentBlocks,
        content::UploadMessage,
        ipfs_connector::{ContentBlock, IpfsError},
    },
};
use cluster_unixfs::{LongCid, Walk, cid_format};
use futures_util::stream;
use tokio::sync::Mutex;

/// Begins a walk over the blocks of a pin.
pub fn walk_of(root: Cid, depth: PinDepth) -> Walk {
    Walk::new(cid_format::lengthen(&root), depth != PinDepth::DIRECT)
}

/// Reads the next block of `walk`, and returns its length; `None` at the end.
///
/// # Errors
/// [`IpfsError::Damaged`] if the block is missing or wrong. The next call reads it again.
pub async fn check_next(walk: &mut Walk, blocks: &dyn ContentBlocks) -> Result<Option<usize>, IpfsError> {
    let Some(cid) = walk.next() else { return Ok(None) };
    let Some(data) = read_intact(blocks, cid).await? else {
        walk.visit_next(vec![cid]);
        return Err(IpfsError::Damaged { cid: cid.into(), remedy: "fetching it from another peer" });
    };
    // A block that is invalid in its codec is intact all the same.
    _ = walk.follow(&cid, &data);
    Ok(Some(data.len()))
}

/// Reads a block; `None` if it is missing or wrong. Kubo does not check what it reads.
pub async fn read_intact(blocks: &dyn ContentBlocks, cid: LongCid) -> Result<Option<Bytes>, IpfsError> {
    let data = match blocks.get_block(cid).await {
        Err(IpfsError::Damaged { .. }) => None,
        read => read?,
    };
    let intact = move || data.filter(|data| cid_format::matches(&cid, data) != Some(false));
    Ok(cluster_runtime::blocking(intact).await.ok().flatten())
}

/// Replaces each block of a pin that is missing or wrong by that of `others`.
pub(crate) async fn repair(
    blocks: &dyn ContentBlocks,
    others: &ReadSession,
    (root, depth): (Cid, PinDepth),
    turn: &Mutex<()>,
) -> Result<(), IpfsError> {
    let mut walk = walk_of(root, depth);
    let root = cid_format::lengthen(&root);
    loop {
        let cid = match check_next(&mut walk, blocks).await {
            Ok(None) => return Ok(()),
            Ok(Some(_)) => continue,
            Err(IpfsError::Damaged { cid, .. }) => *cid,
            Err(error) => return Err(error),
        };
        let Ok(data) = others.get(cid).await else {
            let remedy = "no other peer has sent it; bring a holder back, or add the content again";
            return Err(IpfsError::Damaged { cid: cid.into(), remedy });
        };
        // The stream ends with the root, as an upload does, so that pinning the root releases the blocks.
        let root_data = if cid == root { None } else { blocks.get_block(root).await? };
        let last = root_data.map(|data| ContentBlock { cid: root, data });
        let upload = [ContentBlock { cid, data }].into_iter().chain(last).map(UploadMessage::Block).collect();
        replace(blocks, cid, upload, turn).await?;
    }
}

/// Stores `upload`, which has the block `cid`, in place of what Kubo has of that. It may take two attempts.
///
/// Blocks are replaced one by one, under `turn`. Dropping one may drop the others too. And an old Kubo walks all pins for
/// it, during which it would wait for another dropped block, and not let that be stored.
pub(crate) async fn replace(
    blocks: &dyn ContentBlocks,
    cid: LongCid,
    upload: Vec<UploadMessage>,
    turn: &Mutex<()>,
) -> Result<(), IpfsError> {
    let _turn = turn.lock().await;
    // This read also makes Kubo's cache forget a block that was dropped meanwhile.
    if read_intact(blocks, cid).await?.is_some() {
        return Ok(());
    }
    let refused = || IpfsError::Damaged {
        cid: cid.into(),
        remedy: "Kubo does not replace it yet; set its Datastore.BlockKeyCacheSize to 0",
    };
    blocks.upload(Box::pin(stream::iter(upload.clone()))).await?;
    if read_intact(blocks, cid).await?.is_some() {
        return Ok(());
    }
    match blocks.drop_damaged(cid).await {
        Ok(()) => {}
        Err(error @ IpfsError::Damaged { .. }) => return Err(error),
        Err(_) => return Err(refused()),
    }
    // Only a failed read makes Kubo's cache forget the block.
    blocks.get_block(cid).await?;
    blocks.upload(Box::pin(stream::iter(upload))).await?;
    read_intact(blocks, cid).await?.map(drop).ok_or_else(refused)
}
