//! Gets changes to another writer before they are acknowledged: all those of a peer that departs, which may be wiped at
//! any moment (reference/copies.md#the-verdict-of-a-drain), and the pins of uploads that `batching` would hold back.

use super::PinService;
use cluster_core::Cid;
use std::{
    collections::VecDeque,
    sync::atomic::{AtomicU64, Ordering::SeqCst},
};
use tokio::sync::Mutex;

/// The pins of older uploads wait for their batch like any other.
const MAX_UNPINNED_UPLOADS: usize = 1024;

/// Lets the changes that wait at the same time share one hand-over.
#[derive(Default)]
pub(crate) struct HandOvers {
    asked: AtomicU64,
    /// How many had asked when the last one began, and whether it has worked.
    last: Mutex<(u64, bool)>,
    /// The roots of the latest uploads without a pin, newest first.
    unpinned_uploads: parking_lot::Mutex<VecDeque<Cid>>,
}

impl HandOvers {
    /// Returns whether `root` was uploaded through this peer without a pin, and forgets that.
    pub(super) fn take_upload(&self, root: &Cid) -> bool {
        let mut roots = self.unpinned_uploads.lock();
        roots.iter().position(|known| known == root).and_then(|at| roots.remove(at)).is_some()
    }
}

impl PinService {
    /// Has the pins of these uploads sent at once, when they come in a request of their own.
    pub(crate) fn expect_pins(&self, roots: impl Iterator<Item = Cid>) {
        let mut known = self.hand_overs.unpinned_uploads.lock();
        for root in roots.filter(|_| self.batches) {
            known.truncate(MAX_UNPINNED_UPLOADS - 1);
            known.push_front(root);
        }
    }

    /// Returns whether all changes that this peer has now are on a peer that stays. With Raft they always are.
    pub(crate) async fn hand_over(&self) -> bool {
        !self.roster.is_departing() || self.replicate().await
    }

    /// Sends the pin of an upload at once. Without it, the copies on other peers would be garbage.
    pub(crate) async fn send_batch(&self) {
        if self.batches {
            // If no writer confirms it in time, it is on its way like any change without batching.
            Box::pin(self.replicate()).await;
        }
    }

    async fn replicate(&self) -> bool {
        let roster = &self.roster;
        let Some(history) = self.consensus.history() else { return true };
        let HandOvers { asked, last, .. } = &self.hand_overs;
        let turn = asked.fetch_add(1, SeqCst);
        let mut last = last.lock().await;
        if last.0 <= turn {
            let covered = asked.load(SeqCst);
            let departing = roster.departing();
            let mut writers = roster.present();
            writers
                .retain(|peer| *peer != roster.local && !departing.contains(peer) && roster.is_writer(peer));
            let (foreign, ours): (Vec<_>, Vec<_>) =
                writers.into_iter().partition(|peer| roster.is_foreign(peer));
            // A Go peer cannot say what it has stored.
            let has_only_foreign = ours.is_empty() && !foreign.is_empty();
            let is_stored = history.pack_all().await.unwrap_or(false)
                && (has_only_foreign || history.hand_over(ours).await.unwrap_or(false));
            *last = (covered, is_stored);
        }
        last.1
    }
}
