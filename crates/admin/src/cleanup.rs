//! `state cleanup`: removes the state. The IPFS daemon keeps its pins: this peer forgets them without unpinning them.

use crate::{
    StateError, former_id, kept_trust,
    left_behind::{self, Stored},
    old_states,
    opened::{OldState, set_up},
    starts::Preparation,
};
use cluster_config::Prepared;
use cluster_core::{
    pinset::store_origin::{self, StoreOrigin},
    ports::Datastore,
};
use cluster_datastore::{BuildPurpose, Building};

/// Runs `state cleanup`.
pub(crate) fn run(prepared: &Prepared) -> Result<(), StateError> {
    clear(prepared, left_behind::after_cleanup, OldStore::KeptIfUnique)
}

/// Clears the state of a peer that has left its Raft cluster, or is to get the state of another. The old store is kept.
///
/// # Errors
/// If the store cannot be replaced. Then the old state is kept.
pub fn put_aside(prepared: &Prepared) -> Result<(), StateError> {
    clear(prepared, |_| {}, OldStore::Kept)
}

/// What becomes of the store that is cleared. With Raft, it is always kept.
#[derive(PartialEq, Eq)]
enum OldStore {
    Kept,
    /// It is kept if it may have what no other store has.
    KeptIfUnique,
}

/// Replaces the state with an empty one, and passes what the old one had to `report`.
fn clear(prepared: &Prepared, report: fn(&Stored), old_store: OldStore) -> Result<(), StateError> {
    let old = OldState::open(prepared)?;
    let building = old.generations.build(BuildPurpose::Cleanup)?;
    let store = building.store()?;
    set_up(&*store, &old.path, &prepared.identity.id(), StoreOrigin::Replacement)?;
    // A peer that has joined since the loss does not have the state either.
    let origin = old.store.as_deref().and_then(|old| store_origin::read(&*old.snapshot().ok()?).ok());
    if let Some((StoreOrigin::Lost, since)) = origin {
        store_origin::begin(&*store, StoreOrigin::Replacement, since)?;
    }
    former_id::keep(old.store.as_deref(), &*store, prepared.identity.id())?;
    Preparation::Cleanup.record(&*store)?;
    drop(store);
    let stored = old.store.as_deref().and_then(|store| Stored::read(store).ok());
    kept_trust::keep(prepared, old.store.as_deref())?;
    old.close()?;
    // A stopped peer cannot know whether another has them, and a private key cannot be made again.
    let may_be_unique =
        stored.as_ref().is_none_or(|stored| stored.contents.tenants + stored.contents.names > 0);
    finish(prepared, building, may_be_unique || old_store == OldStore::Kept)?;
    report(&stored.unwrap_or_default());
    tracing::info!(target: "service", "state removed");
    Ok(())
}

/// Returns whether a store may have private keys that cannot be carried over.
pub(crate) fn is_unreadable(store: Option<&dyn Datastore>) -> bool {
    store.is_none_or(|store| Stored::read(store).is_err())
}

/// Switches to the newly built store. The old one is moved aside if it is `needed`, and always with Raft.
pub(crate) fn finish(prepared: &Prepared, building: Building, needed: bool) -> Result<(), StateError> {
    if !building.replaces_files() || (!needed && prepared.config.consensus.raft().is_none()) {
        return Ok(building.finish()?);
    }
    let place = old_states::make_room(prepared)?;
    building.finish_keeping(&place)?;
    tracing::info!(target: "service", "the previous state is kept in {}", place.display());
    Ok(())
}
