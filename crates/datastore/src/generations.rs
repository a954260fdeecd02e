//! The folder `store/` with the *generations* of a peer's state. A generation is a folder with a complete store. The
//! file `CURRENT` names the one in use.
//!
//! Commands that replace the whole state (import, restore, cleanup, conversion) fill a new generation beside the
//! current one, then switch to it by atomically replacing `CURRENT`. After a crash, the peer therefore has
//! either the old or the new state, never a mixture.

mod build_purpose;
mod building;
mod notes;

pub use build_purpose::BuildPurpose;
pub use building::Building;

use crate::{
    EngineKind, FjallStore, MemoryStore, OpenError, SledStore, StoreOptions, durable_file, engine_marker,
    folder_lock::FolderLock,
};
use cluster_core::ports::datastore::{Datastore, StoreError};
use notes::{BUILDING, BUILT, CURRENT};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Folder name of a new store's first generation.
const FIRST: &str = "1";

/// A peer's `store/` folder, whose numbered subfolders (generations) each hold a complete store. The folder stays
/// locked until this value and every [`Building`] created from it are dropped.
#[derive(Debug)]
pub struct Generations {
    root: PathBuf,
    options: StoreOptions,
    lock: Arc<FolderLock>,
}

impl Generations {
    /// Opens or creates the folder. If a replacement of the store (such as an import) was interrupted, removes its
    /// leftovers and logs whether the old or the new state is in use.
    ///
    /// # Errors
    /// [`StoreError::Locked`] while somebody else uses the folder. [`StoreError::Damaged`] when `CURRENT` names no
    /// generation, or is missing although there are generations.
    pub fn open(root: &Path, options: StoreOptions) -> Result<Self, OpenError> {
        durable_file::create_folder(root)?;
        let lock = Arc::new(FolderLock::take(root)?);
        let generations = Self { root: root.to_owned(), options, lock };
        if durable_file::read(&root.join(CURRENT))?.is_none() {
            generations.create_first()?;
        }
        generations.remove_leftovers()?;
        Ok(generations)
    }

    /// Returns the folder of the generation that is in use below `root`. It takes no lock, so the peer may run.
    pub fn current_folder(root: &Path) -> Option<PathBuf> {
        let text = durable_file::read(&root.join(CURRENT)).ok()??;
        number(text.trim_end()).map(|_| root.join(text.trim_end()))
    }

    /// Creates the first generation. Fails if generation folders already exist: they may hold a peer's state, and
    /// `remove_leftovers` would later delete them as unused.
    fn create_first(&self) -> Result<(), StoreError> {
        let names = self.names()?;
        let folder = self.root.join(FIRST);
        // Accept an empty first generation: it is left over from an interrupted earlier call.
        let is_unused = fs::read_dir(&folder).is_ok_and(|mut entries| entries.next().is_none());
        if !(names.is_empty() || (names == [FIRST] && is_unused)) {
            let detail = format!("the file is missing, but there are generations: {}", names.join(", "));
            return Err(StoreError::Damaged { path: self.root.join(CURRENT), detail });
        }
        durable_file::create_folder(&folder)?;
        durable_file::replace(&self.root.join(CURRENT), &format!("{FIRST}\n"))
    }

    /// Reads the current generation's name from `CURRENT`. Not cached, because `Building::finish` changes it.
    fn current_name(&self) -> Result<String, StoreError> {
        let path = self.root.join(CURRENT);
        let text = durable_file::read(&path)?.unwrap_or_default();
        let name = text.trim_end();
        if number(name).is_none() || !self.root.join(name).is_dir() {
            let name: String = name.chars().take(32).collect();
            let detail = format!("it names the generation {name:?}, which does not exist");
            return Err(StoreError::Damaged { path, detail });
        }
        Ok(name.to_owned())
    }

