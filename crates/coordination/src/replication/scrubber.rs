//! Reads this peer's copies from Kubo at an even pace, and marks the damaged ones (reference/copies.md#the-scrub).

use crate::pinset_reader::pages::read_store;
use cluster_core::{
    Pin,
    pinset::{
        TrackedState, TrackerInput, TrackerOutcome, TrackerRow,
        counters::{Counter, Counters},
        read::TrackedCursor,
    },
    ports::{BoxFuture, Datastore, IpfsConnector, cluster_api::ApiError, ipfs_connector::IpfsError},
};
use cluster_fetch::{check_next, walk_of};
use cluster_runtime::{TrackerPort, now, round};
use cluster_unixfs::LongCid;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// Number of pins that are read from the store at a time.
const PAGE: usize = 256;

/// How many times in an interval the job looks for the pins that are due.
const LOOKS: u32 = 30;

/// The first look comes no later than this, so that a peer which restarts every day is scrubbed too.
const FIRST_LOOK: Duration = Duration::from_mins(10);

/// What has come of reading a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scrubbed {
    Intact,
    Damaged,
    /// A denylist of Kubo hides one of its blocks.
    Denied,
    /// A read has failed without a sign of damage.
    Failed,
}

/// A background job that finds rot in Kubo's blocks. The tracker repairs what it marks.
pub struct Scrubber {
    /// The store with the tracker's rows.
    pub store: Arc<dyn Datastore>,
    /// Kubo.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// Stores the results.
    pub tracker: Arc<dyn TrackerPort>,
    /// A copy is read when it was pinned or last read this long ago.
    pub interval: Duration,
}

impl Scrubber {
    /// Runs the job.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut pause = FIRST_LOOK.min(self.interval / LOOKS);
            loop {
                tokio::time::sleep(pause.max(Duration::from_millis(200))).await;
                pause = self.interval / LOOKS;
                if let Err(error) = self.scrub_due().await {
                    tracing::debug!(target: "pintracker", %error, "cannot verify the copies; trying again later");
                    pause = pause.min(FIRST_LOOK);
                }
            }
        })
    }

    async fn scrub_due(&self) -> Result<(), ApiError> {
        let held =
            read_store(&self.store, |store| Ok(Counters::read(&*store.snapshot()?, Counter::Bytes)?)).await?;
        // Twice the pace that would just do, so that pins which are due together are not late by a whole interval.
        let per_byte = self.interval.as_secs_f64()
            / 2.0
            / held.max(self.ipfs.repo_stat().await?.repo_size).max(1) as f64;
        let mut cursor = TrackedCursor::of(&[TrackedState::Pinned], BTreeSet::new());
        let mut owed = Duration::ZERO;
        loop {
            let page;
            (page, cursor) =
                round(read_store(&self.store, move |store| Ok((cursor.next_page(store, PAGE)?, cursor))))
                    .await?;
            if page.is_empty() {
                return Ok(());
            }
            for (pin, row) in page.into_iter().filter_map(|tracked| Some((tracked.pin?, tracked.row))) {
                if now().since(row.verified.unwrap_or(row.since)) >= self.interval {
                    self.scrub(&pin, &row, (per_byte, &mut owed), |_| false).await?;
                }
            }
        }
    }

    /// Reads one copy. `owed` is the time that the job has yet to rest for the bytes that it has read. `skips`
    /// sees each block, and says whether that and all below it are known to be intact.
    pub(crate) async fn scrub(
        &self,
        pin: &Pin,
        row: &TrackerRow,
        (per_byte, owed): (f64, &mut Duration),
        mut skips: impl FnMut(&LongCid) -> bool,
    ) -> Result<Scrubbed, IpfsError> {
        let mut walk = walk_of(pin.cid, pin.depth);
        let key = pin.key();
        let result = loop {
            let next = walk.find(|cid| !skips(cid));
            walk.visit_next(next.into_iter().collect());
            match round(check_next(&mut walk, &*self.ipfs)).await {
                Ok(Some(length)) => {
                    *owed += Duration::from_secs_f64(per_byte * length as f64).min(self.interval)
                }
                Ok(None) => break TrackerInput::Verified { key },
                // Kubo refuses to read the block, which says nothing about the copy.
                Err(IpfsError::Damaged { cid, .. }) if self.ipfs.denies(*cid).await => {
                    tracing::info!(target: "pintracker", pin = %pin.cid, block = %cid, "a denylist of Kubo has a block of a pin, which cannot be verified or copied");
                    return Ok(Scrubbed::Denied);
                }
                Err(error @ IpfsError::Damaged { .. }) => {
                    break TrackerInput::Damaged { key, revision: row.revision, error: error.to_string() };
                }
                Err(error @ IpfsError::Unreachable { .. }) => return Err(error),
                // One pin that cannot be read must not keep the others from their turn.
                Err(error) => {
                    tracing::warn!(target: "pintracker", cid = %pin.cid, %error, "cannot verify a copy");
                    return Ok(Scrubbed::Failed);
                }
            }
            if *owed >= Duration::from_millis(50) {
                tokio::time::sleep(std::mem::take(owed)).await;
            }
        };
        let is_damaged = matches!(result, TrackerInput::Damaged { .. });
        if self.tracker.transition(result).await == TrackerOutcome::Applied && is_damaged {
            tracing::error!(target: "pintracker", cid = %pin.cid, "a copy is damaged; repairing it from other peers. Check the disk");
        }
        Ok(if is_damaged { Scrubbed::Damaged } else { Scrubbed::Intact })
    }
}
