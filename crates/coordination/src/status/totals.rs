//! Computes pin totals from the counters maintained in the store.

use cluster_core::{
    PinKind, TrackerStatus,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
        read,
    },
    ports::{Datastore, cluster_api::ApiError, status_api::Totals},
    tracker::InFlight,
};

/// Counts the pins by kind, status and peer. A pin with an in-flight IPFS request counts as in progress, not as queued.
///
/// # Errors
/// When the store fails.
pub fn count(store: &dyn Datastore, in_flight: &InFlight) -> Result<Totals, ApiError> {
    let running = in_flight.all();
    let snapshot = store.snapshot()?;
    let counters = Counters::load(&*snapshot)?;
    let mut statuses: Vec<(TrackerStatus, u64)> =
        TrackerStatus::ALL.into_iter().map(|status| (status, 0)).collect();
    let mut change = |status: TrackerStatus, by: &dyn Fn(u64) -> u64| {
        if let Some((_, total)) = statuses.iter_mut().find(|(other, _)| *other == status) {
            *total = by(*total);
        }
    };
    for state in TrackedState::ALL {
        change(state.status(), &|total| total + counters.get(Counter::State(state)));
    }
    for (key, request) in &running {
        let Some(row) = read::tracker_row(&*snapshot, key)? else { continue };
        if let Some(status) = request.status(&row) {
            change(row.state.status(), &|total| total.saturating_sub(1));
            change(status, &|total| total + 1);
        }
    }
    statuses.retain(|(_, total)| *total != 0);
    let mut kinds = Vec::new();
    let mut peers = Vec::new();
    for (counter, total) in counters.iter() {
        match counter {
            Counter::Kind(kind) => kinds.push((PinKind::from_stored(i32::from(kind)), total)),
            Counter::Peer(peer) => peers.push((peer, total)),
            _ => {}
        }
    }
    peers.sort_by_cached_key(|(peer, _)| peer.to_base58());
    Ok(Totals { kinds, statuses, peers })
}
