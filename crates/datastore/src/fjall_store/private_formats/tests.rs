//! Tests that fjall's formats are those that this module reads, and that fjall still needs the module.
#![allow(clippy::unwrap_used)]

use super::{journal, table_check, version};
use crate::fjall_store::commit_marker::CommitMarker;
use cluster_core::ports::datastore::StoreError;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};
use std::{fs, path::Path};
use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_64;

const VALUE: &[u8] = b"value";

fn open(folder: &Path) -> fjall::Result<(Database, Keyspace)> {
    let database = Database::builder(folder).open()?;
    let rows = database.keyspace("rows", KeyspaceCreateOptions::default)?;
    Ok((database, rows))
}

/// Lets fjall write synced commits, each with its marker and one row, and calls `after_each`.
fn written(commits: u8, after_each: impl Fn(&Keyspace)) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let (database, rows) = open(folder.path()).unwrap();
    for number in 1..=commits {
        let marker = CommitMarker { number: number.into(), synced: u64::from(number) - 1 };
        let mut batch = database.batch().durability(Some(PersistMode::SyncData));
        batch.insert(&rows, CommitMarker::key(), marker.value());
        batch.insert(&rows, [number], VALUE);
        batch.commit().unwrap();
        after_each(&rows);
    }
    folder
}

fn in_journal(commits: u8) -> TempDir {
    written(commits, |_| ())
}

/// Returns the journal without the zeros at its end.
fn journal_of(folder: &TempDir) -> Vec<u8> {
    let mut bytes = fs::read(folder.path().join("0.jnl")).unwrap();
    let zeros = bytes.windows(64).position(|window| window == [0; 64]);
    bytes.truncate(zeros.unwrap_or(bytes.len()));
    bytes
}

#[test]
fn the_format_of_the_version_is_known() {
    let folder = in_journal(0);
    assert_eq!(fs::read(folder.path().join("version")).unwrap(), b"FJL\x03");
    version::check(folder.path(), true).unwrap();
}

#[test]
fn the_format_of_the_journal_is_known() {
    let item = |key: &[u8], value: &[u8]| {
        let key_len = (key.len() as u16).to_le_bytes();
        let value_len = (value.len() as u32).to_le_bytes();
        [&[2, 0, 0][..], &1_u64.to_le_bytes(), &key_len, &value_len, &value_len, key, value].concat()
    };
    let marker = CommitMarker { number: 1, synced: 0 };
    let items = [item(&CommitMarker::key(), &marker.value()), item(&[1], VALUE)].concat();
    let folder = in_journal(1);
    let found = journal_of(&folder);
    let sequence = &found[5..13];
    let checksum = xxh3_64(&items).to_le_bytes();
    assert_eq!(found, [&[1, 2, 0, 0, 0][..], sequence, &items, &[3], &checksum, b"FJL\x03"].concat());
    assert_eq!(journal::cut_torn_end(folder.path()).unwrap(), Some(marker));
}

#[test]
fn the_format_of_tables_and_their_lists_is_known() {
    let folder = written(2, |rows| rows.rotate_memtable_and_wait().unwrap());
    table_check::check(folder.path()).unwrap();
    // The check must find each table in the list, and the table of contents in each table.
    let tables = crate::durable_file::entries(&folder.path().join("keyspaces/1/tables")).unwrap();
    assert_eq!(tables.len(), 2);
    for table in tables {
        let whole = fs::read(&table).unwrap();
        let mut harmed = whole.clone();
        harmed[whole.len() - 40] ^= 1;
        fs::write(&table, harmed).unwrap();
        let refused = table_check::check(folder.path());
        assert!(matches!(&refused, Err(StoreError::Damaged { path, .. }) if *path == table), "{refused:?}");
        fs::write(&table, whole).unwrap();
    }
}

#[test]
fn fjall_alone_drops_synced_commits_after_a_damaged_one() {
    let folder = in_journal(3);
    let mut bytes = journal_of(&folder);
    let second_batch = bytes.len() / 3;
    bytes[second_batch] ^= 0xff;
    fs::write(folder.path().join("0.jnl"), bytes).unwrap();
    assert!(matches!(journal::cut_torn_end(folder.path()), Err(StoreError::Damaged { .. })));
    let (_database, rows) = open(folder.path()).unwrap();
    assert_eq!([1, 2, 3].map(|key| rows.contains_key([key]).unwrap()), [true, false, false]);
}

#[test]
fn fjall_alone_does_not_open_after_a_torn_write() {
    let folder = in_journal(2);
    let mut bytes = journal_of(&folder);
    let last_value = bytes.windows(VALUE.len()).rposition(|window| window == VALUE).unwrap();
    bytes[last_value..][..VALUE.len()].fill(0);
    fs::write(folder.path().join("0.jnl"), bytes).unwrap();
    assert!(matches!(open(folder.path()), Err(fjall::Error::JournalRecovery(_))));
    journal::cut_torn_end(folder.path()).unwrap();
    assert!(open(folder.path()).unwrap().1.contains_key([1]).unwrap());
}

#[test]
fn fjall_alone_deletes_the_tables_that_a_damaged_list_lacks() {
    let folder = written(1, |rows| {
        rows.rotate_memtable_and_wait().unwrap();
        rows.major_compact().unwrap();
    });
    // An orderly stop empties the journal.
    journal::truncate(&folder.path().join("0.jnl"), 0).unwrap();
    let keyspace = folder.path().join("keyspaces/1");
    let number = u64::from_le_bytes(*fs::read(keyspace.join("current")).unwrap().first_chunk().unwrap());
    let list = keyspace.join(format!("v{number}"));
    let levels = sfa::Reader::new(&list).unwrap().toc().section(b"tables").unwrap().pos() as usize;
    let mut bytes = fs::read(&list).unwrap();
    // The number of runs in the last level, which holds the table.
    let runs = levels + usize::from(bytes[levels]);
    assert_eq!(std::mem::take(&mut bytes[runs]), 1);
    fs::write(&list, bytes).unwrap();
    assert!(matches!(table_check::check(folder.path()), Err(StoreError::Damaged { .. })));
    assert!(open(folder.path()).unwrap().1.is_empty().unwrap());
    assert!(crate::durable_file::entries(&keyspace.join("tables")).unwrap().is_empty());
}
