//! The peers whose removal is under way, on this peer or on another.

use cluster_core::PeerId;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// A removal that is not noted again for this long has ended with the peer that ran it.
const LIFETIME: Duration = Duration::from_mins(10);

/// The running removals, each under a random number.
#[derive(Default)]
pub(crate) struct Removals(Mutex<BTreeMap<u64, (PeerId, Instant)>>);

impl Removals {
    pub(super) fn peers(&self) -> Vec<PeerId> {
        let mut all = self.0.lock();
        all.retain(|_, (_, noted)| noted.elapsed() < LIFETIME);
        all.values().map(|(peer, _)| *peer).collect()
    }

    /// Notes that a removal of `peer` runs, or with `None` that it has ended.
    pub(crate) fn note(&self, number: u64, peer: Option<PeerId>) {
        match peer {
            Some(peer) => self.0.lock().insert(number, (peer, Instant::now())),
            None => self.0.lock().remove(&number),
        };
    }
}
