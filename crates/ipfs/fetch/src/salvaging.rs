//! Gets as much of a damaged pin as any peer has (reference/copies.md#a-damaged-copy-on-a-peer-that-leaves).

use crate::checking::{read_intact, walk_of};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        ContentSource, IpfsConnector,
        ipfs_connector::{ContentBlock, IpfsError},
    },
};
use cluster_unixfs::{LongCid, cid_format::lengthen};
use futures_util::{StreamExt, future::try_join, stream};
use std::collections::BTreeSet;
use tokio::sync::mpsc;

/// With more missing blocks than this, the answer would not fit into a call.
const MAX_GAPS: usize = 100_000;

/// Fetches the blocks of a pin that `ipfs` lacks, and returns those that nobody has sent. The blocks are stored as an upload
/// of the pin's root, which no collection touches while the pin waits. So are those that are there already, `with_stored`.
pub async fn salvage(
    ipfs: &dyn IpfsConnector,
    others: &dyn ContentSource,
    (root, depth): (Cid, PinDepth),
    with_stored: bool,
) -> Result<BTreeSet<LongCid>, IpfsError> {
    let (sender, mut receiver) = mpsc::channel(1);
    let walk = async move {
        let (mut walk, mut gaps, mut last, mut has_sent) =
            (walk_of(root, depth), BTreeSet::new(), None, false);
        while let Some(cid) = walk.next() {
            let stored = read_intact(ipfs, cid).await?;
            let is_sent = with_stored || stored.is_none();
            let data = match stored {
                Some(data) => Some(data),
                None => others.fetch(&[cid]).await.ok().and_then(|mut sent| sent.pop()?),
            };
            let Some(data) = data else {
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
