//! The ID that a peer had before it lost its identity. Pins are still allocated to that one.

use crate::{StateError, opened::owner_of};
use cluster_config::Prepared;
use cluster_consensus::raft;
use cluster_core::{
    PeerId, Pin,
    pinset::{
        companions,
        counters::{Counter, Counters},
    },
    ports::datastore::{Datastore, StoreError},
};
use std::{collections::BTreeSet, fs};

/// Returns the ID that the peer `local` had before, if `store` tells.
fn read(store: &dyn Datastore, local: PeerId) -> Option<PeerId> {
    let other_owner = owner_of(store).ok()?.filter(|owner| *owner != local);
    other_owner.or_else(|| companions::former_id(&*store.snapshot().ok()?).ok()?)
}

/// Lets the `new` store of the peer `local` remember the ID that it had before, if the `old` one tells.
pub(crate) fn keep(
    old: Option<&dyn Datastore>,
    new: &dyn Datastore,
    local: PeerId,
) -> Result<(), StoreError> {
    let former = old.and_then(|old| read(old, local));
    former.map_or(Ok(()), |former| companions::set_former_id(new, former))
}

/// Returns the former ID of a peer that has no others. No other peer can take the pins that are allocated to that ID.
pub(crate) fn read_if_alone(prepared: &Prepared, store: &dyn Datastore) -> Option<PeerId> {
    let former = read(store, prepared.identity.id())?;
    is_alone(prepared, store, former).ok()?.then_some(former)
}

/// Returns whether neither the store nor the folder knows of a peer other than this one, which was `former`.
pub(crate) fn is_alone(
    prepared: &Prepared,
    store: &dyn Datastore,
    former: PeerId,
) -> Result<bool, StateError> {
    let view = store.snapshot()?;
    let mut peers = BTreeSet::from_iter(companions::read(&*view)?.into_keys());
    for (counter, _) in Counters::load(&*view)?.iter() {
        if let Counter::Peer(holder) = counter {
            peers.insert(holder.to_string());
        }
    }
    peers.extend(raft::stored_members(store)?.iter().map(PeerId::to_string));
    let peerstore = prepared.base.join(&prepared.config.cluster.peerstore_file);
    let addresses = fs::read_to_string(peerstore).unwrap_or_default();
    peers.extend(addresses.lines().filter_map(|line| Some(line.trim().rsplit_once("/p2p/")?.1.to_owned())));
    peers.remove(&former.to_string());
    peers.remove(&prepared.identity.id().to_string());
    Ok(peers.is_empty())
}

/// Allocates `pin` to `local` in place of `former`.
pub(crate) fn replace_holder(pin: &mut Pin, former: PeerId, local: PeerId) {
    for holders in [&mut pin.allocations, &mut pin.named] {
        if holders.contains(&former) {
            holders.retain(|holder| ![former, local].contains(holder));
            holders.push(local);
        }
    }
}
