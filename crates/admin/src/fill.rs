//! Writes a whole pinset to an empty store, for `state import`, `state restore` and `state convert`.
//!
//! All rows are written in the order of their keys, in batches that the store writes as whole tables. In any other order,
//! it would write each row again and again while it merges its tables, and the more often the larger the pinset is.

use crate::{StateError, opened::writer};
use cluster_config::{ConsensusKind, Prepared};
use cluster_consensus::{
    crdt::{CrdtBackend, Packing},
    raft::{self, RaftBackend},
};
use cluster_core::{
    Pin,
    pinset::{Backend, Input, Staged, Writer, read},
    ports::datastore::{BULK_BYTES, Batch, Datastore, Durability, Row, Tree},
    tables::stored,
};
use cluster_runtime::{Sorter, now};
use std::{io, path::Path, sync::Arc};

/// The large trees whose keys are not in the order of the pins. Their rows are sorted, and written last. All but
/// `Blocks` share the store's tables, and so are written in the order of their numbers.
const SORTED_LATER: [Tree; 7] =
    [Tree::ByPeer, Tree::ByExpiry, Tree::ByName, Tree::ByMeta, Tree::ByCreated, Tree::ByStatus, Tree::Blocks];

/// About how many bytes the rows of indexes and of the tracker add to a pin in a batch.
const DERIVED_BYTES: usize = 250;

/// What the pins are written as.
#[derive(Clone, Copy)]
pub(crate) struct Layout {
    pub(crate) consensus: ConsensusKind,
    /// The run of the Merkle-CRDT's blocks. The same pins in the same run give the same blocks on every peer.
    pub(crate) run: u64,
}

impl Layout {
    /// Makes the blocks differ from all earlier ones, whose pins may have been removed.
    pub(crate) fn unique(consensus: ConsensusKind) -> Self {
        Self { consensus, run: cluster_runtime::random() }
    }
}

/// Writes `pins`, which must be in key order without repeats, in this `layout`. Returns their number.
/// Temporary files go into `scratch`. With Raft, this peer becomes the only member of a new cluster, which others can
/// join.
pub(crate) fn fill(
    prepared: &Prepared,
    layout: Layout,
    store: &Arc<dyn Datastore>,
    scratch: &Path,
    pins: impl Iterator<Item = Result<Pin, StateError>>,
) -> Result<u64, StateError> {
    let config = &prepared.config;
    let local = prepared.identity.id();
    match layout.consensus {
        ConsensusKind::Crdt => {
            let backend = CrdtBackend::new(Packing::Immediate).in_run(layout.run);
            write_all(writer(store.clone(), config, local, backend)?, scratch, pins)
        }
        ConsensusKind::Raft => {
            let count =
                write_all(writer(store.clone(), config, local, RaftBackend::default())?, scratch, pins)?;
            raft::create_cluster(&**store, local)?;
            Ok(count)
        }
    }
}

/// Like [`fill`], from the rows that [`cluster_core::backup::parts`] lists. Indexes and usage are computed anew.
pub(crate) fn fill_from_rows(
    prepared: &Prepared,
    layout: Layout,
    store: &Arc<dyn Datastore>,
    scratch: &Path,
    rows: impl Iterator<Item = Result<(Tree, Row), StateError>>,
    mut on_pin: impl FnMut(),
) -> Result<u64, StateError> {
    let mut rows = rows.peekable();
    let pins = std::iter::from_fn(|| rows.next_if(|row| matches!(row, Ok((Tree::Pins, _))))?.ok());
    let pins = pins.flat_map(|(_, row)| read::decode_pins(vec![row])).map(|pin| {
        on_pin();
        Ok(pin)
    });
    let count = fill(prepared, layout, store, scratch, pins)?;
    while rows.peek().is_some() {
        let mut staged = Staged::new(store.snapshot()?);
        while staged.bytes() < BULK_BYTES
            && let Some(row) = rows.next()
        {
            match row? {
                (Tree::Tables, (key, value)) => _ = stored::overwrite(&mut staged, key, Some(&value))?,
                (tree, (key, value)) => staged.put(tree, key, value),
            }
        }
        store.commit(staged.take(), Durability::Lazy)?;
    }
    Ok(count)
}

/// Makes the error for a sort whose temporary file in `scratch` failed.
pub(crate) fn sort_failed(scratch: &Path, source: io::Error) -> StateError {
    StateError::File { action: "sort the pins in a temporary file in", path: scratch.to_owned(), source }
}

fn write_all<B: Backend>(
    mut writer: Writer<B>,
    scratch: &Path,
    pins: impl Iterator<Item = Result<Pin, StateError>>,
) -> Result<u64, StateError> {
    let sort_failed = |source| sort_failed(scratch, source);
    let mut sorters = SORTED_LATER.map(|_| Sorter::new(scratch.to_owned()));
    let mut pins = pins.peekable();
    let mut count = 0;
    let mut bytes = 0;
    while let Some(pin) = pins.next() {
        let pin = pin?;
        count += 1;
        // Each batch ends a block, so its size must depend on nothing but the pins.
        bytes += pin.encode().len() + DERIVED_BYTES;
        writer.stage(Input::Import(Box::new(pin)), now());
        if bytes >= BULK_BYTES || pins.peek().is_none() {
            bytes = 0;
            for (sorter, rows) in sorters.iter_mut().zip(writer.commit_except(&SORTED_LATER, now())?) {
                rows.into_iter().try_for_each(|row| sorter.add(row)).map_err(sort_failed)?;
            }
        }
    }
    let store = writer.store().clone();
    // The writer's snapshot would keep all later rows in memory.
    drop(writer);
    for (tree, sorter) in SORTED_LATER.into_iter().zip(sorters) {
        let mut batch = Batch::new();
        let mut bytes = 0;
        for row in sorter.finish().map_err(sort_failed)? {
            let (key, value) = row.map_err(sort_failed)?;
            bytes += key.len() + value.len();
            batch.put(tree, key, value);
            if bytes >= BULK_BYTES {
                store.commit(std::mem::take(&mut batch), Durability::Lazy)?;
                bytes = 0;
            }
        }
        store.commit(batch, Durability::Lazy)?;
    }
    Ok(count)
}
