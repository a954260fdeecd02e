//! Tracks IPFS requests that are running or whose results are not committed yet, so that status queries are up to date
//! even while the stored tracker row lags behind.

use super::Action;
use crate::{PinKey, TrackerStatus, UnixMillis, pinset::TrackerRow, ports::ipfs_connector::PinProgress};
use parking_lot::RwLock;
use std::{collections::BTreeMap, sync::Arc};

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
    /// Whether the IPFS daemon has finished pinning. This lets status queries report `pinned` immediately, so the
    /// tracker row can be committed lazily, without an extra fsync.
    pub is_pinned: bool,
}

impl InFlightPin {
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
pub struct InFlight(Arc<RwLock<BTreeMap<PinKey, InFlightPin>>>);

impl InFlight {
    /// Registers an in-flight request for `key`, replacing any existing entry. Also used to update progress.
    pub fn start(&self, key: PinKey, request: InFlightPin) {
        self.0.write().insert(key, request);
    }

    /// Removes the in-flight request for `key`, unless it was started for a revision other than `revision`.
    pub fn end(&self, key: &PinKey, revision: u64) {
        let mut requests = self.0.write();
        if requests.get(key).is_some_and(|request| request.revision == revision) {
            requests.remove(key);
        }
    }

    /// Returns the running request of a pin.
    pub fn get(&self, key: &PinKey) -> Option<InFlightPin> {
        self.0.read().get(key).cloned()
    }

    /// Returns all running requests, in key order.
    pub fn all(&self) -> BTreeMap<PinKey, InFlightPin> {
        self.0.read().clone()
    }
}
