//! Stops waiting for blocks of the history that were lost with a peer (reference/history.md#blocks-that-nobody-has).
//! Otherwise this peer could never give a verdict again, and would keep to itself the changes that arrived before the gap.

use super::{ASKED_AT_ONCE, SyncStatus};
use cluster_core::ports::history::History;
use futures_util::{StreamExt, stream};
use std::{future::ready, time::Duration};
use tokio::time::sleep;

/// Blocks count as lost when two looks in a row find no writer that they could come from.
const LOOK_EVERY: Duration = Duration::from_secs(30);

impl SyncStatus {
    pub(super) async fn give_up_lost_blocks(&self) {
        let Some(history) = self.consensus.history() else { return };
        let mut seemed_lost = false;
        loop {
            sleep(LOOK_EVERY).await;
            let seem_lost = self.waits_in_vain(history).await;
            if std::mem::replace(&mut seemed_lost, seem_lost) && seem_lost {
                tracing::warn!(
                    target: "crdt",
                    "no peer has the missing blocks of the pinset's history; going on without the changes in them"
                );
                history.give_up_missing_blocks().await;
            }
        }
    }

    /// Returns whether blocks are missing although this peer has all that any writer has.
    async fn waits_in_vain(&self, history: &dyn History) -> bool {
        let is_reconciling = history.past().await.map_or(true, |past| past.reconciling.is_some());
        if self.is_joining() || is_reconciling || history.is_whole().await.unwrap_or(true) {
            return false;
        }
        let writers = self.writers().await;
        let can_be_asked =
            writers.iter().all(|(writer, is_present)| *is_present && !self.roster.is_foreign(writer));
        let asked = Vec::from_iter(writers.into_keys().map(|writer| history.catch_up_with(writer)));
        can_be_asked
            && stream::iter(asked).buffer_unordered(ASKED_AT_ONCE).all(|has| ready(has == Ok(true))).await
            && !history.is_whole().await.unwrap_or(true)
    }
}
