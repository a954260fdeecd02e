//! Goes on from this peer's own claims after it has lost its node, or has started from an old copy of its folder.

use super::{
    MfsService,
    system::{Root, System},
};
use cluster_core::ports::{cluster_api::ApiError, files_api::ClaimedRoot};
use cluster_runtime::round;
use cluster_unixfs::cid_format::lengthen;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// A search reads the claims of all MFS roots, so the pause grows with its length.
const SEARCH_EVERY: Duration = Duration::from_secs(1);
const PAUSE_FACTOR: u32 = 50;

impl MfsService {
    /// A claim can arrive, and its holder return, at any time.
    pub(super) async fn keep_recovering(&self) {
        let mut pause = SEARCH_EVERY;
        loop {
            sleep(pause).await;
            let Some(systems) = self.local.systems.get().filter(|systems| !systems.lock().is_empty()) else {
                continue;
            };
            let began = Instant::now();
            let all = round(self.claimed(None, Some(self.claims.roster.local))).await.unwrap_or_default();
            pause = SEARCH_EVERY + (began.elapsed() * PAUSE_FACTOR).min(Duration::from_secs(30));
            for claimed in all.chunk_by(|one, next| one.owner == next.owner) {
                let Some(system) = systems.lock().get(&claimed[0].owner).cloned() else { continue };
                // What fails is found again.
                _ = round(Box::pin(self.recover_from(&system, claimed))).await;
            }
        }
    }

    pub(super) async fn recover(&self, system: &Arc<System>) -> Result<(), ApiError> {
        let claimed = self.claimed(Some(system.owner.clone()), Some(self.claims.roster.local)).await?;
        Box::pin(self.recover_from(system, &claimed)).await?;
        system.state.lock().has_searched = true;
        Ok(())
    }

    /// Takes the newest whole root that is later than the node's, and logs those that are left. `claimed` has the oldest first.
    async fn recover_from(&self, system: &Arc<System>, claimed: &[ClaimedRoot]) -> Result<(), ApiError> {
        let owner = &system.owner;
        let known = system.root().map(|root| root.changed);
        // Times mean nothing here if the clock was set back, so a change since the start always wins.
        let may_move = !system.state.lock().is_written;
        for (place, later) in
            claimed.iter().enumerate().rev().filter(|(_, it)| may_move && Some(it.changed) > known)
        {
            // The newest may have been lost with the node. But a root that cannot be read yet is better than an empty one.
            // If only the index was lost, the blocks are here before their pins are.
            let is_usable = (known.is_none()
                && (place == 0 || self.local.ipfs.has_block(lengthen(&later.cid)).await?))
                || !self.claims.complete_holders(&later.cid).await?.is_empty();
            if is_usable && self.is_left_over(system, later).await? {
                let ClaimedRoot { cid, size, changed, .. } = *later;
                let found = Root {
                    cid,
                    size,
                    changed,
                    owner_since: self.claims.settings(owner).created,
                    claims: vec![(cid, changed.0)],
                };
                let take = |root: &mut Option<Root>| {
                    if root.as_ref().map(|root| root.changed) == known {
                        *root = Some(found);
                        tracing::warn!(target: "cluster", tenant = %owner, %cid, "the node has lost the root of a file system; going on from the cluster's");
                    }
                };
                self.amend(system, take).await?;
                system.state.lock().progress.on_change();
                break;
            }
        }
        for other in claimed {
            if self.is_left_over(system, other).await? && system.state.lock().logged.insert(other.changed) {
                tracing::warn!(target: "cluster", tenant = %owner, cid = %other.cid, "the cluster has another root of this peer's file system; `cluster-ctl files take --root` brings its files back, and `files rm` unpins it");
            }
        }
        Ok(())
    }

    /// Returns whether a root is still claimed, though the file system does not go on from it.
    async fn is_left_over(&self, system: &System, other: &ClaimedRoot) -> Result<bool, ApiError> {
        // In this order, because a claim is noted until it has ended.
        let id = (other.cid, other.changed.0);
        Ok(system.root().is_none_or(|root| !root.claims.contains(&id))
            && self.claims.get(&system.owner, id).await?.is_some())
    }
}
