//! This peer's own statuses. Nothing here contacts other peers.

use super::{
    as_global, count,
    rows::{RecentChecks, mark_if_lost, of_tracked, on_peer, states_of, unpinned},
};
use crate::{
    IpfsWatch, PeerConfig, PeerDeps,
    pinset_reader::pages::{FIRST_PAGE, PAGE, read_store, stream},
    status::merge::bare,
};
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter, TrackerStatus,
    pinset::{
        TrackedState, TrackerInput, TrackerOutcome, TrackerRow,
        counters::{Counter, Counters},
        read,
    },
    planner::Progress,
    ports::{
        BoxStream, Datastore, IpfsConnector,
        cluster_api::{ApiError, LocalPinStatus, PinStatusOnPeer},
        rpc::{Confirmation, Holdings},
        status_api::{FoundStatuses, Totals},
    },
    tracker::{InFlight, confirmable},
};
use cluster_runtime::{TrackerPort, now};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// Memory budget for a page of statuses, in bytes; the size of a status is estimated from the previous page. The budget
/// is small because every stalled client holds two pages in memory.
const PAGE_BYTES: usize = 128 * 1024;

/// Timeout for verifying a single pin with the IPFS daemon. On timeout, the stored status is returned.
const CHECK_LIMIT: Duration = Duration::from_secs(1);

/// How many pins are looked for on the disk before the counters are believed.
const SAMPLE: usize = 4;

/// When the IPFS daemon is queried about a pin.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Check {
    Always,
    UnlessRecent,
}

/// Says how far this peer is with its pins.
pub(crate) struct LocalStatus {
    id: PeerId,
    peername: String,
    store: Arc<dyn Datastore>,
    ipfs: Arc<dyn IpfsConnector>,
    watch: IpfsWatch,
    tracker: Arc<dyn TrackerPort>,
    in_flight: InFlight,
    checks: RecentChecks,
}

impl LocalStatus {
    pub(crate) fn new(config: &PeerConfig, parts: &PeerDeps) -> Self {
        Self {
            id: config.id,
            peername: config.peername.clone(),
            store: parts.store.clone(),
            ipfs: parts.ipfs.clone(),
            watch: parts.watch.clone(),
            tracker: parts.tracker.clone(),
            in_flight: parts.in_flight.clone(),
            checks: RecentChecks::default(),
        }
    }

    /// Builds a status that identifies this peer, and says when all its blocks were last verified. It has an error while
    /// the embedded node is down. A Kubo that is down usually just restarts, but a node has lost its disk.
    pub(super) fn template(&self) -> PinStatusOnPeer {
        let known = self.watch.last();
        let ipfs = known.as_ref().as_ref().map(|id| (id.id, id.addresses.clone()));
        let has_lost_disk =
            self.watch.is_down() && self.ipfs.kept_blocks().is_some_and(|kept| kept.roots().is_some());
        PinStatusOnPeer {
            verified: self.ipfs.verified_at(),
            error: if has_lost_disk {
                "the folder of its embedded node hangs or is gone".to_owned()
            } else {
                String::new()
            },
            ..crate::status::merge::template(self.id, self.peername.clone(), ipfs)
        }
    }

    async fn rows_of(&self, key: &PinKey) -> Result<(Option<Pin>, Option<TrackerRow>), ApiError> {
        if let Some((pin, row)) = read::recent_tracked_pin(&*self.store, key) {
            return Ok((Some(pin), Some(row)));
        }
        let key = key.clone();
        read_store(&self.store, move |store| {
            let snapshot = store.snapshot()?;
            Ok((read::untagged_pin(&*snapshot, &key)?, read::tracker_row(&*snapshot, &key)?))
        })
        .await
    }

