//! Counts the blocks and pins of a running peer.

use cluster_consensus::crdt::{WalkProgress, read_progress};
use cluster_coordination::count;
use cluster_core::{
    ports::{Datastore, status_api::Totals},
    tracker::InFlight,
};
use std::sync::Arc;

/// Counts the blocks and pins in the store of a running peer.
#[derive(Clone)]
pub(crate) struct Counts {
    store: Arc<dyn Datastore>,
    in_flight: InFlight,
}

impl Counts {
    pub(super) fn new(store: Arc<dyn Datastore>, in_flight: InFlight) -> Self {
        Self { store, in_flight }
    }

    /// Returns the numbers of merged and missing CRDT blocks, and the pin counts by status. Returns `None` on a store
    /// error, which is logged elsewhere.
    pub(crate) async fn read(&self) -> Option<(WalkProgress, Totals)> {
        let Self { store, in_flight } = self.clone();
        let read = tokio::task::spawn_blocking(move || {
            let walks = store.snapshot().and_then(|view| read_progress(&*view)).ok()?;
            Some((walks, count(&*store, &in_flight).ok()?))
        });
        read.await.ok().flatten()
    }
}
