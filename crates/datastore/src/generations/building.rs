//! Builds a replacement store (a new generation) next to the current one.

use super::notes::{BUILDING, BUILT, CURRENT};
use crate::{durable_file, folder_lock::FolderLock};
use cluster_core::ports::datastore::{Datastore, StoreError};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

/// A replacement store (a new generation) under construction. Dropping it before [`Building::finish`] deletes it.
pub struct Building {
    root: PathBuf,
    name: String,
    old: PathBuf,
    store: Option<Arc<dyn Datastore>>,
    _lock: Arc<FolderLock>,
}

impl std::fmt::Debug for Building {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Building").field("folder", &self.folder()).finish_non_exhaustive()
    }
}

impl Building {
    pub(super) fn new(
        root: PathBuf,
        name: String,
        old: PathBuf,
        store: Arc<dyn Datastore>,
        lock: Arc<FolderLock>,
    ) -> Self {
        Self { root, name, old, store: Some(store), _lock: lock }
    }

    fn folder(&self) -> PathBuf {
        self.root.join(&self.name)
    }

    /// Returns the new store, for the caller to populate.
    ///
    /// # Errors
    /// [`StoreError::Closed`] after the build was finished.
    pub fn store(&self) -> Result<Arc<dyn Datastore>, StoreError> {
        self.store.clone().ok_or(StoreError::Closed)
    }

    /// Switches to this generation, and removes the old one. Before this, the caller must stop everything that uses the
    /// old store, drop its snapshots and close it. Afterwards [`Generations::current`](super::Generations::current)
    /// opens the new store.
    ///
    /// # Errors
    /// If closing or the switch fails, the old generation stays the current one. If only removing the old folder fails,
    /// the next start removes it.
    pub fn finish(self) -> Result<(), StoreError> {
        let old = self.switch()?;
        durable_file::remove_folder(&old)
    }

    /// As [`Building::finish`], but keeps the old generation: it is moved to the new folder `place`, which
    /// [`Generations::open`](super::Generations::open) can open. A crash right after the switch may lose the old state,
    /// but never the new one.
    ///
    /// # Errors
    /// As [`Building::finish`]. If moving the old generation fails, the next start may remove it.
    pub fn finish_keeping(self, place: &Path) -> Result<(), StoreError> {
        let old = self.switch()?;
        durable_file::create_folder(place)?;
        let name = old.file_name().unwrap_or_default();
        let kept = place.join(name);
        std::fs::rename(&old, &kept).map_err(|error| StoreError::io("move", &old, error))?;
        durable_file::replace(&place.join(CURRENT), &format!("{}\n", name.display()))
    }

    /// Returns whether the old generation has a folder. That of a damaged store may be gone.
    pub fn replaces_files(&self) -> bool {
        self.old.exists()
    }

    /// Makes this generation the current one, and returns the folder of the old one.
    fn switch(mut self) -> Result<PathBuf, StoreError> {
        if let Some(store) = self.store.take() {
            store.close()?;
        }
        durable_file::rename(&self.folder().join(BUILDING), BUILT)?;
        durable_file::replace(&self.root.join(CURRENT), &format!("{}\n", self.name))?;
        self.name.clear();
        Ok(self.old.clone())
    }
}

impl Drop for Building {
    fn drop(&mut self) {
        let Some(store) = self.store.take() else { return };
        // The unfinished store is being discarded, so ignore any error from closing it.
        let _ = store.close();
        drop(store);
        if let Err(error) = durable_file::remove_folder(&self.folder()) {
            tracing::warn!(
                target: "service", %error,
                "cannot remove a partly written datastore folder; it will be removed at the next start"
            );
        }
    }
}
