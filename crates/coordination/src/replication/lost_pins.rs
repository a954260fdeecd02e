//! Compares the pins that the store calls pinned with the IPFS daemon, whenever the daemon may have lost some: at the
//! peer's start, and after a restart of the daemon (reference/copies.md#lost-content).

use crate::{IpfsWatch, pinset_reader::pages::read_store};
use cluster_core::{
    PinKey,
    pinset::{TrackedState, TrackerInput, TrackerOutcome, read},
    ports::{
        BoxFuture, Datastore, IpfsConnector,
        cluster_api::ApiError,
        datastore::{Cursor, Tree},
        ipfs_connector::{IpfsPin, IpfsPinStatus},
    },
    rate_limit::OncePer,
};
use cluster_runtime::{TrackerPort, now, round};
use futures_util::future::join_all;
use std::{collections::HashSet, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Number of pins that are compared at a time.
const PAGE: usize = 256;

/// How soon a reason for doubt is acted on.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// Number of pins in a sample.
const SAMPLE: usize = 16;

/// How often a sample of the pins is compared without such a reason. This notices an empty daemon whose restart nobody saw.
const SAMPLE_EVERY: Duration = Duration::from_secs(5);

/// A background job that finds the pins that the IPFS daemon has lost, and has the tracker pin them again.
pub struct LostPinDetector {
    store: Arc<dyn Datastore>,
    ipfs: Arc<dyn IpfsConnector>,
    tracker: Arc<dyn TrackerPort>,
    watch: IpfsWatch,
    sampled: OncePer,
    /// Where the next sample is taken.
    samples: Cursor,
    /// Number of lost pins that were found since all pins were last compared.
    lost: usize,
}

fn pinned() -> Cursor {
    Cursor::prefix(Tree::ByStatus, &[TrackedState::Pinned.number()])
}

impl LostPinDetector {
    /// Creates the job. Its first round compares all pins: nobody watched the daemon while the peer was stopped.
    pub fn new(
        store: Arc<dyn Datastore>,
        ipfs: Arc<dyn IpfsConnector>,
        tracker: Arc<dyn TrackerPort>,
        watch: IpfsWatch,
    ) -> Self {
        watch.doubt();
        let sampled = OncePer::after(SAMPLE_EVERY, Instant::now().into_std());
        Self { store, ipfs, tracker, watch, sampled, samples: pinned(), lost: 0 }
    }

    /// Runs the job.
    pub fn run(mut self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                round(self.compare_if_due()).await;
                tokio::time::sleep(CHECK_EVERY).await;
            }
        })
    }

    async fn compare_if_due(&mut self) {
        // While the daemon is down, the watch logs that, and raises a doubt once it is back.
        if self.sampled.due(Instant::now().into_std()).is_some() {
            let mut samples = self.samples.clone();
            if let Ok((_, 1..)) = self.compare(&mut samples, SAMPLE).await {
                self.watch.doubt();
            }
            self.samples = if samples.is_done() { pinned() } else { samples };
        }
        if self.watch.take_doubt()
            && let Err(error) = self.compare_all().await
        {
            tracing::debug!(target: "pintracker", %error, "cannot compare the pins with the IPFS daemon; trying again");
            self.watch.doubt();
        }
    }

    async fn compare_all(&mut self) -> Result<(), ApiError> {
        let mut cursor = pinned();
        let began = now();
        while !cursor.is_done() {
            let page_began = Instant::now();
            let (compared, lost) = self.compare(&mut cursor, PAGE).await?;
            if lost == 0 {
                // Leave the daemon half of its time, as long as all is well.
                tokio::time::sleep(page_began.elapsed()).await;
            } else if lost == compared {
                // Going through millions of pins takes minutes. Meanwhile none of them may pass for pinned.
                self.watch.set_lost_before(Some(began));
            }
        }
        self.watch.set_lost_before(None);
        self.watch.set_has_losses(false);
        if let lost @ 1.. = std::mem::take(&mut self.lost) {
            tracing::warn!(target: "pintracker", lost, "queued all pins that the IPFS daemon has lost");
        }
        Ok(())
    }

    /// Compares the next `limit` pins, and marks the lost ones. Returns how many were compared, and how many are lost.
    async fn compare(&mut self, cursor: &mut Cursor, limit: usize) -> Result<(usize, usize), ApiError> {
        let mut next = cursor.clone();
        let (next, mut page) = read_store(&self.store, move |store| {
            let view = store.snapshot()?;
            let rows = next.next_page_of(&*view, limit)?;
            let keys = rows.iter().filter_map(|(index, _)| PinKey::from_bytes(index.get(1..)?).ok());
            Ok((next, read::tracked_pins(&*view, keys.collect())?))
        })
        .await?;
        *cursor = next;
        let pins = page.iter().filter_map(|tracked| tracked.pin.as_ref());
        let pins = pins.map(|pin| IpfsPin { cid: pin.cid, status: IpfsPinStatus::of(pin.depth) }).collect();
        let held: HashSet<_> =
            self.ipfs.held(pins).await?.iter().map(|pin| PinKey::from_cid(&pin.cid)).collect();
        let compared = page.len();
        page.retain(|tracked| !held.contains(&tracked.key));
        // A pin that was unpinned on purpose meanwhile has another revision, and is not marked.
        let marks = page.into_iter().map(|read::Tracked { key, row, .. }| {
            self.tracker.transition(TrackerInput::Missing {
                key,
                revision: row.revision,
                next_attempt: now(),
            })
        });
        let lost =
            join_all(marks).await.into_iter().filter(|outcome| *outcome == TrackerOutcome::Applied).count();
        if lost > 0 && self.lost == 0 {
            self.watch.set_has_losses(true);
            tracing::error!(
                target: "pintracker",
                "the IPFS daemon has lost pins, as after a change of its disk; looking for all of them, and fetching them \
                 again"
            );
        }
        self.lost += lost;
        Ok((compared, lost))
    }
}
