//! The `datastore.fjall` and `datastore.sled` sections.

use crate::notation::MemorySize;
use cluster_core::byte_size::ByteSize;
use cluster_datastore::EngineKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::path::PathBuf;

/// Settings of the store.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DatastoreConfig {
    /// The storage engine.
    #[default(EngineKind::Fjall)]
    #[serde(skip)]
    pub engine: EngineKind,
    /// Folder of the store, relative to the folder of this file.
    #[default("store")]
    pub folder: PathBuf,
    /// Memory that the store may use. More makes large pinsets faster.
    #[default(ByteSize::mebibytes(96))]
    #[serde(with = "MemorySize")]
    pub memory_budget: ByteSize,
}

/// The engine is selected by which of these sections the file has.
#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct EngineSections {
    /// The store of the pinset, with the engine fjall.
    #[serde(rename = "datastore.fjall")]
    fjall: Option<DatastoreConfig>,
    /// The store of the pinset, with the engine sled in place of fjall.
    #[serde(rename = "datastore.sled")]
    sled: Option<DatastoreConfig>,
}

impl EngineSections {
    pub(crate) fn read<'de, D: serde::Deserializer<'de>>(from: D) -> Result<DatastoreConfig, D::Error> {
        let Self { fjall, sled } = Self::deserialize(from)?;
        let sled = sled.map(|sled| DatastoreConfig { engine: EngineKind::Sled, ..sled });
        Ok(sled.or(fjall).unwrap_or_default())
    }

    pub(crate) fn write<S: serde::Serializer>(store: &DatastoreConfig, to: S) -> Result<S::Ok, S::Error> {
        // The in-memory engine has no section of its own, so it uses `datastore.fjall`.
        let is_sled = store.engine == EngineKind::Sled;
        Self { fjall: (!is_sled).then(|| store.clone()), sled: is_sled.then(|| store.clone()) }.serialize(to)
    }
}