    /// Asks the IPFS daemon whether it still has a pin whose stored state is *pinned*. If the daemon lacks the pin,
    /// changes the stored state and returns true.
    async fn verify(&self, key: &PinKey, pin: Option<&Pin>, row: Option<&TrackerRow>, when: Check) -> bool {
        let (Some(pin), Some(row)) = (pin, row) else { return false };
        if row.state != TrackedState::Pinned
            || (self.checks.is_fresh(key, now()) && when == Check::UnlessRecent)
        {
            return false;
        }
        let answer = self.ipfs.pin_status(pin.cid, pin.depth);
        let Ok(Ok(status)) = tokio::time::timeout(CHECK_LIMIT, answer).await else { return false };
        if status.satisfies(pin.depth) {
            return false;
        }
        let missing = TrackerInput::Missing { key: key.clone(), revision: row.revision, next_attempt: now() };
        self.tracker.transition(missing).await == TrackerOutcome::Applied
    }

    pub(crate) async fn status(&self, key: &PinKey) -> Result<LocalPinStatus, ApiError> {
        // Look up the in-flight IPFS request before reading the stored tracker state. In the opposite order, a request
        // finishing between the two reads would make the pin appear queued again.
        let request = self.in_flight.get(key);
        let (mut pin, mut row) = self.rows_of(key).await?;
        if self.verify(key, pin.as_ref(), row.as_ref(), Check::UnlessRecent).await {
            (pin, row) = self.rows_of(key).await?;
        }
        let template = self.template();
        let created = pin.as_ref().and_then(|pin| pin.created_millis()).unwrap_or_else(now);
        let on_peer = match &mut row {
            Some(row) => {
                mark_if_lost(row, self.watch.lost_before());
                on_peer(&template, row, request.as_ref())
            }
            None => unpinned(&template),
        };
        Ok(LocalPinStatus { pin: pin.unwrap_or_else(|| bare(key)), created, on_peer })
    }

    /// Reads the stored states of `keys`. The caller has the pins already, so they are not looked up.
    pub(crate) async fn statuses_of(&self, keys: Vec<PinKey>) -> Result<Vec<LocalPinStatus>, ApiError> {
        let in_flight = self.in_flight.clone();
        let template = self.template();
        let lost_before = self.watch.lost_before();
        read_store(&self.store, move |store| {
            let running = in_flight.all();
            let mut rows = read::tracker_rows(&*store.snapshot()?, &keys)?;
            rows.iter_mut().flatten().for_each(|row| mark_if_lost(row, lost_before));
            let status = |(key, row): (&PinKey, Option<TrackerRow>)| {
                let on_peer =
                    row.map_or_else(|| unpinned(&template), |row| on_peer(&template, &row, running.get(key)));
                LocalPinStatus { pin: bare(key), created: on_peer.timestamp, on_peer }
            };
            Ok(keys.iter().zip(rows).map(status).collect())
        })
        .await
    }

