//! `pin/add` with `progress`. The call does not wait for the holders, so it tells how much is here already.

use super::{Node, dag_walk::DagWalk, error::CallError, output::within};
use crate::proxy::answer::line;
use bytes::Bytes;
use cluster_core::{Cid, PinDepth};
use cluster_unixfs::cid_format::lengthen;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// Some clients always ask for progress, and must not wait for a large DAG to be read.
const COUNT_LIMIT: Duration = Duration::from_secs(1);

/// Returns the line that comes before the pins. Like Kubo, it has none for direct pins, or without blocks.
pub(in crate::proxy) async fn count(node: &Node, roots: &[Cid], depth: PinDepth) -> Option<Bytes> {
    if depth == PinDepth::DIRECT {
        return None;
    }
    let (content, mut blocks, mut bytes) = (&node.offline, 0, 0);
    let counting = async {
        for root in roots {
            let mut walk = DagWalk::new(lengthen(root));
            while let Some(cid) = walk.next_new()? {
                tokio::task::consume_budget().await;
                if !content.denylist.denies_block(&cid)
                    && let Some(block) = content.local.get_block(cid).await?
                {
                    (blocks, bytes) = (blocks + 1, bytes + block.len() as u64);
                    walk.follow(&cid, &block)?;
                }
            }
        }
        Ok::<_, CallError>(())
    };
    // The pins are stored, however far the count gets.
    _ = within(Some(Instant::now() + COUNT_LIMIT), Box::pin(counting)).await;
    (blocks > 0).then(|| line(&BTreeMap::from([("Progress", blocks), ("Bytes", bytes)])))
}
