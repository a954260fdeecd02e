//! Counts the bytes of a running pin for a quota, since Kubo before 0.40 reports only blocks.

use super::requests::Tools;
use cluster_core::{Cid, PinDepth, ports::ipfs_connector::PinProgress};
use cluster_fetch::walk_of;
use std::{
    collections::HashSet,
    hash::{BuildHasher, RandomState},
    time::Duration,
};
use tokio::time::sleep;

/// Kubo reports its progress this often.
const POLL: Duration = Duration::from_millis(500);

impl Tools {
    /// Once `progress` has blocks but no bytes, reads the DAG in order as it arrives, and reports the sum of its distinct
    /// blocks so far.
    pub(super) async fn count_arrived(
        &self,
        (root, depth): (Cid, PinDepth),
        progress: impl Fn() -> PinProgress,
        report: impl Fn(u64),
    ) {
        while !matches!(progress(), PinProgress { blocks: 1.., bytes: None, .. }) {
            sleep(POLL).await;
        }
        let mut walk = walk_of(root, depth);
        let mut seen = HashSet::new();
        let hasher = RandomState::new();
        let mut bytes = 0;
        while let Some(cid) = walk.next() {
            // Inlined and repeated blocks come without a wait.
            tokio::task::consume_budget().await;
            if walk.follow_inlined(&cid).unwrap_or(true) || !seen.insert(hasher.hash_one(cid)) {
                continue;
            }
            let block = loop {
                match self.ipfs.get_block(cid).await {
                    Ok(Some(block)) => break block,
                    _ => sleep(POLL).await,
                }
            };
            bytes += block.len() as u64;
            report(bytes);
            // The daemon fails the pin of an invalid block itself.
            _ = walk.follow(&cid, &block);
        }
    }
}