    /// Streams the statuses that pass `filter`. `shape` converts each as it is made, which saves copying them all again.
    pub(crate) fn statuses<T: Send + 'static>(
        &self,
        filter: StatusFilter,
        after: Option<PinKey>,
        shape: impl Fn(LocalPinStatus) -> T + Send + 'static,
    ) -> BoxStream<'static, Result<Vec<T>, ApiError>> {
        let store = self.store.clone();
        let in_flight = self.in_flight.clone();
        let template = self.template();
        let mut limit = FIRST_PAGE;
        let lost_before = self.watch.lost_before();
        let finds_lost = lost_before.is_some() && filter.matches(TrackerStatus::UnexpectedlyUnpinned);
        let stored = if finds_lost || !template.error.is_empty() { StatusFilter::ALL } else { filter };
        let mut cursor = tracked(stored, || in_flight.all().into_keys().collect());
        if let Some(after) = &after {
            cursor = cursor.after(after);
        }
        stream(move || {
            // Read `in_flight` before the store. In the opposite order, a pin that finishes between the two reads would
            // be reported as queued.
            let running = in_flight.all();
            let page = cursor.next_page(&*store, limit)?;
            if page.is_empty() {
                return Ok(None);
            }
            let mut statuses = Vec::with_capacity(page.len());
            let mut bytes = 0;
            for mut tracked in page {
                mark_if_lost(&mut tracked.row, lost_before);
                let status = of_tracked(&template, tracked, &running);
                if filter.matches(status.on_peer.status) {
                    bytes += size_in_memory(&status);
                    statuses.push(shape(status));
                }
            }
            limit = next_limit(statuses.len(), bytes);
            Ok(Some(statuses))
        })
    }

    /// Reads a page of this peer's statuses.
    pub(crate) async fn page(
        &self,
        statuses: StatusFilter,
        after: Option<PinKey>,
        limit: usize,
    ) -> Result<FoundStatuses, ApiError> {
        let in_flight = self.in_flight.clone();
        let template = self.template();
        read_store(&self.store, move |store| {
            // Read `in_flight` before the store. In the opposite order, a pin that finishes between the two reads would
            // be reported as queued.
            let running = in_flight.all();
            let mut cursor = tracked(statuses, || running.keys().cloned().collect());
            if let Some(after) = &after {
                cursor = cursor.after(after);
            }
            let mut found = FoundStatuses { statuses: Vec::new(), next: None };
            while found.statuses.len() < limit {
                let rows = cursor.next_page(store, limit - found.statuses.len())?;
                let Some(last) = rows.last() else {
                    found.next = None;
                    return Ok(found);
                };
                found.next = Some(last.key.as_bytes().to_vec());
                let rows = rows.into_iter().map(|row| of_tracked(&template, row, &running));
                found
                    .statuses
                    .extend(rows.filter(|status| statuses.matches(status.on_peer.status)).map(as_global));
            }
            Ok(found)
        })
        .await
    }

    pub(crate) async fn totals(&self) -> Result<Totals, ApiError> {
        let in_flight = self.in_flight.clone();
        read_store(&self.store, move |store| count(store, &in_flight)).await
    }

    /// Reads from the counters what this peer holds.
    pub(crate) async fn holdings(&self, progress: Progress) -> Result<Holdings, ApiError> {
        let repo = tokio::select! {
            biased;
            repo = self.ipfs.repo_stat() => repo?,
            error = self.watch.until_stalled() => return Err(error),
        };
        let counters = read_store(&self.store, |store| Ok(Counters::load(&*store.snapshot()?)?)).await?;
        let [pinned, bytes, unmeasured] =
            [Counter::State(TrackedState::Pinned), Counter::Bytes, Counter::Unmeasured]
                .map(|counter| if self.watch.lost_before().is_some() { 0 } else { counters.get(counter) });
        let assigned = counters.get(Counter::Peer(self.id)) + counters.get(Counter::Everywhere);
        // A second look rules out a pin that was unpinned on purpose during the first.
        let has_losses =
            pinned > 0 && (self.watch.has_losses() || (!self.has_sample().await && !self.has_sample().await));
        Ok(Holdings { repo, assigned, pinned, bytes, unmeasured, has_losses, progress })
    }

    /// Returns whether the disk has the first few pins that the store calls pinned.
    async fn has_sample(&self) -> bool {
        let sample = read_store(&self.store, |store| {
            let page =
                read::TrackedCursor::of(&[TrackedState::Pinned], BTreeSet::new()).next_page(store, SAMPLE)?;
            Ok(confirmable(&*store.snapshot()?, page.into_iter().map(|tracked| tracked.key).collect())?)
        });
        let Ok(sample) = sample.await else { return false };
        let expected = sample.len();
        let has_all = self.ipfs.held(sample).await.is_ok_and(|held| held.len() == expected);
        if !has_all {
            self.watch.doubt();
        }
        has_all
    }

    /// Returns which of `keys` are allocated to this peer and held by its IPFS daemon
    /// (reference/copies.md#the-release-rule).
    pub(crate) async fn confirm(&self, keys: Vec<PinKey>) -> Result<Confirmation, ApiError> {
        let stored = read_store(&self.store, move |store| {
            let pins = confirmable(&*store.snapshot()?, keys)?;
            if !pins.is_empty() {
                store.sync()?;
            }
            Ok(pins)
        });
        let stored = stored.await?;
        let ipfs = &self.ipfs;
        let daemon = ipfs.id().await?.id;
        let expected = stored.len();
        let pins = ipfs.held(stored).await?;
        if pins.len() < expected {
            self.watch.doubt();
        }
        Ok(Confirmation { daemon, pins })
    }

    /// Retries a CID whose last attempt failed. Returns `None` if it is neither pinned nor tracked.
    pub(crate) async fn recover(&self, key: &PinKey) -> Result<Option<LocalPinStatus>, ApiError> {
        let (pin, row) = self.rows_of(key).await?;
        if pin.is_none() && row.is_none() {
            return Ok(None);
        }
        // The caller may know of a loss that is newer than the last check.
        self.verify(key, pin.as_ref(), row.as_ref(), Check::Always).await;
        self.tracker.transition(TrackerInput::Recover { key: key.clone() }).await;
        self.status(key).await.map(Some)
    }

    pub(crate) fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, ApiError>> {
        let waiting: Vec<TrackedState> = TrackedState::ALL.into_iter().filter(|s| s.is_waiting()).collect();
        let mut cursor = read::TrackedCursor::of(&waiting, BTreeSet::new());
        let store = self.store.clone();
        let in_flight = self.in_flight.clone();
        let template = self.template();
        let tracker = self.tracker.clone();
        let runtime = tokio::runtime::Handle::current();
        let mut limit = FIRST_PAGE;
        stream(move || {
            let page = cursor.next_page(&*store, limit)?;
            if page.is_empty() {
                return Ok(None);
            }
            let keys: Vec<PinKey> = page.into_iter().map(|tracked| tracked.key).collect();
            // Submit all state transitions before awaiting any, so that the store can batch the writes.
            let transitions: Vec<_> = keys
                .iter()
                .map(|key| runtime.spawn(tracker.transition(TrackerInput::Recover { key: key.clone() })))
                .collect();
            let running = in_flight.all();
            let applied = keys.into_iter().zip(transitions).filter_map(|(key, transition)| {
                (runtime.block_on(transition).ok()? == TrackerOutcome::Applied).then_some(key)
            });
            let applied = applied.collect();
            let tracked = read::tracked_pins(&*store.snapshot()?, applied)?;
            let recovered: Vec<_> =
                tracked.into_iter().map(|tracked| of_tracked(&template, tracked, &running)).collect();
            limit = next_limit(recovered.len(), recovered.iter().map(size_in_memory).sum());
            Ok(Some(recovered))
        })
    }
}

/// Opens a cursor over the tracker rows that may match `filter`.
fn tracked(filter: StatusFilter, running: impl FnOnce() -> BTreeSet<PinKey>) -> read::TrackedCursor {
    if filter.is_all() {
        read::TrackedCursor::all()
    } else {
        read::TrackedCursor::of(&states_of(filter), running())
    }
}

/// Estimates how many statuses fit in the next page. The last page had `statuses`, which took `bytes` together.
fn next_limit(statuses: usize, bytes: usize) -> usize {
    (PAGE_BYTES * statuses).checked_div(bytes).unwrap_or(PAGE).clamp(1, PAGE)
}

/// Estimates the memory used by a status: the struct itself and its user-supplied strings.
fn size_in_memory(status: &LocalPinStatus) -> usize {
    let options = &status.pin.options;
    let metadata: usize = options.metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
    let peers = status.pin.allocations.len() + options.user_allocations.len();
    let origins: usize = options.origins.iter().map(|origin| origin.len()).sum();
    let texts = options.name.len() + metadata + status.on_peer.error.len();
    size_of::<LocalPinStatus>() + texts + origins + peers * size_of::<PeerId>()
}
