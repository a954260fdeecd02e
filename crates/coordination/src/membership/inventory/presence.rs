//! Looks whether all blocks below a root are on this peer. It reads only those with links.

use super::{Inventory, LOOKS_AT_ONCE, Root};
use cluster_core::ports::{ipfs_connector::IpfsError, restore_api::Presence};
use cluster_fetch::walk_of;
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long all roots of one question may take together. The caller waits for 15 s.
const LIMIT: Duration = Duration::from_secs(10);

/// How many leaves are gathered before they are looked up.
const LEAVES: usize = 64;

impl Inventory {
    pub(super) async fn presence(&self, roots: Vec<Root>) -> Vec<Presence> {
        let end = Instant::now() + LIMIT;
        let look = |(place, root)| async move {
            let found = timeout_at(end, self.presence_of(root)).await;
            (place, found.ok().and_then(Result::ok).unwrap_or(Presence::Unknown))
        };
        // In any order, so that a large pin does not hold up the small ones.
        let mut found: Vec<(usize, Presence)> = stream::iter(roots.into_iter().enumerate())
            .map(look)
            .buffer_unordered(LOOKS_AT_ONCE)
            .collect()
            .await;
        found.sort_unstable();
        found.into_iter().map(|(_, presence)| presence).collect()
    }

    pub(super) async fn presence_of(&self, root: Root) -> Result<Presence, IpfsError> {
        if !self.ipfs.has_block(lengthen(&root.cid)).await? {
            return Ok(Presence::Gone);
        }
        let mut walk = walk_of(root.cid, root.depth());
        let mut leaves = Vec::new();
        loop {
            let next = walk.next();
            match next {
                Some(cid) if walk.needs_bytes_of(&cid) => {
                    let Some(block) = self.ipfs.get_block(cid).await? else { return Ok(Presence::Partial) };
                    _ = walk.follow(&cid, &block);
                }
                leaf => leaves.extend(leaf),
            }
            if next.is_none() || leaves.len() == LEAVES {
                let looks = stream::iter(std::mem::take(&mut leaves)).map(|cid| self.ipfs.has_block(cid));
                if !looks.buffered(LOOKS_AT_ONCE).try_all(std::future::ready).await? {
                    return Ok(Presence::Partial);
                }
            }
            if next.is_none() {
                return Ok(Presence::Whole);
            }
        }
    }
}
