//! `state crdt info`: prints heads and height, in Go IPFS Cluster's format (reference/cluster-service.md#state).

use crate::{
    BesideGo, StateError,
    opened::{OpenedState, writer},
};
use cluster_config::Prepared;
use cluster_consensus::crdt::{CrdtBackend, Mark, Packing, read_health};
use std::sync::Arc;

pub(crate) fn run(prepared: &Prepared) -> Result<(), StateError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let writer = writer(
        Arc::clone(&opened.store),
        &prepared.config,
        prepared.identity.id(),
        CrdtBackend::new(Packing::Immediate),
    )?;
    let backend = writer.backend();
    let heads: Vec<String> = backend.heads().iter().map(ToString::to_string).collect();
    // Go reports the state as dirty if blocks below a head are missing. Our equivalent is an unfinished walk or
    // reconciliation.
    let view = opened.store.snapshot()?;
    let dirty = read_health(&*view)?.is_dirty() || Mark::read(&*view)? == Some(Mark::Dirty);
    let count = heads.len();
    let height = backend.height();
    cluster_runtime::print(format_args!(
        "Number of heads: {count}. Current max-height: {height}. Dirty: {dirty}\nHeads: [{}]",
        heads.join(" ")
    ));
    drop((view, writer));
    opened.store.close()?;
    Ok(())
}
