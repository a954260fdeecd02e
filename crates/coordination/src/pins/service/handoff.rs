//! Gets changes to another writer before they are acknowledged: all those of a peer that departs, which may be wiped at
//! any moment (reference/copies.md#the-verdict-of-a-drain), and the pins of uploads that `batching` would hold back.

use super::PinService;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use tokio::sync::Mutex;

/// Lets the changes that wait at the same time share one hand-over.
#[derive(Default)]
pub(crate) struct HandOvers {
    asked: AtomicU64,
    /// How many had asked when the last one began, and whether it has worked.
    last: Mutex<(u64, bool)>,
}

impl PinService {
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
        let HandOvers { asked, last } = &self.hand_overs;
        let turn = asked.fetch_add(1, SeqCst);
        let mut last = last.lock().await;
        if last.0 <= turn {
            let (covered, departing) = (asked.load(SeqCst), roster.departing());
            let mut writers = [roster.heard(), roster.connected()].concat();
            writers
                .retain(|peer| *peer != roster.local && !departing.contains(peer) && roster.is_writer(peer));
            writers.sort_unstable();
            writers.dedup();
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
