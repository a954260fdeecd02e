//! Detects state left in the base folder by Go IPFS Cluster, so that a migrated peer does not accidentally start with
//! an empty pinset.

use crate::StateError;
use cluster_config::{ConsensusKind, GO_STORES};
use cluster_core::{pinset::format, ports::datastore::Datastore};
use std::path::{Path, PathBuf};

/// Folder in which a Go peer with Raft consensus keeps its state.
const RAFT: &str = "raft";

/// What to do if our store is empty but the base folder holds a Go IPFS Cluster peer's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum BesideGo {
    /// Fail, because an empty pinset would make the operator think that the pins were lost.
    #[default]
    Refuse,
    /// Continue, and record the choice in the store so that later starts do not fail either.
    Accept,
    /// Continue without recording anything. For commands that only read the store or are about to replace it.
    Ignore,
}

/// Finds the state of a Go peer, in the configured folders or in Go's default ones.
pub(crate) fn find(base: &Path, configured: &[PathBuf]) -> Option<PathBuf> {
    let default = GO_STORES.into_iter().chain([RAFT]).map(|name| base.join(name));
    configured.iter().map(|folder| base.join(folder)).chain(default).find(|folder| folder.is_dir())
}

/// Builds the error reported when our store is empty but `folder` holds a Go IPFS Cluster peer's state.
pub(crate) fn refuse(folder: PathBuf, consensus: ConsensusKind) -> StateError {
    let bootstrap = match consensus {
        ConsensusKind::Crdt => "",
        // Without `--bootstrap`, a Raft peer would create a new cluster instead of joining the existing one.
        ConsensusKind::Raft => ", together with --bootstrap and the address of an ipfs-cluster-rs peer",
    };
    StateError::GoState { folder, bootstrap }
}

/// Fails if the store is empty although a Go peer's state exists, unless the operator has accepted starting empty.
pub(crate) fn check(
    store: &dyn Datastore,
    folder: PathBuf,
    consensus: ConsensusKind,
) -> Result<(), StateError> {
    if format::is_unexpectedly_empty(store)? { Err(refuse(folder, consensus)) } else { Ok(()) }
}

/// Records in the store that the operator chose to start empty despite a Go peer's state.
pub(crate) fn accept_empty(store: &dyn Datastore) -> Result<(), StateError> {
    Ok(format::accept_empty(store)?)
}
