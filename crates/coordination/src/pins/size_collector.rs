//! Finds the sizes of pins that the IPFS daemon did not report while pinning, as when it had them already
//! (reference/copies.md#space).

use crate::pinset_reader::pages::read_store;
use cluster_core::{
    Cid, PinDepth,
    pinset::{TrackedState, TrackerInput, read::TrackedCursor},
    ports::{BoxFuture, Datastore, IpfsConnector, cluster_api::ApiError, ipfs_connector::IpfsError},
};
use cluster_runtime::{TrackerPort, delay_after, round};
use cluster_unixfs::{cid_format::lengthen, links::stated_size};
use futures_util::future::join_all;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{sync::Notify, time::Instant};

/// Number of pins that are read from the store at a time.
const PAGE: usize = 256;

/// Returns the size that the root block of a pin states. It is never 0, which stands for "not measured".
pub(crate) async fn measure(ipfs: &dyn IpfsConnector, cid: Cid, depth: PinDepth) -> Result<u64, IpfsError> {
    let cid = lengthen(&cid);
    let root = match ipfs.get_block(cid).await {
        Err(error @ (IpfsError::Unreachable { .. } | IpfsError::Timeout { .. })) => return Err(error),
        root => root.ok().flatten().unwrap_or_default(),
    };
    Ok(if depth == PinDepth::DIRECT { root.len() as u64 } else { stated_size(&cid, &root) }.max(1))
}

/// A background job that measures pins once somebody needs their sizes.
pub struct SizeCollector {
    pub(crate) store: Arc<dyn Datastore>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) tracker: Arc<dyn TrackerPort>,
    pub(crate) wanted: Notify,
}

impl SizeCollector {
    /// Runs the job.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.wanted.notified().await;
                let began = Instant::now();
                if let Err(error) = round(self.measure_all()).await {
                    tracing::debug!(target: "pintracker", %error, "cannot measure the pins");
                }
                tokio::time::sleep(delay_after(began, Duration::from_secs(1)).min(Duration::from_mins(10)))
                    .await;
            }
        })
    }

    async fn measure_all(&self) -> Result<(), ApiError> {
        // A root block can state any size, but what is stored is no larger than the repository.
        let most = self.ipfs.repo_stat().await?.repo_size.max(1);
        let mut cursor = TrackedCursor::of(&[TrackedState::Pinned], BTreeSet::new());
        loop {
            let (page, mut sizes);
            (page, cursor) =
                read_store(&self.store, move |store| Ok((cursor.next_page(store, PAGE)?, cursor))).await?;
            if page.is_empty() {
                return Ok(());
            }
            sizes = Vec::new();
            for tracked in page.into_iter().filter(|tracked| tracked.row.size == 0) {
                let depth = tracked.pin.map_or(PinDepth::RECURSIVE, |pin| pin.depth);
                let size = measure(&*self.ipfs, tracked.key.cid(), depth).await?.min(most);
                sizes.push(TrackerInput::Measured { key: tracked.key, size });
            }
            join_all(sizes.into_iter().map(|size| self.tracker.transition(size))).await;
        }
    }
}
