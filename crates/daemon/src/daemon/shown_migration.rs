//! Lists the blocks of the pins that a volunteer had before it kept [`ShownBlocks`]. They may be the cluster's last copies.

use cluster_core::{
    Pin, PinDepth,
    pinset::{TrackedState, read::TrackedCursor, sharing::PinClaim},
    ports::datastore::{MAX_PAGE, StoreError},
    shown_blocks::ShownBlocks,
};
use cluster_kubo::Kubo;
use cluster_runtime::blocking;
use cluster_unixfs::cid_format::lengthen;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The pins whose blocks are still to be listed.
pub(super) struct ShownMigration {
    kubo: Arc<Kubo>,
    shown: ShownBlocks,
    pins: Vec<(cluster_core::Cid, PinDepth)>,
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
            let mut blocks = vec![lengthen(&cid)];
            while depth != PinDepth::DIRECT
                && self.kubo.each_block(Some(&cid.to_string()), |block| blocks.push(block)).await.is_err()
            {
                blocks.truncate(1);
                tokio::time::sleep(RETRY_AFTER).await;
            }
            let shown = self.shown.clone();
            // After a failure of the store, the next start begins again.
            let Ok(Ok(())) = blocking(move || shown.add(&blocks)).await else { return };
        }
        _ = blocking(move || self.shown.set_migrated()).await;
    }
}
