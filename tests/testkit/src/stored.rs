//! Helpers to read, compare and deliberately corrupt the store of a stopped peer.

use anyhow::{Context, Result, ensure};
use cluster_consensus::{crdt::rows::ElementRow, raft::AppliedRow};
use cluster_core::{
    Cid,
    ports::{
        datastore::{Batch, Cursor, Durability, Row, Tree},
        history::UNFINISHED_KEY,
    },
};
use cluster_datastore::{EngineKind, Generations, StoreOptions};
use std::{collections::BTreeMap, path::Path};

/// How many rows are read at a time.
const PAGE: usize = 1024;

/// How much memory the store's engine may use, in bytes.
const MEMORY: u64 = 16 << 20;

/// Key prefix of the rows that record how far each search index has been built.
const INDEX: &[u8] = b"index/";

/// Deletes the search indexes' progress records, so that the store looks as if it was written by a version that had no
/// search indexes. `base` is the base folder of a stopped peer.
///
/// # Errors
/// If the store cannot be opened or written, or has no records about indexes.
pub fn forget_search_indexes(base: &Path) -> Result<()> {
    let options = StoreOptions { engine: EngineKind::Fjall, memory_budget: MEMORY };
    let store = Generations::open(&base.join("store"), options)?.current()?;
    let rows = store.snapshot()?.prefix(Tree::Meta, INDEX, PAGE)?;
    ensure!(!rows.is_empty(), "the store has no records about search indexes");
    let mut batch = Batch::new();
    rows.into_iter().for_each(|(key, _)| batch.delete(Tree::Meta, key));
    store.commit(batch, Durability::Flushed)?;
    Ok(store.close()?)
}

/// How to damage a row of Raft's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// Change one bit.
    Flip,
    /// Truncate the row's value to half its length.
    Halve,
    /// Delete the row.
    Remove,
}

/// Returns the indexes of the entries in Raft's log. `base` is the base folder of a stopped peer.
///
/// # Errors
/// If the store cannot be opened or read.
pub fn raft_entries(base: &Path) -> Result<Vec<u64>> {
    let rows = StoredState::read(base)?.0.remove(&Tree::RaftLog).unwrap_or_default();
    let index = |key: Vec<u8>| key.try_into().ok().map(u64::from_be_bytes);
    Ok(rows.into_iter().filter_map(|(key, _)| index(key)).collect())
}

/// Damages an entry of Raft's log. `base` is the base folder of a stopped peer.
///
/// # Errors
/// If the store cannot be opened or written, or has no such entry.
pub fn damage_raft_entry(base: &Path, index: u64, damage: Damage) -> Result<()> {
    let options = StoreOptions { engine: EngineKind::Fjall, memory_budget: MEMORY };
    let store = Generations::open(&base.join("store"), options)?.current()?;
    let key = index.to_be_bytes();
    let mut row = store.snapshot()?.get(Tree::RaftLog, &key)?.context("Raft's log has no such entry")?;
    let middle = row.len() / 2;
    let mut batch = Batch::new();
    match damage {
        Damage::Flip => {
            row[middle] ^= 1;
            batch.put(Tree::RaftLog, key, row);
        }
        Damage::Halve => batch.put(Tree::RaftLog, key, row[..middle].to_vec()),
        Damage::Remove => batch.delete(Tree::RaftLog, key),
    }
    store.commit(batch, Durability::Flushed)?;
    Ok(store.close()?)
}

/// Writes a corrupt, partial Raft snapshot to the store, as if the peer had been killed while receiving it (or while
/// installing it, if `is_installing` is true). `base` is the base folder of a stopped peer.
///
/// # Errors
/// If the store cannot be opened or written.
pub fn leave_half_a_snapshot(base: &Path, is_installing: bool) -> Result<()> {
    let options = StoreOptions { engine: EngineKind::Fjall, memory_budget: MEMORY };
    let store = Generations::open(&base.join("store"), options)?.current()?;
    let mut batch = Batch::new();
    // Write the first chunk of a partial snapshot. Its key is the prefix `0xff` and the index of the pins section (0).
    batch.put(Tree::RaftLog, [0xff, 0], vec![1; 1000]);
    if is_installing {
        batch.put(Tree::RaftState, b"installing", AppliedRow::default().encode());
    }
    store.commit(batch, Durability::Flushed)?;
    Ok(store.close()?)
}

