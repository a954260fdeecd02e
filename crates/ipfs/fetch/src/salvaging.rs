//! Gets as much of a damaged pin as any peer has (reference/copies.md#a-damaged-copy-on-a-peer-that-leaves).

use crate::checking::walk_of;
use crate::{
    ContentReader, ReadFailure,
    read::{Found, Origin},
};
use cid::Cid;
use cluster_core::ports::content::Priority;
use cluster_core::{
    PinDepth,
    ports::{
        IpfsConnector,
        ipfs_connector::{ContentBlock, IpfsError},
    },
};
use cluster_unixfs::{LongCid, cid_format::lengthen};
use futures_util::{StreamExt, future::try_join, stream};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::mpsc;

/// With more missing blocks than this, the answer would not fit into a call.
const MAX_GAPS: usize = 100_000;

/// Fetches the blocks of a pin that `ipfs` lacks, and returns those that nobody has sent. The blocks are stored as an upload
/// of the pin's root, which no collection touches while the pin waits. So are those that are there already, `with_stored`.
pub async fn salvage(
    ipfs: &dyn IpfsConnector,
    reader: &Arc<ContentReader>,
    (root, depth): (Cid, PinDepth),
    with_stored: bool,
) -> Result<BTreeSet<LongCid>, IpfsError> {
    let (sender, mut receiver) = mpsc::channel(1);
    let walk = async move {
        let mut walk = walk_of(root, depth);
        let mut gaps = BTreeSet::new();
        let mut last = None;
        let mut has_sent = false;
        let session = reader.session(Some(lengthen(&root))).background(Priority::AtRisk);
        let mut ahead = session.read_ahead(&lengthen(&root), depth.into());
        while let Some(cid) = walk.next() {
            let found = match ahead.find(cid).await {
                Err(ReadFailure::Store(error)) if !matches!(*error, IpfsError::Damaged { .. }) => {
                    return Err(*error);
                }
                found => found,
            };
            let Ok(Found { data, origin }) = found else {
                if gaps.insert(cid) && gaps.len() > MAX_GAPS {
                    return Err(IpfsError::NobodyHas(cid.into()));
                }
                continue;
            };
            _ = walk.follow(&cid, &data);
            let block = ContentBlock { cid, data };
            if cid == lengthen(&root) {
                last = Some(block.clone());
            }
            let is_sent = with_stored || !matches!(origin, Origin::Local);
            has_sent |= is_sent && sender.send(block).await.is_ok();
        }
        if let Some(root) = last.filter(|_| has_sent) {
            // If storing has failed, that error is returned.
            _ = sender.send(root).await;
        }
        Ok(gaps)
    };
    let store = async move {
        let Some(first) = receiver.recv().await else { return Ok(()) };
        let rest = stream::poll_fn(move |context| receiver.poll_recv(context));
        ipfs.put_blocks(stream::iter([first]).chain(rest).boxed()).await
    };
    Ok(try_join(walk, store).await?.0)
}
