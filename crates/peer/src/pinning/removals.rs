//! The peers whose removal is under way.

use cluster_core::PeerId;
use parking_lot::Mutex;

/// The peers that this peer is removing. They get no new pins from it, and their copies do not count.
#[derive(Default)]
pub(crate) struct Removals(Mutex<Vec<PeerId>>);

/// Keeps a peer in [`Removals`] until it is dropped.
pub(crate) struct RemovalGuard<'a>(&'a Removals, PeerId);

impl Removals {
    pub(crate) fn peers(&self) -> Vec<PeerId> {
        self.0.lock().clone()
    }

    pub(crate) fn begin(&self, peer: PeerId) -> RemovalGuard<'_> {
        self.0.lock().push(peer);
        RemovalGuard(self, peer)
    }
}

impl Drop for RemovalGuard<'_> {
    fn drop(&mut self) {
        let mut peers = self.0.0.lock();
        if let Some(place) = peers.iter().position(|peer| *peer == self.1) {
            peers.swap_remove(place);
        }
    }
}
