//! `state cleanup`: removes the state. The IPFS daemon keeps its pins: this peer forgets them without unpinning them.

use crate::{
    StateError, go_store,
    left_behind::{self, Stored},
    old_states,
    opened::{OldState, make_ready},
};
use cluster_config::Prepared;
use cluster_datastore::{BuildPurpose, Building};

/// Replaces the state with an empty one. On failure, the old state is kept.
pub fn run(prepared: &Prepared) -> Result<(), StateError> {
    let old = OldState::open(prepared)?;
    let building = old.generations.build(BuildPurpose::Cleanup)?;
    let store = building.store()?;
    make_ready(&*store, &old.path, &prepared.identity.id())?;
    go_store::accept_empty(&*store)?;
    drop(store);
    let stored = old.store.as_deref().and_then(|store| Stored::read(store).ok()).unwrap_or_default();
    old.close()?;
    // A stopped peer cannot know whether another has them, and a private key cannot be made again.
    if stored.contents.tenants + stored.contents.names > 0 {
        finish_keeping(prepared, building)?;
    } else {
        finish(prepared, building)?;
    }
    left_behind::after_cleanup(&stored);
    tracing::info!(target: "service", "state removed");
    Ok(())
}

/// Switches to the newly built store. With Raft, the old store is moved aside instead of deleted.
pub(crate) fn finish(prepared: &Prepared, building: Building) -> Result<(), StateError> {
    if prepared.config.consensus.raft().is_none() {
        return Ok(building.finish()?);
    }
    finish_keeping(prepared, building)
}

/// Switches to the newly built store, and moves the old one aside.
pub(crate) fn finish_keeping(prepared: &Prepared, building: Building) -> Result<(), StateError> {
    let place = old_states::make_room(prepared)?;
    building.finish_keeping(&place)?;
    tracing::info!(target: "service", "the previous state is kept in {}", place.display());
    Ok(())
}