/// Marks the store of a stopped peer as if it had been killed during a reconciliation. `base` is its base folder.
///
/// # Errors
/// If the store cannot be opened or written.
pub fn leave_half_a_reconciliation(base: &Path) -> Result<()> {
    let options = StoreOptions { engine: EngineKind::Fjall, memory_budget: MEMORY };
    let store = Generations::open(&base.join("store"), options)?.current()?;
    let mut batch = Batch::new();
    // The row names one head of the source, which never arrives.
    batch.put(Tree::Frontier, UNFINISHED_KEY, [&[0x0a, 32][..], &[7; 32]].concat());
    store.commit(batch, Durability::Flushed)?;
    Ok(store.close()?)
}

/// All rows of a store.
#[derive(Debug)]
pub struct StoredState(BTreeMap<Tree, Vec<Row>>);

impl StoredState {
    /// Reads the whole store. `base` is the base folder of a stopped peer.
    ///
    /// # Errors
    /// If the store cannot be opened or read.
    pub fn read(base: &Path) -> Result<Self> {
        let options = StoreOptions { engine: EngineKind::Fjall, memory_budget: MEMORY };
        let store = Generations::open(&base.join("store"), options)?.current()?;
        let mut trees = BTreeMap::new();
        for tree in Tree::ALL {
            let mut cursor = Cursor::all(tree);
            let mut rows = Vec::new();
            while !cursor.is_done() {
                rows.extend(cursor.next_page(&*store, PAGE)?);
            }
            trees.insert(tree, rows);
        }
        store.close()?;
        Ok(Self(trees))
    }

    /// Lists the rows that differ between the two stores or exist in only one. Each is given as its tree and hex key.
    pub fn differences(&self, other: &Self) -> Vec<String> {
        let mut rows = self.differences_in(&Tree::ALL, other);
        // A peer notes by itself that its blocks were delivered, at some time after it has written them.
        let [delivery, position] =
            [cluster_consensus::crdt::UNDELIVERED_KEY, b"position"].map(|key| name_of(Tree::Meta, key));
        if rows.contains(&delivery) {
            rows.retain(|row| *row != delivery && *row != position);
        }
        rows
    }

    /// Like [`Self::differences`], but compares only the rows that Raft replicates: the pins, and the stored results of
    /// requests with an idempotency key.
    pub fn differences_of_agreed(&self, other: &Self) -> Vec<String> {
        self.differences_in(&[Tree::Pins, Tree::Requests, Tree::Tables], other)
    }

    fn differences_in(&self, trees: &[Tree], other: &Self) -> Vec<String> {
        let mut different = Vec::new();
        for tree in trees {
            let rows =
                |state: &Self| state.0.get(tree).into_iter().flatten().cloned().collect::<BTreeMap<_, _>>();
            let here = rows(self);
            let there = rows(other);
            let keys = here.keys().chain(there.keys().filter(|key| !here.contains_key(*key)));
            let changed = keys.filter(|key| here.get(*key) != there.get(*key));
            different.extend(changed.map(|key| name_of(*tree, key)));
        }
        different
    }

    /// Returns the blocks of the Merkle-DAG, encoded as peers send them to each other.
    pub fn blocks(&self) -> Vec<&[u8]> {
        let rows = self.0.get(&Tree::Blocks).into_iter().flatten();
        rows.map(|(_, block)| block.as_slice()).collect()
    }

    /// Returns the Merkle-CRDT's elements (pin versions), as `(pinned CID, ID of the block that added it)`.
    pub fn elements(&self) -> Vec<(Cid, [u8; 32])> {
        let rows = self.0.get(&Tree::Elements).into_iter().flatten();
        let parts = |key: &[u8]| Some((ElementRow::pin_of(key)?.cid(), ElementRow::block_of(key)?.0));
        rows.filter_map(|(key, _)| parts(key)).collect()
    }
}

fn name_of(tree: Tree, key: &[u8]) -> String {
    format!("{tree:?} {}", String::from_iter(key.iter().map(|byte| format!("{byte:02x}"))))
}
