//! Migrates the pins that a follower has made in a volunteer's Kubo before it kept [`ShownBlocks`]. Their blocks are listed, since
//! they may be the cluster's last copies. They get the follower's name, so that a later pin of the volunteer shows.

use cluster_core::{
    Cid, Pin, PinDepth, PinKey,
    pinset::{TrackedState, read::TrackedCursor, sharing::PinClaim},
    ports::{
        ContentBlocks,
        datastore::{Durability, MAX_PAGE, StoreError},
    },
    shown_blocks::ShownBlocks,
};
use cluster_kubo::Kubo;
use cluster_runtime::blocking;
use cluster_unixfs::cid_format::lengthen;
use std::{collections::BTreeSet, error::Error, sync::Arc, time::Duration};

const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The pins whose blocks are still to be listed.
pub(super) struct ShownMigration {
    kubo: Arc<Kubo>,
    shown: ShownBlocks,
    pins: Vec<(Cid, PinDepth)>,
}

impl ShownMigration {
    /// Call this before the tracker pins anything. Returns `None` if there is nothing to do.
    pub(super) fn plan(kubo: Arc<Kubo>, shown: ShownBlocks) -> Result<Option<Self>, StoreError> {
        if shown.is_migrated()? {
            return Ok(None);
        }
        let mut cursor = TrackedCursor::of(&[TrackedState::Pinned, TrackedState::Surplus], BTreeSet::new());
        let mut pins = Vec::new();
        while let page = cursor.next_page(&*shown.0, MAX_PAGE)?
            && !page.is_empty()
        {
            let view = shown.0.snapshot()?;
            for tracked in page {
                let Some(Pin { cid, depth, .. }) = tracked.pin else { continue };
                if PinClaim::read(&*view, &tracked.key)? == PinClaim::Clusters {
                    pins.push((cid, depth));
                }
            }
        }
        if pins.is_empty() {
            return shown.set_migrated().map(|()| None);
        }
        Ok(Some(Self { kubo, shown, pins }))
    }

    pub(super) async fn run(self: Arc<Self>) {
        for &(cid, depth) in &self.pins {
            while let Err(error) = self.migrate(cid, depth).await {
                tracing::debug!(target: "cluster", %cid, %error, "cannot list the blocks of a pin yet");
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
        // After a failure of the store, the next start begins again.
        _ = blocking(move || self.shown.set_migrated()).await;
    }

    async fn migrate(&self, cid: Cid, depth: PinDepth) -> Result<(), Box<dyn Error + Send + Sync>> {
        let mut blocks = vec![lengthen(&cid)];
        let is_complete = match depth {
            PinDepth::DIRECT => self.kubo.has_block(lengthen(&cid)).await?,
            _ => self.kubo.each_block(Some(&cid.to_string()), |block| blocks.push(block)).await?,
        };
        let shown = self.shown.clone();
        blocking(move || shown.add(&blocks)).await??;
        if is_complete && self.kubo.name_own_pin(cid, depth).await? {
            let store = self.shown.0.clone();
            let claim = PinClaim::ClustersWhileNamed.to_batch(&PinKey::from_cid(&cid));
            blocking(move || store.commit(claim, Durability::Lazy)).await??;
        }
        Ok(())
    }
}
