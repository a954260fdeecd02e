//! Tracks IPFS requests that are running or whose results are not committed yet, so that status queries are up to date
//! even while the stored tracker row lags behind.

use super::{Action, FetchMeter};
use crate::{
    PinDepth, PinKey, TrackerStatus, UnixMillis, pinset::TrackerRow, ports::ipfs_connector::PinProgress,
};
use parking_lot::RwLock;
use std::{collections::BTreeMap, sync::Arc};

/// Followers take no sizes, and nobody takes that of an upload. What is forgotten is counted anew.
const MAX_SIZES: usize = 16_384;

/// An in-flight pin or unpin request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InFlightPin {
    /// Pin or unpin.
    pub action: Action,
    /// The revision of the pin's tracker row when the request started.
    pub revision: u64,
    /// When the request started or, if `is_pinned` is set, when it succeeded.
    pub since: UnixMillis,
    /// How far the request has got.
    pub progress: PinProgress,
    /// The same for users.
    pub meter: FetchMeter,
    /// Whether the IPFS daemon has finished pinning. This lets status queries report `pinned` immediately, so the
    /// tracker row can be committed lazily, without an extra fsync.
    pub is_pinned: bool,
}

impl InFlightPin {
    /// Describes a request that starts `now`.
    pub fn new(action: Action, revision: u64, now: UnixMillis) -> Self {
        let progress = PinProgress::default();
        let meter = FetchMeter::new(now);
        Self { action, revision, since: now, progress, meter, is_pinned: false }
    }

    /// Returns the status to show clients while the request is in flight, or `None` if the status of `row` applies
    /// instead, for example because the request is for an older revision.
    pub fn status(&self, row: &TrackerRow) -> Option<TrackerStatus> {
        let is_current = self.revision == row.revision;
        match self.action {
            Action::Pin if is_current && row.state.wants_pin() => {
                Some(if self.is_pinned { TrackerStatus::Pinned } else { TrackerStatus::Pinning })
            }
            // A pin that is now allocated to other peers is shown as remote, even while it is being unpinned here.
            Action::Unpin if is_current && row.state.wants_unpin() => {
                (row.state.status() != TrackerStatus::Remote).then_some(TrackerStatus::Unpinning)
            }
            _ => None,
        }
    }
}

/// A shared map of this peer's in-flight pin and unpin requests to IPFS; clones refer to the same map. The tracker's
/// concurrency limits keep it small.
#[derive(Debug, Clone, Default)]
pub struct InFlight {
    requests: Arc<RwLock<BTreeMap<PinKey, InFlightPin>>>,
    /// What finished fetches have counted, until it is charged to the tenants.
    sizes: Arc<RwLock<BTreeMap<PinKey, (PinDepth, u64)>>>,
}

impl InFlight {
    /// Registers an in-flight request for `key`, replacing any existing entry. Also used to update progress.
    pub fn start(&self, key: PinKey, request: InFlightPin) {
        self.requests.write().insert(key, request);
    }

    /// Removes the in-flight request for `key`, unless it was started for a revision other than `revision`.
    pub fn end(&self, key: &PinKey, revision: u64) {
        let mut requests = self.requests.write();
        if requests.get(key).is_some_and(|request| request.revision == revision) {
            requests.remove(key);
        }
    }

    /// Returns the running request of a pin.
    pub fn get(&self, key: &PinKey) -> Option<InFlightPin> {
        self.requests.read().get(key).cloned()
    }

    /// Returns all running requests, in key order.
    pub fn all(&self) -> BTreeMap<PinKey, InFlightPin> {
        self.requests.read().clone()
    }

    /// Notes how many bytes a fetch to `depth` has counted, so that the content need not be read again.
    pub fn note_size(&self, key: PinKey, depth: PinDepth, bytes: u64) {
        let mut sizes = self.sizes.write();
        if sizes.len() >= MAX_SIZES {
            sizes.clear();
        }
        sizes.insert(key, (depth, bytes));
    }

    /// Takes out what [`InFlight::note_size`] has noted.
    pub fn take_size(&self, key: &PinKey, depth: PinDepth) -> Option<u64> {
        self.sizes.write().remove(key).filter(|(fetched, _)| *fetched == depth).map(|(_, bytes)| bytes)
    }
}
