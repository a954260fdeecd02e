//! The store's format version, and migrations from older formats.

pub use super::ownership::{accept_empty, bind_peer, bound_peer, is_unexpectedly_empty, rebind_peer};

use super::{
    Staged, TrackedState, TrackerRow,
    counters::{Counter, Counters},
    fingerprint::Fingerprint,
    holder_sets::{self, HolderSet},
    indexing,
    mutation::irregular_key,
    read,
    row_codec::{RowReader, RowWriter},
};
use crate::ports::datastore::{Batch, Cursor, Datastore, Durability, MAX_PAGE, StoreError, Tree};
use crate::tables::{ShardRecords, Table};
use std::{collections::BTreeMap, ops::Bound, path::Path};

/// The store format version that this release writes.
///
/// * 1: the initial format. Pins allocated to other peers were left out of the `by-status` index.
/// * 2: `by-status` indexes every tracker row. Each counter was stored in its own row.
/// * 3: all counters share one row, except for the per-peer pin counts. No search indexes.
/// * 4: search indexes, each with a row that says how far it is built. They are built while the store is in use
///   (`indexing`).
/// * 5: `by-status` may lack the pins that were queued last (`newly_queued`). A new fjall store shortens its keys.
/// * 6: the tracker's states `Surplus` and `Replaced`, and the lists of `successors`.
/// * 7: counts by holder set and of bytes, the index of irregular pins, the facts of the cluster, and tracker rows with
///   the result of a scrub.
/// * 8: digests of key ranges. The Merkle-CRDT's rows may have stamps, and its history may be pruned.
/// * 9: the tables, in place of the one row with the facts of the cluster.
/// * 10: the index of the tables says what is due for names, IPNS records and claims.
/// * 11: a name whose versions repeat a number is due at once. The index says which sharded roots are due, sorts them by time,
///   and counts them and their shards.
/// * 12: the counts by holder set also say who has chosen the holders, and by which policy.
pub const FORMAT: u32 = 12;

/// Key of the row in [`Tree::Meta`] that a migration leaves if the Merkle-CRDT has yet to go through its blocks.
pub const UNREAD_BLOCKS_KEY: &[u8] = b"migration/blocks";

const VERSION: u8 = 1;
const FORMAT_KEY: &[u8] = b"format";
const POSITION_KEY: &[u8] = b"migration";

/// Number of rows that one step of a migration handles.
const STEP: usize = 1024;

/// One step of a migration. Takes the last key migrated so far, and adds the next few converted rows to the batch.
/// Returns the new last key, or `None` when done. Must be idempotent, since a step may be rerun after a crash.
pub type MigrationStep =
    fn(&dyn Datastore, Option<Vec<u8>>, &mut Batch) -> Result<Option<Vec<u8>>, StoreError>;

/// The migrations between consecutive format versions, starting with 1 → 2.
const MIGRATIONS: &[MigrationStep] = &[
    index_every_state,
    fold_totals,
    keep_rows,
    keep_rows,
    keep_surplus_copies,
    count_holders,
    digest_ranges,
    split_facts,
    reindex_tables,
    reindex_names_and_roots,
    recount_holder_sets,
];

fn read_int(store: &dyn Datastore, key: &[u8]) -> Result<Option<u64>, StoreError> {
    let row = store.snapshot()?.get(Tree::Meta, key)?;
    Ok(row.as_deref().and_then(|row| RowReader::new(row, VERSION)).and_then(|mut r| r.int()))
}

fn int_row(value: u64) -> Vec<u8> {
    RowWriter::new(VERSION).int(value).finish()
}

/// Writes the store's format version to `batch`. Tests use this to create stores in older formats.
pub fn stamp(batch: &mut Batch, format: u32) {
    batch.put(Tree::Meta, FORMAT_KEY, int_row(u64::from(format)));
}

/// Migrates a store in place to [`FORMAT`], resuming an interrupted migration if necessary. Returns the previous format
/// version, or `None` if the store was empty. Fails if the store's format is newer.
///
/// # Errors
/// [`StoreError::NewerFormat`], or whatever the store reports.
pub fn ensure(store: &dyn Datastore, path: &Path) -> Result<Option<u32>, StoreError> {
    let Some(found) = read_int(store, FORMAT_KEY)? else {
        let mut batch = Batch::new();
        stamp(&mut batch, FORMAT);
        indexing::stamp(&mut batch);
        store.commit(batch, Durability::Flushed)?;
        return Ok(None);
    };
    let found = u32::try_from(found).unwrap_or(u32::MAX);
    if found > FORMAT {
        return Err(StoreError::NewerFormat { path: path.to_owned(), found, supported: FORMAT });
    }
    for (from, step) in (1..).zip(MIGRATIONS).skip_while(|(from, _)| *from < found) {
        migrate(store, from, *step)?;
    }
    Ok(Some(found))
}

