//! Writes a large batch as whole tables, past the journal and the memtables
//! (internals/adr/0021-set-reconciliation-and-history-pruning.md).
//!
//! fjall adds tables to one keyspace at a time. So that the batch is still atomic, its rows first go into the file
//! `BATCH`. From then on the batch counts as committed: whoever opens the store and finds the file writes them again.

use super::{commit_marker::CommitMarker, engine::Engine, failure::translate, layout::Space};
use crate::{durable_file, stored_key::KeyForm};
use cluster_core::{
    pinset::{RowReader, RowWriter},
    ports::datastore::{StoreError, Write},
};
use fjall::{Keyspace, PersistMode};
use parking_lot::RwLock;
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
    sync::mpsc,
    thread,
};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

const FILE: &str = "BATCH";
const UNFINISHED_FILE: &str = "BATCH.new";
const VERSION: u8 = 1;

/// A batch of this many bytes is large. Smaller ones would not repay the syncs of their tables.
const LARGE_BATCH: usize = 4 * 1024 * 1024;

/// A keyspace gets a table if a large batch has this many bytes for it.
const SMALLEST_TABLE: usize = 256 * 1024;

pub(super) fn is_large(writes: &[Write]) -> bool {
    let bytes = writes.iter().map(|write| write.key.len() + write.value.as_ref().map_or(0, Vec::len));
    bytes.sum::<usize>() >= LARGE_BATCH
}

/// Commits `writes`, which are deduplicated, durably and with all commits before them. `folder` is that of the store.
pub(super) fn commit(
    engine: &Engine,
    folder: &Path,
    writes: Vec<Write>,
    number: u64,
) -> Result<(), StoreError> {
    let spaces = encode(writes, engine.keys);
    let spaces = spaces.each_ref().map(Vec::as_slice);
    engine.database.persist(PersistMode::SyncData).map_err(|error| translate(error, "sync", folder))?;
    let path = folder.join(UNFINISHED_FILE);
    let save = || save(&path, spaces, number).map_err(|error| StoreError::io("write", &path, error));
    let written = write(engine, folder, spaces, number, save, || durable_file::rename(&path, FILE));
    written.inspect_err(|_| _ = fs::remove_file(&path))
}

/// Completes a large batch that a crash or a failed write has interrupted. Takes and returns a newly opened engine, with its
/// last commit.
pub(super) fn complete(
    (engine, last): (Engine, CommitMarker),
    folder: &Path,
) -> Result<(Engine, CommitMarker), StoreError> {
    durable_file::remove(&folder.join(UNFINISHED_FILE))?;
    let path = folder.join(FILE);
    let content = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok((engine, last)),
        read => read.map_err(|error| StoreError::io("read", &path, error))?,
    };
    match decode(&content) {
        Some((_, number)) if number <= last.number => durable_file::remove(&path).map(|()| (engine, last)),
        Some((spaces, number)) if number == last.number + 1 => {
            write(&engine, folder, spaces, number, || Ok(()), || Ok(()))?;
            Ok((engine, CommitMarker { number, synced: number }))
        }
        _ => Err(StoreError::Damaged { path, detail: "it is not the store's next batch".to_owned() }),
    }
}

/// Writes the rows, and calls `meanwhile`. Calls `before_changing` before the store shows any of them. The tables are
/// written by then, so a full disk almost always stops the batch before it counts.
fn write(
    engine: &Engine,
    folder: &Path,
    spaces: Spaces<&[u8]>,
    number: u64,
    meanwhile: impl FnOnce() -> Result<(), StoreError>,
    before_changing: impl FnOnce() -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let fail = |error| translate(error, "write", folder);
    let mut rest = engine.database.batch().durability(Some(PersistMode::SyncData));
    let marker = CommitMarker { number, synced: number - 1 };
    rest.insert(engine.space(Space::Small), CommitMarker::key(), marker.value());
    let counts = &RwLock::new(false);
    thread::scope(|scope| {
        let mut verdict = counts.write();
        let (written, all_written) = mpsc::channel();
        let mut threads = Vec::new();
        for (space, encoded) in Space::ALL.into_iter().zip(spaces) {
            let keyspace = engine.space(space);
            let written = written.clone();
            // The rows of `Small` are mostly replaced soon, which costs least in a memtable.
            if space == Space::Small || encoded.len() < SMALLEST_TABLE {
                rows(encoded).for_each(|(key, value)| match value {
                    Some(value) => rest.insert(keyspace, key, value),
                    None => rest.remove(keyspace, key),
                });
            } else {
                let thread = thread::Builder::new().name("table".to_owned());
                let thread =
                    thread.spawn_scoped(scope, move || add_table(keyspace, encoded, written, counts));
                threads.push(thread.map_err(|error| StoreError::io("start a thread for", folder, error))?);
            }
        }
        drop(written);
        meanwhile()?;
        if all_written.iter().count() == threads.len() {
            before_changing()?;
            *verdict = true;
        }
        drop(verdict);
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().unwrap_or(Err(fjall::Error::Poisoned)).map_err(fail))
    })?;
    rest.commit().map_err(fail)?;
    durable_file::remove(&folder.join(FILE))
}

