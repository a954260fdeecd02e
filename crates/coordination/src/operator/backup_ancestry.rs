//! Lets every writer know the backups that its state descends from (internals/state.md#the-ancestry-of-a-store).

use super::backup::BackupService;
use crate::roster::inventory_query::InventoryQuery;
use cluster_core::backup::Ancestry;
use futures_util::{StreamExt, future::BoxFuture, stream};
use serde::de::DeserializeOwned;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// How long a writer may take to answer, and how many are asked at once.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
const ASKED_AT_ONCE: usize = 32;

impl BackupService {
    /// Runs the job that adopts the backups of other writers, so that they stay known when such a writer loses its store.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.backup_taken.notified().await;
                // Before catching up, so that what these backups have is among the changes that arrive.
                let ancestry = self.ancestry_of_writers().await;
                let gaps = self.catch_up_for_backup().await;
                let has_all = gaps.is_ok_and(|(lacks, lacks_of_kubo)| lacks.len() == lacks_of_kubo);
                if has_all {
                    self.remember(ancestry).await;
                    tracing::info!(target: "cluster", "this peer has all that another writer has just backed up");
                }
            }
        })
    }

    /// Tells the running writers that this peer has taken a backup. One that misses this learns it with the next.
    pub(super) async fn tell_writers(&self) {
        self.ask_writers::<()>(InventoryQuery::BackupTaken).await;
    }

    /// Collects the backups that the running writers descend from, so that any writer can replace the file of another.
    pub(super) async fn ancestry_of_writers(&self) -> Ancestry {
        let mut all = Ancestry::default();
        for ancestry in self.ask_writers(InventoryQuery::Ancestry).await {
            all.extend(ancestry);
        }
        all
    }

    /// Returns the answers that arrive in time.
    async fn ask_writers<T: DeserializeOwned>(&self, query: InventoryQuery) -> Vec<T> {
        let writers = self.sync_status.writers().await;
        let present = writers.into_iter().filter(|(_, is_present)| *is_present);
        let asked = Vec::from_iter(
            present.map(|(peer, _)| timeout(ANSWER_LIMIT, query.clone().put::<T>(&self.roster, peer))),
        );
        let answers: Vec<_> = stream::iter(asked).buffer_unordered(ASKED_AT_ONCE).collect().await;
        answers.into_iter().filter_map(|answer| answer.ok()?.ok()?).collect()
    }

    /// A full disk must not prevent a backup. Without the record, the next one at worst keeps this file.
    pub(super) async fn remember(&self, ancestry: Ancestry) {
        if let Err(error) = self.pinset.read(move |store| Ok(ancestry.add_to(store)?)).await {
            tracing::warn!(target: "cluster", %error, "cannot record the backup in the store");
        }
    }
}
