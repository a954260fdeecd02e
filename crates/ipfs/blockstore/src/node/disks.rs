//! Keeps callers from waiting for a disk that hangs, and takes the operator's commands about disks.

use super::Node;
use crate::store::{BlockStore, Result, failed};
use cluster_core::disk::{DiskAction, DiskReport};
use cluster_unixfs::LongCid;
use std::{
    path::{Path, PathBuf},
    sync::atomic::Ordering::Relaxed,
    time::Duration,
};

impl Node {
    /// Describes the node's own folder, and then its other disks. Does not block.
    pub fn disks(&self) -> Vec<DiskReport> {
        self.store.disk_reports()
    }

    /// Changes how long a disk that has left service is awaited.
    pub fn set_disk_grace_period(&self, period: Duration) {
        self.store.disks.shared.grace_period.store(period.as_secs(), Relaxed);
    }

    /// Has the drain of a disk name `what`, if `path` is on the same device. Blocks.
    pub fn note_other_file(&self, what: &str, path: &Path) {
        self.store.note_other_file(what, path);
    }

    /// Begins or ends the drain of a disk, or takes a new one in its place.
    ///
    /// # Errors
    /// With a text for the operator.
    pub async fn change_disk(&self, action: DiskAction, path: PathBuf) -> std::result::Result<(), String> {
        let changed =
            self.run(self.upkeep.clone().lock_owned(), move |store, _| Ok(store.change_disk(action, &path)));
        changed.await.map_err(|error| error.to_string())?
    }

    /// Gives up on `work` when the disk of the index hangs.
    pub(super) async fn unless_hanging<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        let mut hangs = self.store.disks.home.hangs.subscribe();
        let mut work = std::pin::pin!(work);
        loop {
            self.store.check_answers()?;
            tokio::select! {
            biased;
            result = &mut work => return result,
            _ = hangs.changed() => {}
            }
        }
    }

    /// Runs `work` in the queue of the disk that has the block `first`, so that the readers of a slow disk hold up no others.
    pub(super) async fn read_from_disk<T: Send + 'static>(
        &self,
        first: Option<LongCid>,
        work: impl FnOnce(&BlockStore) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        if let Some(cid) = first.filter(|_| !self.store.disks.is_single() && !cluster_runtime::is_simulated())
            && let Some(disk) = self.read(move |store| store.disk_with(&cid)).await?
            && let Some(threads) = &disk.threads
        {
            let store = self.store.clone();
            let read = async {
                let turn = disk.readers.clone().acquire_owned().await;
                threads.spawn_blocking(move || (work(&store), turn).0).await.map_err(failed)?
            };
            return self.unless_hanging(read).await;
        }
        self.read(work).await
    }
}
