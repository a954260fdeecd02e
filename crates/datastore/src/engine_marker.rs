//! The `ENGINE` file, which records the engine that created a store. It is written last, so its presence also proves
//! that creation finished.

use crate::{EngineKind, OpenError, durable_file};
use cluster_core::ports::datastore::StoreError;
use std::path::Path;

const FILE: &str = "ENGINE";

/// Returns whether `folder` has an `ENGINE` file, meaning that the store's creation finished.
///
/// # Errors
/// [`OpenError::OtherEngine`] when another engine wrote it.
pub(crate) fn check(folder: &Path, engine: EngineKind) -> Result<bool, OpenError> {
    match durable_file::read(&folder.join(FILE))? {
        None => Ok(false),
        Some(text) if text.trim_end() == engine.name() => Ok(true),
        Some(text) => Err(OpenError::OtherEngine {
            path: folder.to_owned(),
            found: text.trim_end().chars().take(32).collect(),
            configured: engine.name(),
        }),
    }
}

/// Writes the marker file, which records that `folder` holds a fully initialised store of type `engine`.
pub(crate) fn write(folder: &Path, engine: EngineKind) -> Result<(), StoreError> {
    durable_file::replace(&folder.join(FILE), &format!("{engine}\n"))
}
