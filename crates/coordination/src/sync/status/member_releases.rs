//! Remembers that all members of Raft run this release. Until then, pins get no [`Lineage`](cluster_core::pin::Lineage): the
//! members must all store the same bytes, and 0.6.0 would drop that field.

use super::SyncStatus;
use cluster_core::{
    ports::{
        cluster_api::ApiError,
        datastore::{Batch, Durability, Tree},
    },
    release::Release,
};
use std::{sync::atomic::Ordering::Relaxed, time::Duration};
use tokio::time::sleep;

/// Key of the row in [`Tree::Meta`] that says that all members were once heard to run 0.7.0. The member that needs
/// lineages most is one that has long been off.
const MEMBERS_RUN_0_7: &[u8] = b"members-run-0.7";

const CHECK_EVERY: Duration = Duration::from_millis(500);

impl SyncStatus {
    pub(super) async fn watch_member_releases(&self) {
        let roster = &self.roster;
        if !roster.is_raft {
            return;
        }
        let noted = self.pinset.view(|view| view.get(Tree::Meta, MEMBERS_RUN_0_7)).await;
        roster.were_members_current.store(matches!(noted, Ok(Some(_))), Relaxed);
        loop {
            let is_current = |member: &_| roster.release_of(member).map(|release| release >= Release::V0_7);
            let heard = Vec::from_iter(roster.members().iter().map(is_current));
            // A peer that is alone knows nothing of the members to come.
            let has_heard_all = heard.len() > 1 && !heard.contains(&None);
            let before = roster.were_members_current.load(Relaxed);
            let are_current = !heard.contains(&Some(false)) && (before || has_heard_all);
            if are_current != before {
                roster.were_members_current.store(are_current, Relaxed);
                // Without the row, this peer only has to hear all members again after its next start.
                _ = self.note_member_releases(are_current).await;
            }
            sleep(CHECK_EVERY).await;
        }
    }

    async fn note_member_releases(&self, are_current: bool) -> Result<(), ApiError> {
        let mut batch = Batch::new();
        match are_current {
            true => batch.put(Tree::Meta, MEMBERS_RUN_0_7, Vec::new()),
            false => batch.delete(Tree::Meta, MEMBERS_RUN_0_7),
        }
        self.pinset.read(move |store| Ok(store.commit(batch, Durability::Lazy)?)).await
    }
}
