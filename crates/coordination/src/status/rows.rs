//! Converts the tracker's stored pin states into the statuses reported to clients.
//! Listing and filtering them is in `local.rs`.

use crate::status::merge::bare;
use cluster_core::{
    PinKey, StatusFilter, TrackerStatus, UnixMillis,
    pinset::{TrackedState, TrackerRow, read::Tracked},
    ports::cluster_api::{LocalPinStatus, PinActivity, PinStatusOnPeer},
    tracker::InFlightPin,
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// Minimum interval between asking the IPFS daemon whether the same CID is still pinned.
pub(crate) const RECHECK_AFTER: Duration = Duration::from_secs(5);

/// How many checked CIDs are remembered; the oldest is forgotten first.
const REMEMBERED: usize = 4096;

/// Records when each CID was last verified with the IPFS daemon, to avoid repeating the check.
#[derive(Debug, Default)]
pub(crate) struct RecentChecks(Mutex<(BTreeMap<PinKey, UnixMillis>, VecDeque<PinKey>)>);

impl RecentChecks {
    /// Returns whether the CID was verified with the IPFS daemon within the last [`RECHECK_AFTER`]. If not, records `now` as
    /// its verification time.
    pub(crate) fn is_fresh(&self, key: &PinKey, now: UnixMillis) -> bool {
        let mut memory = self.0.lock();
        let (times, order) = &mut *memory;
        if times.get(key).is_some_and(|at| now.since(*at) < RECHECK_AFTER) {
            return true;
        }
        if times.insert(key.clone(), now).is_none() {
            order.push_back(key.clone());
        }
        if order.len() > REMEMBERED
            && let Some(oldest) = order.pop_front()
        {
            times.remove(&oldest);
        }
        false
    }
}

/// Returns the stored states that match `filter`. Pins with an in-flight IPFS request are still stored as queued or
/// waiting, so callers must look them up separately in `InFlight`.
pub(crate) fn states_of(filter: StatusFilter) -> Vec<TrackedState> {
    TrackedState::ALL.into_iter().filter(|state| filter.matches(state.status())).collect()
}

/// Returns whether `status` implies that the pin is in the reporting peer's pinset. Peers also report statuses for
/// removed pins that they have yet to unpin.
pub(crate) fn is_in_pinset(status: TrackerStatus) -> bool {
    use TrackerStatus::{UnpinError, UnpinQueued, Unpinned, Unpinning};
    !matches!(status, UnpinError | UnpinQueued | Unpinned | Unpinning)
}

/// The error text shown in a pin's status while garbage collection blocks its IPFS request.
const WAITS_FOR_COLLECTION: &str = "waiting: the IPFS daemon pins nothing while it collects garbage";

/// Corrects a row that says *pinned* of something that the IPFS daemon has lost; see `IpfsWatch::lost_before`.
pub(crate) fn mark_if_lost(row: &mut TrackerRow, lost_before: Option<UnixMillis>) {
    if lost_before.is_some_and(|time| row.state == TrackedState::Pinned && row.since < time) {
        row.mark_lost();
    }
}

/// Makes the status of one pin on this peer.
pub(crate) fn on_peer(
    template: &PinStatusOnPeer,
    row: &TrackerRow,
    request: Option<&InFlightPin>,
) -> PinStatusOnPeer {
    let current = request.and_then(|request| Some((request, request.status(row)?)));
    let status = current.map_or(row.state.status(), |(_, status)| status);
    if status == TrackerStatus::Pinned && !template.error.is_empty() {
        return PinStatusOnPeer { status: TrackerStatus::ClusterError, verified: None, ..template.clone() };
    }
    PinStatusOnPeer {
        status,
        timestamp: current.map_or(row.since, |(request, _)| request.since),
        error: match current {
            Some((request, _)) if request.progress.waits_for_garbage_collection => {
                WAITS_FOR_COLLECTION.to_owned()
            }
            Some(_) => String::new(),
            None if row.state.is_kept() || row.state.is_queued() => String::new(),
            None => row.error.clone(),
        },
        surplus: if row.state.is_kept() { row.error.clone() } else { String::new() },
        size: if row.state.may_hold() { row.size } else { 0 },
        // The embedded node verifies all its blocks in rounds. A round vouches for the copies that are older.
        verified: row
            .verified
            .or(template.verified.filter(|at| row.state == TrackedState::Pinned && *at >= row.since)),
        activity: activity(row, status, current.map(|(request, _)| request)),
        attempt_count: row.attempts + u32::from(current.is_some()),
        priority_pin: row.state == TrackedState::PinQueuedPriority && status != TrackerStatus::Pinned,
        peer: template.peer,
        peername: template.peername.clone(),
        ipfs_peer_id: template.ipfs_peer_id,
        ipfs_peer_addresses: template.ipfs_peer_addresses.clone(),
    }
}

/// `request` is the running attempt.
fn activity(
    row: &TrackerRow,
    status: TrackerStatus,
    request: Option<&InFlightPin>,
) -> Option<Box<PinActivity>> {
    let has_failed = !row.error.is_empty() && !row.state.is_kept() && status != TrackerStatus::Pinned;
    let fetch = request.filter(|_| status == TrackerStatus::Pinning);
    let is_waiting = has_failed && row.state.is_waiting();
    (has_failed || fetch.is_some()).then(|| {
        Box::new(PinActivity {
            fetch: fetch.map(|request| request.meter.read(cluster_runtime::now())),
            last_error: if has_failed { row.error.clone() } else { String::new() },
            failed_at: is_waiting.then_some(row.since),
            next_attempt: row.next_attempt.filter(|_| is_waiting && request.is_none()),
        })
    })
}

/// Makes the status of a CID that a peer does not track.
pub(crate) fn unpinned(template: &PinStatusOnPeer) -> PinStatusOnPeer {
    PinStatusOnPeer {
        status: TrackerStatus::Unpinned,
        verified: None,
        error: String::new(),
        ..template.clone()
    }
}

/// Makes the status of a tracked pin.
#[inline]
pub(crate) fn of_tracked(
    template: &PinStatusOnPeer,
    tracked: Tracked,
    in_flight: &BTreeMap<PinKey, InFlightPin>,
) -> LocalPinStatus {
    let Tracked { key, pin, row } = tracked;
    let on_peer = on_peer(template, &row, in_flight.get(&key));
    let created = pin.as_ref().and_then(|pin| pin.created_millis()).unwrap_or(row.since);
    LocalPinStatus { pin: pin.unwrap_or_else(|| bare(&key)), created, on_peer }
}
