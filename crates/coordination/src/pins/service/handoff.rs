//! A peer that departs may be wiped at any moment, so a change counts only once a peer that stays has it
//! (reference/copies.md#the-verdict-of-a-drain).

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
        let roster = &self.roster;
        let Some(history) = self.consensus.history().filter(|_| roster.is_departing()) else { return true };
        let HandOvers { asked, last } = &self.hand_overs;
        let turn = asked.fetch_add(1, SeqCst);
        let mut last = last.lock().await;
        if last.0 <= turn {
            let (covered, departing) = (asked.load(SeqCst), roster.departing());
            let mut writers = [roster.heard(), roster.connected()].concat();
            writers.retain(|peer| !departing.contains(peer) && roster.is_writer(peer));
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