fn migrate(store: &dyn Datastore, from: u32, step: MigrationStep) -> Result<(), StoreError> {
    let mut after = store.snapshot()?.get(Tree::Meta, POSITION_KEY)?;
    loop {
        let mut batch = Batch::new();
        after = step(store, after, &mut batch)?;
        match &after {
            Some(key) => batch.put(Tree::Meta, POSITION_KEY, key.clone()),
            None => {
                batch.delete(Tree::Meta, POSITION_KEY);
                stamp(&mut batch, from + 1);
            }
        }
        store.commit(batch, Durability::Flushed)?;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Takes back the decisions to give up surplus copies. For a restored backup: the peers that confirmed their copies then
/// may have given them up since.
///
/// # Errors
/// When the store fails.
pub fn forget_releases(store: &dyn Datastore) -> Result<(), StoreError> {
    loop {
        let mut batch = Batch::new();
        if keep_surplus_copies(store, None, &mut batch)?.is_none() {
            return Ok(());
        }
        store.commit(batch, Durability::Flushed)?;
    }
}

/// Format 1 → 2: adds every tracker row to the `by-status` index.
fn index_every_state(
    store: &dyn Datastore,
    after: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let mut cursor = Cursor::all(Tree::Tracker);
    if let Some(key) = after {
        cursor = cursor.after(key);
    }
    let rows = cursor.next_page(store, STEP)?;
    for (key, row) in &rows {
        if let (Some(row), Ok(key)) = (TrackerRow::decode(row), crate::PinKey::from_bytes(key)) {
            batch.put(Tree::ByStatus, TrackerRow::status_key(row.state, &key), Vec::new());
        }
    }
    Ok(if cursor.is_done() { None } else { rows.last().map(|(key, _)| key.clone()) })
}

/// Format 2 → 3: merges all counters except the per-peer ones into a single row.
fn fold_totals(
    store: &dyn Datastore,
    _: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    super::counters::fold_single_rows(store, batch)?;
    Ok(None)
}

/// Format 3 → 4, and 4 → 5: no row changes. The pinset writer builds the search indexes later, and all rows of format 4
/// are valid in format 5.
fn keep_rows(_: &dyn Datastore, _: Option<Vec<u8>>, _: &mut Batch) -> Result<Option<Vec<u8>>, StoreError> {
    Ok(None)
}

/// Format 5 → 6: a copy that was about to be unpinned because its pin had moved becomes a surplus copy. Nobody had asked
/// whether other peers hold the pin.
fn keep_surplus_copies(
    store: &dyn Datastore,
    _: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let view = store.snapshot()?;
    let from = [TrackedState::RemoteUnpinQueued.number()];
    let to = [TrackedState::RemoteUnpinError.number() + 1];
    let page = view.page(Tree::ByStatus, Bound::Included(&from), Bound::Excluded(&to), STEP)?;
    let keys = page.iter().filter_map(|(index, _)| crate::PinKey::from_bytes(index.get(1..)?).ok());
    let mut staged = Staged::new(store.snapshot()?);
    let mut counters = Counters::load(&*view)?;
    for (index, _) in &page {
        staged.delete(Tree::ByStatus, index.clone());
    }
    for read::Tracked { key, pin, row: old } in read::tracked_pins(&*view, keys.collect())? {
        let row =
            TrackerRow::surplus(old.revision, &pin.unwrap_or_else(|| crate::Pin::new(key.cid())), old.since);
        if let Some(at) = old.next_attempt {
            staged.delete(Tree::ByNextAttempt, TrackerRow::time_key(at.0, &key));
        }
        staged.put(Tree::ByStatus, TrackerRow::status_key(row.state, &key), Vec::new());
        staged.put(Tree::Tracker, key.as_bytes().to_vec(), row.encode());
        counters.sub(Counter::State(old.state), 1);
        counters.add(Counter::State(row.state), 1);
    }
    counters.stage(&mut staged)?;
    *batch = staged.take();
    Ok(page.last().map(|(index, _)| index.clone()))
}

/// Format 6 → 7: counts the pins by their holders, adds up their sizes, lists the irregular ones, and indexes
/// [`Pin::created`](crate::Pin::created).
fn count_holders(
    store: &dyn Datastore,
    after: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let view = store.snapshot()?;
    let is_first = after.is_none();
    let mut cursor = after.into_iter().fold(Cursor::all(Tree::Pins), Cursor::after);
    let pins = read::decode_pins(cursor.next_page_of(&*view, MAX_PAGE)?);
    let keys = Vec::from_iter(pins.iter().map(crate::Pin::key));
    let mut staged = Staged::new(store.snapshot()?);
    let mut counters = Counters::load(&*view)?;
    if is_first {
        for counter in [Counter::Everywhere, Counter::Irregular, Counter::Bytes, Counter::Unmeasured] {
            counters.sub(counter, u64::MAX);
        }
        let sets = HolderSet::load_all(&*view)?.into_iter().map(|(set, _)| (set, i64::MIN));
        holder_sets::stage(sets.collect(), &mut staged)?;
    }
    for (key, _) in keys.iter().zip(&pins).filter(|(_, pin)| counters.count_holders(pin, 1)) {
        staged.put(Tree::ByPeer, irregular_key(key), Vec::new());
    }
    // An older release kept the value of such a pin as it came from a newer peer, but indexed only its timestamp.
    for (key, pin) in keys.iter().zip(&pins) {
        if let Some(at) = pin.created_second().filter(|at| Some(*at) != pin.timestamp) {
            staged.put(Tree::ByCreated, TrackerRow::time_key(at.millis().0, key), Vec::new());
        }
    }
    read::tracker_rows(&*view, &keys)?.iter().flatten().for_each(|row| counters.count_size(row, 1));
    counters.stage(&mut staged)?;
    *batch = staged.take();
    Ok(keys.last().map(|key| key.as_bytes().to_vec()))
}

/// Format 7 → 8: computes the digests of the ranges. The position is the number of a tree, then its last key that was read.
fn digest_ranges(
    store: &dyn Datastore,
    after: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let mut staged = Staged::new(store.snapshot()?);
    let Some((number, key)) = after.as_deref().and_then(<[u8]>::split_first) else {
        staged
            .prefix(Tree::Ranges, &[])?
            .into_iter()
            .for_each(|(range, _)| batch.delete(Tree::Ranges, range));
        if !Cursor::all(Tree::Blocks).next_page(store, 1)?.is_empty() {
            batch.put(Tree::Meta, UNREAD_BLOCKS_KEY, []);
        }
        return Ok(Some(vec![Tree::Elements.number()]));
    };
    let tree = if *number == Tree::Elements.number() { Tree::Elements } else { Tree::Tombstones };
    let rows = Cursor::all(tree).after(key.to_vec()).next_page(store, MAX_PAGE)?;
    let mut digests = Fingerprint::default();
    rows.iter().for_each(|(key, _)| _ = digests.add_row(tree, key));
    digests.ranges.stage(&mut staged)?;
    *batch = staged.take();
    Ok(match rows.last() {
        Some((key, _)) => Some([&[*number], key.as_slice()].concat()),
        None => (tree == Tree::Elements).then(|| vec![Tree::Tombstones.number()]),
    })
}

/// Format 8 → 9: each fact of the cluster becomes a row of a table.
fn split_facts(
    store: &dyn Datastore,
    _: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let mut staged = Staged::new(store.snapshot()?);
    crate::tables::split_facts(&mut staged)?;
    *batch = staged.take();
    Ok(None)
}

/// Format 9 → 10: adds to the index of the tables.
fn reindex_tables(
    store: &dyn Datastore,
    after: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    reindex_rows(store, after.into_iter().fold(Cursor::all(Tree::Tables), Cursor::after), batch)
}

/// Format 10 → 11: adds to the index of the names, and then to that of the sharded roots.
fn reindex_names_and_roots(
    store: &dyn Datastore,
    after: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let roots = ShardRecords::SPEC.prefix.as_bytes();
    if let Some(after) = after.clone().filter(|after| after.starts_with(roots)) {
        return reindex_rows(store, Cursor::prefix(Tree::Tables, roots).after(after), batch);
    }
    let names = after.into_iter().fold(crate::naming::read::names_of(None), Cursor::after);
    Ok(reindex_rows(store, names, batch)?.or_else(|| Some(roots.to_vec())))
}

/// Format 11 → 12: counts the pins by holder set again. An older release kept the values of newer peers as they came, but counted
/// them without what it did not know.
fn recount_holder_sets(
    store: &dyn Datastore,
    after: Option<Vec<u8>>,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let view = store.snapshot()?;
    let mut staged = Staged::new(store.snapshot()?);
    if after.is_none() {
        let old = HolderSet::load_all(&*view)?;
        if old.is_empty() {
            return Ok(None);
        }
        holder_sets::stage(old.into_iter().map(|(set, _)| (set, i64::MIN)).collect(), &mut staged)?;
    }
    let mut cursor = after.into_iter().fold(Cursor::all(Tree::Pins), Cursor::after);
    let pins = read::decode_pins(cursor.next_page_of(&*view, MAX_PAGE)?);
    let mut counts = BTreeMap::new();
    for set in pins.iter().filter_map(HolderSet::of) {
        *counts.entry(set).or_default() += 1;
    }
    holder_sets::stage(counts, &mut staged)?;
    *batch = staged.take();
    Ok(pins.last().map(|pin| pin.key().as_bytes().to_vec()))
}

fn reindex_rows(
    store: &dyn Datastore,
    mut cursor: Cursor,
    batch: &mut Batch,
) -> Result<Option<Vec<u8>>, StoreError> {
    let mut staged = Staged::new(store.snapshot()?);
    let mut rows = cursor.next_page(store, STEP)?;
    rows.iter().try_for_each(|row| crate::tables::stored::reindex(&mut staged, row))?;
    *batch = staged.take();
    Ok(rows.pop().map(|(key, _)| key))
}
