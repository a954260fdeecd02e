//! Knows whether pins may be given a [`Lineage`](cluster_core::pin::Lineage). The members of Raft must all store the same
//! bytes, and an earlier release would drop that field.

use super::SyncStatus;
use cluster_core::{
    capability::Capability,
    ports::{
        cluster_api::ApiError,
        datastore::{Batch, Durability, Tree},
    },
};
use std::{sync::atomic::Ordering::Relaxed, time::Duration};
use tokio::time::sleep;

/// Key of the row in [`Tree::Meta`] that says that all members were once heard to keep lineages. The member that needs them
/// most is one that has long been off.
const ALL_KEEP_LINEAGE: &[u8] = b"all-keep-lineage";

const CHECK_EVERY: Duration = Duration::from_millis(500);

impl SyncStatus {
    pub(super) async fn watch_lineage_support(&self) {
        let roster = &self.roster;
        if !roster.is_raft {
            return;
        }
        let noted = self.pinset.view(|view| view.get(Tree::Meta, ALL_KEEP_LINEAGE)).await;
        roster.all_keep_lineage.store(matches!(noted, Ok(Some(_))), Relaxed);
        loop {
            let heard = Vec::from_iter(roster.members().iter().map(|it| roster.has(it, Capability::Lineage)));
            // A peer that is alone knows nothing of the members to come.
            let has_heard_all = heard.len() > 1 && !heard.contains(&None);
            let before = roster.all_keep_lineage.load(Relaxed);
            let all_keep = !heard.contains(&Some(false)) && (before || has_heard_all);
            if all_keep != before {
                roster.all_keep_lineage.store(all_keep, Relaxed);
                // Without the row, this peer only has to hear all members again after its next start.
                _ = self.note_lineage_support(all_keep).await;
            }
            sleep(CHECK_EVERY).await;
        }
    }

    async fn note_lineage_support(&self, all_keep: bool) -> Result<(), ApiError> {
        let mut batch = Batch::new();
        match all_keep {
            true => batch.put(Tree::Meta, ALL_KEEP_LINEAGE, Vec::new()),
            false => batch.delete(Tree::Meta, ALL_KEEP_LINEAGE),
        }
        self.pinset.read(move |store| Ok(store.commit(batch, Durability::Lazy)?)).await
    }
}