    /// Removes unused generations: those left half-built, and those that were replaced but not yet deleted.
    fn remove_leftovers(&self) -> Result<(), OpenError> {
        let current = self.current_name()?;
        if let Some(purpose) = self.note(&current, BUILT)? {
            tracing::info!(target: "service", "{purpose} is complete: the peer's stored data has been replaced");
            durable_file::remove(&self.root.join(&current).join(BUILT))?;
        }
        for name in self.names()? {
            if name == current {
                continue;
            }
            let folder = self.root.join(&name);
            let interrupted = self.note(&name, BUILDING)?.or(self.note(&name, BUILT)?);
            if interrupted.is_some() || number(&name) > number(&current) {
                // The purpose is unknown if the process was killed before it could write the `BUILDING` file.
                let what = interrupted
                    .map_or("a replacement of the whole state".to_owned(), |what| what.to_string());
                tracing::warn!(
                    target: "service",
                    "{what} was interrupted; the peer's previous data is unchanged and remains in use"
                );
            }
            tracing::info!(
                target: "service", folder = %folder.display(),
                "removing a leftover datastore folder that is not in use"
            );
            durable_file::remove_folder(&folder)?;
        }
        Ok(())
    }

    /// Reads the `BuildPurpose` of generation `name` from its marker `file` (`BUILDING` or `BUILT`).
    fn note(&self, name: &str, file: &str) -> Result<Option<BuildPurpose>, StoreError> {
        let text = durable_file::read(&self.root.join(name).join(file))?;
        Ok(text.as_deref().and_then(BuildPurpose::parse))
    }

    fn names(&self) -> Result<Vec<String>, StoreError> {
        let entries = fs::read_dir(&self.root).map_err(|e| StoreError::io("read", &self.root, e))?;
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry.map_err(|e| StoreError::io("read", &self.root, e))?;
            names.extend(entry.file_name().into_string().ok().filter(|name| number(name).is_some()));
        }
        Ok(names)
    }

    /// Opens the current generation's store. Only one handle may be open at a time: close it and drop its snapshots
    /// before calling this again. With the in-memory engine, every call returns an empty store.
    ///
    /// # Errors
    /// If the engine cannot open the store.
    pub fn current(&self) -> Result<Arc<dyn Datastore>, OpenError> {
        open_engine(&self.root.join(self.current_name()?), self.options)
    }

    /// Like [`Generations::current`], but with the engine that wrote the store. For a command that replaces it.
    ///
    /// # Errors
    /// If that engine is unknown, or cannot open the store.
    pub fn current_of_any_engine(&self) -> Result<Arc<dyn Datastore>, OpenError> {
        let opened = self.current();
        if let Err(OpenError::OtherEngine { path, found, .. }) = &opened
            && let Ok(engine) = EngineKind::parse(found)
        {
            return open_engine(path, StoreOptions { engine, ..self.options });
        }
        opened
    }

    /// Creates an empty generation next to the current one, for the caller to fill.
    ///
    /// # Errors
    /// If the generation's folder or store cannot be created.
    pub fn build(&self, purpose: BuildPurpose) -> Result<Building, OpenError> {
        let highest = self.names()?.iter().filter_map(|name| number(name)).max().unwrap_or(0);
        let name = (highest + 1).to_string();
        let folder = self.root.join(&name);
        durable_file::create_folder(&folder)?;
        durable_file::replace(&folder.join(BUILDING), &purpose.text())?;
        let store = open_engine(&folder, self.options)?;
        let old = self.root.join(self.current_name()?);
        Ok(Building::new(self.root.clone(), name, old, store, Arc::clone(&self.lock)))
    }
}

/// Reads the number of a generation from the name of its folder. Returns `None` if the folder is not a generation.
fn number(name: &str) -> Option<u64> {
    name.parse::<u64>().ok().filter(|n| n.to_string() == name)
}

fn open_engine(folder: &Path, options: StoreOptions) -> Result<Arc<dyn Datastore>, OpenError> {
    match options.engine {
        EngineKind::Fjall => Ok(Arc::new(FjallStore::open(folder, options.memory_budget)?)),
        EngineKind::Sled => Ok(Arc::new(SledStore::open(folder, options.memory_budget)?)),
        EngineKind::Memory => {
            if !engine_marker::check(folder, EngineKind::Memory)? {
                engine_marker::write(folder, EngineKind::Memory)?;
            }
            Ok(Arc::new(MemoryStore::new()))
        }
    }
}
