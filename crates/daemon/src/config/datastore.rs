//! The `datastore.fjall` and `datastore.sled` sections.

use super::{
    byte_size::ByteSize,
    declaration::keys,
    key::key,
    walk::{HasKeys, Walk},
};
use cluster_datastore::EngineKind;
use std::path::PathBuf;

/// Settings of the store.
#[derive(Debug, Clone, PartialEq)]
pub struct DatastoreConfig {
    /// The storage engine.
    pub engine: EngineKind,
    /// Folder of the store, relative to the base folder.
    pub folder: PathBuf,
    /// Memory the store may use.
    pub memory_budget: ByteSize,
}

keys! {
    /// The keys that both engines have.
    pub(crate) struct StoreConfig {
        /// Folder of the store, relative to the folder of this file.
        folder: PathBuf = key("store".into()),
        /// Memory that the store may use. More makes large pinsets faster.
        memory_budget: ByteSize = key(ByteSize::mebibytes(96)).at_least(ByteSize::mebibytes(16)),
    }
}

impl DatastoreConfig {
    fn new(engine: EngineKind, StoreConfig { folder, memory_budget }: StoreConfig) -> Self {
        Self { engine, folder, memory_budget }
    }
}

impl Default for DatastoreConfig {
    fn default() -> Self {
        Self::new(EngineKind::Fjall, StoreConfig::default())
    }
}

/// The engine is selected by which section the file has: `datastore.fjall` or `datastore.sled`.
impl HasKeys for DatastoreConfig {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let Self { engine, folder, memory_budget } = std::mem::take(self);
        let store = Some(StoreConfig { folder, memory_budget });
        let (mut fjall, mut sled) = match engine {
            EngineKind::Sled => (None, store),
            // The in-memory engine has no section of its own, so it uses `datastore.fjall`.
            EngineKind::Fjall | EngineKind::Memory => (store, None),
        };
        let about = "The store of the pinset, with the engine fjall.";
        walk.optional_section("datastore.fjall", about, &mut fjall, StoreConfig::default());
        let about = "The store of the pinset, with the engine sled in place of fjall.";
        walk.optional_section("datastore.sled", about, &mut sled, StoreConfig::default());
        *self = match sled {
            Some(sled) => Self::new(EngineKind::Sled, sled),
            None => Self::new(EngineKind::Fjall, fjall.unwrap_or_default()),
        };
    }
}
