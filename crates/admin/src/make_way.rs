//! Moves the stored state aside when `init` writes an incompatible configuration.

use crate::{BesideGo, OpenedState, StateError, old_states};
use cluster_config::Prepared;
use cluster_datastore::OpenError;
use std::{fs, path::PathBuf};

/// Moves the store aside if it was written with a different consensus or engine, so that the peer starts empty. This
/// mirrors Go IPFS Cluster, where each consensus and engine has its own folder. Returns the old store's new path, or
/// `None` if it was not moved.
///
/// # Errors
/// The state cannot be read or moved; then it stays where it was.
pub fn make_way(prepared: &Prepared) -> Result<Option<PathBuf>, StateError> {
    let store = prepared.base.join(&prepared.config.datastore.folder);
    if !store.exists() || !is_foreign(prepared)? {
        return Ok(None);
    }
    let place = old_states::make_room(prepared)?;
    fs::rename(&store, &place).map_err(|source| StateError::File { action: "move", path: store, source })?;
    Ok(Some(place))
}

fn is_foreign(prepared: &Prepared) -> Result<bool, StateError> {
    match OpenedState::open_any(prepared, BesideGo::Ignore) {
        Ok(opened) => {
            let kept_by = opened.kept_by()?;
            opened.store.close()?;
            Ok(kept_by.is_some_and(|kept_by| kept_by != prepared.config.consensus.kind()))
        }
        Err(StateError::Open(OpenError::OtherEngine { .. })) => Ok(true),
        Err(error) => Err(error),
    }
}
