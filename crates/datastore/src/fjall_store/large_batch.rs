//! Writes a large batch as whole tables, past the journal and the memtables
//! (adr/0021-peers-reconcile-state-and-prune-history.md).
//!
//! fjall adds tables to one keyspace at a time. So that the batch is still atomic, its rows first go into the file
//! `BATCH`. From then on the batch counts as committed: whoever opens the store and finds the file writes them again.

use super::{
    commit_marker::CommitMarker, engine::Engine, failure::translate, layout::Space, rows::StoredRow,
};
use crate::durable_file;
use cluster_core::{
    pinset::{RowReader, RowWriter},
    ports::datastore::StoreError,
};
use fjall::PersistMode;
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
};
use xxhash_rust::xxh3::xxh3_64;

const FILE: &str = "BATCH";
const UNFINISHED_FILE: &str = "BATCH.new";
const VERSION: u8 = 1;

/// A batch of this many bytes is large. Smaller ones would not repay the syncs of their tables.
const LARGE_BATCH: usize = 4 * 1024 * 1024;

/// A keyspace gets a table if a large batch has this many bytes for it.
const SMALLEST_TABLE: usize = 256 * 1024;

fn bytes(rows: &[StoredRow]) -> usize {
    rows.iter().map(|row| row.key.len() + row.value.as_ref().map_or(0, |value| value.len())).sum()
}

pub(super) fn is_large(rows: &[StoredRow]) -> bool {
    bytes(rows) >= LARGE_BATCH
}

/// Commits `rows` durably, with all commits before them. `folder` is that of the store.
pub(super) fn commit(
    engine: &Engine,
    folder: &Path,
    mut rows: Vec<StoredRow>,
    number: u64,
) -> Result<(), StoreError> {
    rows.sort_by(|a, b| (a.space as usize, &*a.key).cmp(&(b.space as usize, &*b.key)));
    engine.database.persist(PersistMode::SyncData).map_err(|error| translate(error, "sync", folder))?;
    write(engine, folder, &rows, number, || {
        let path = folder.join(UNFINISHED_FILE);
        let written = File::create(&path).and_then(|mut file| {
            file.write_all(&encode(&rows, number))?;
            file.sync_all()
        });
        written.map_err(|error| {
            _ = fs::remove_file(&path);
            StoreError::io("write", &path, error)
        })?;
        durable_file::rename(&path, FILE)
    })
}

/// Completes a large batch that a crash or a failed write has interrupted. Returns the last commit.
pub(super) fn complete(
    engine: &Engine,
    folder: &Path,
    last: CommitMarker,
) -> Result<CommitMarker, StoreError> {
    durable_file::remove(&folder.join(UNFINISHED_FILE))?;
    let path = folder.join(FILE);
    let content = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(last),
        read => read.map_err(|error| StoreError::io("read", &path, error))?,
    };
    match decode(&content) {
        Some((_, number)) if number <= last.number => durable_file::remove(&path).map(|()| last),
        Some((rows, number)) if number == last.number + 1 => {
            write(engine, folder, &rows, number, || Ok(())).map(|()| CommitMarker { number, synced: number })
        }
        _ => Err(StoreError::Damaged { path, detail: "it is not the store's next batch".to_owned() }),
    }
}

/// Writes `rows`, which are sorted by keyspace and key. Calls `before_changing` before the store shows any of them. The
/// tables are written by then, so a full disk almost always stops the batch before it counts.
fn write(
    engine: &Engine,
    folder: &Path,
    rows: &[StoredRow],
    number: u64,
    before_changing: impl FnOnce() -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let fail = |error| translate(error, "write", folder);
    let mut rest = engine.database.batch().durability(Some(PersistMode::SyncData));
    let marker = CommitMarker { number, synced: number - 1 };
    rest.insert(engine.space(Space::Small), CommitMarker::key(), marker.value());
    let mut tables = Vec::new();
    for rows in rows.chunk_by(|a, b| a.space == b.space) {
        let space = rows[0].space;
        // The rows of `Small` are mostly replaced soon, which costs least in a memtable.
        if space == Space::Small || bytes(rows) < SMALLEST_TABLE {
            rows.iter().for_each(|row| row.clone().add_to(&mut rest, engine));
            continue;
        }
        let mut table = engine.space(space).start_ingestion().map_err(fail)?;
        for StoredRow { key, value, .. } in rows {
            match value {
                Some(value) => table.write(key.clone(), value.clone()),
                None => table.write_tombstone(key.clone()),
            }
            .map_err(fail)?;
        }
        tables.push(table);
    }
    before_changing()?;
    tables.into_iter().try_for_each(|table| table.finish()).map_err(fail)?;
    rest.commit().map_err(fail)?;
    durable_file::remove(&folder.join(FILE))
}

fn encode(rows: &[StoredRow], number: u64) -> Vec<u8> {
    let add = |to: RowWriter, row: &StoredRow| {
        let to = to.byte(row.space as u8).bytes(&row.key);
        match &row.value {
            Some(value) => to.byte(1).bytes(value),
            None => to.byte(0),
        }
    };
    let mut content = rows.iter().fold(RowWriter::new(VERSION).int(number), add).finish();
    content.extend(xxh3_64(&content).to_le_bytes());
    content
}

fn decode(content: &[u8]) -> Option<(Vec<StoredRow>, u64)> {
    let (content, _) = content.split_last_chunk().filter(|(all, sum)| xxh3_64(all).to_le_bytes() == **sum)?;
    let mut from = RowReader::new(content, VERSION)?;
    let (number, mut rows) = (from.int()?, Vec::new());
    while !from.is_empty() {
        let (space, key) = (*Space::ALL.get(usize::from(from.byte()?))?, from.bytes()?.into());
        let value = if from.byte()? == 0 { None } else { Some(from.bytes()?.into()) };
        rows.push(StoredRow { space, key, value });
    }
    Some((rows, number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{FjallStore, fjall_store::rows::deduplicated, stored_key::KeyForm};
    use cluster_core::ports::datastore::{Batch, Datastore, Durability, Tree};

    /// Leaves the file of a batch with this number in a store that has one commit, and opens the store.
    fn opened_beside(number: u64, damage: impl Fn(&mut Vec<u8>)) -> Result<Option<Vec<u8>>, String> {
        let folder = tempfile::tempdir().unwrap();
        let batch = |value: &[u8]| {
            let mut batch = Batch::new();
            batch.put(Tree::Pins, "key", value.repeat(SMALLEST_TABLE));
            batch
        };
        let store = FjallStore::open(folder.path(), 0).unwrap();
        store.commit(batch(b"1"), Durability::Flushed).and_then(|()| store.close()).unwrap();
        drop(store);
        let mut content = encode(&deduplicated(batch(b"2"), KeyForm::Short, folder.path()).unwrap(), number);
        damage(&mut content);
        fs::write(folder.path().join(FILE), content).unwrap();
        let store = FjallStore::open(folder.path(), 0).map_err(|error| error.to_string())?;
        assert!(!folder.path().join(FILE).exists());
        Ok(store.snapshot().unwrap().get(Tree::Pins, b"key").unwrap().map(|value| value[..1].to_vec()))
    }

    #[test]
    fn only_the_next_batch_is_completed_and_only_if_it_is_intact() {
        assert_eq!(opened_beside(2, |_| ()), Ok(Some(b"2".to_vec())));
        assert_eq!(opened_beside(1, |_| ()), Ok(Some(b"1".to_vec())));
        for refused in [opened_beside(3, |_| ()), opened_beside(2, |content| content[100] ^= 1)] {
            assert!(refused.unwrap_err().contains("BATCH"));
        }
    }
}