/// Writes a table, and says so. Then waits for whether the batch `counts`, and if so adds the table to its keyspace.
fn add_table(
    keyspace: &Keyspace,
    encoded: &[u8],
    written: mpsc::Sender<()>,
    counts: &RwLock<bool>,
) -> fjall::Result<()> {
    let mut table = keyspace.start_ingestion()?;
    rows(encoded).try_for_each(|(key, value)| match value {
        Some(value) => table.write(key, value),
        None => table.write_tombstone(key),
    })?;
    _ = written.send(());
    drop(written);
    if *counts.read() { table.finish() } else { Ok(()) }
}

/// Something for each keyspace, in the order of [`Space::ALL`].
type Spaces<T> = [T; Space::ALL.len()];

/// Puts the rows of each keyspace into one buffer, in the order of their stored keys. Every later step then reads memory
/// in a row, which takes a fraction of the time that rows with an allocation each do.
fn encode(writes: Vec<Write>, keys: KeyForm) -> Spaces<Vec<u8>> {
    let mut trees = Vec::new();
    let mut key = Vec::new();
    let mut writes = writes.into_iter().peekable();
    while let Some(tree) = writes.peek().map(|write| write.tree) {
        let mut encoded = RowWriter::new(VERSION);
        while let Some(write) = writes.next_if(|write| write.tree == tree) {
            keys.write_key(tree, &write.key, &mut key);
            encoded = match &write.value {
                Some(value) => encoded.bytes(&key).byte(1).bytes(value),
                None => encoded.bytes(&key).byte(0),
            };
        }
        trees.push((key[0], Space::of(tree), encoded.finish()));
    }
    trees.sort_by_key(|(first_byte, ..)| *first_byte);
    let mut spaces = Spaces::<Vec<u8>>::default();
    for (_, space, encoded) in trees {
        match &mut spaces[space as usize] {
            empty if empty.is_empty() => *empty = encoded,
            before => before.extend_from_slice(&encoded[1..]),
        }
    }
    spaces
}

/// Lists the keys in the buffer of a keyspace, each with its value unless it is to be deleted.
fn rows(encoded: &[u8]) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
    let mut reader = RowReader::new(encoded, VERSION);
    std::iter::from_fn(move || {
        let reader = reader.as_mut()?;
        Some((reader.bytes()?, if reader.byte()? == 0 { None } else { Some(reader.bytes()?) }))
    })
}

/// Writes the number of the batch, the lengths of the buffers, the buffers, and a checksum.
fn save(path: &Path, spaces: Spaces<&[u8]>, number: u64) -> io::Result<()> {
    let head =
        spaces.iter().fold(RowWriter::new(VERSION).int(number), |head, rows| head.int(rows.len() as u64));
    let mut file = File::create(path)?;
    let mut sum = Xxh3::new();
    for piece in [&head.finish()[..]].into_iter().chain(spaces) {
        sum.update(piece);
        file.write_all(piece)?;
    }
    file.write_all(&sum.digest().to_le_bytes())?;
    file.sync_all()
}

fn decode(content: &[u8]) -> Option<(Spaces<&[u8]>, u64)> {
    let (content, _) = content.split_last_chunk().filter(|(all, sum)| xxh3_64(all).to_le_bytes() == **sum)?;
    let mut from = RowReader::new(content, VERSION)?;
    let number = from.int()?;
    let lengths = Space::ALL.map(|_| from.int());
    let spaces: Option<Vec<_>> =
        lengths.into_iter().map(|length| from.fixed(length?.try_into().ok()?)).collect();
    Some((spaces?.try_into().ok()?, number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FjallStore;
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
        let spaces = encode(batch(b"2").into_writes(), KeyForm::Short);
        save(&folder.path().join(FILE), spaces.each_ref().map(Vec::as_slice), number).unwrap();
        let mut content = fs::read(folder.path().join(FILE)).unwrap();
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
