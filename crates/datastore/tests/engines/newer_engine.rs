//! Tests that a store written by a newer engine version is rejected and left unmodified.

use crate::files::{copy_folder, journals, read_written};
use cluster_core::ports::datastore::{Durability, StoreError};
use cluster_datastore::{FjallStore, OpenError};
use cluster_testkit::engines::{BUDGET, numbers, write};
use std::{fs, path::Path};

/// Returns the path and contents of each of fjall's files.
fn files(folder: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            let content = fs::read(&path).unwrap();
            found.push((path, content));
        }
    }
    found.sort();
    found
}

#[test]
fn a_journal_of_a_newer_format_is_left_as_it_is() {
    let live = tempfile::tempdir().unwrap();
    let store = FjallStore::open(live.path(), BUDGET).unwrap();
    write(&store, 1, Durability::Flushed);
    let folder = tempfile::tempdir().unwrap();
    copy_folder(live.path(), folder.path());
    let journal = &journals(folder.path())[0];
    let known = [read_written(journal), vec![0; 5_000]].concat();
    // Scramble the journal to simulate a format written by a newer version of fjall.
    let unknown: Vec<u8> = known.iter().map(|byte| if *byte == 0 { 0 } else { byte ^ 0x40 }).collect();
    fs::write(journal, unknown).unwrap();
    let version = folder.path().join("db/version");
    assert_eq!(fs::read(&version).unwrap(), b"FJL\x03");
    fs::write(&version, b"FJL\x04").unwrap();

    for has_marker in [true, false] {
        if !has_marker {
            fs::remove_file(folder.path().join("ENGINE")).unwrap();
        }
        let before = files(&folder.path().join("db"));
        let refused = FjallStore::open(folder.path(), BUDGET).map(|_| ()).unwrap_err();
        let is_newer =
            matches!(refused, OpenError::Store(StoreError::NewerFormat { found: 4, supported: 3, .. }));
        assert!(is_newer, "{refused}");
        assert!(files(&folder.path().join("db")) == before, "something was changed");
    }

    // Undo the simulated format change, to check that the failed opens destroyed no data.
    fs::write(folder.path().join("ENGINE"), "fjall\n").unwrap();
    fs::write(&version, b"FJL\x03").unwrap();
    fs::write(journal, known).unwrap();
    assert_eq!(numbers(&FjallStore::open(folder.path(), BUDGET).unwrap()), [1]);
}

#[test]
fn a_store_that_lost_the_version_of_its_format_is_damaged() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), BUDGET).unwrap();
    write(&store, 1, Durability::Flushed);
    drop(store);
    let version = folder.path().join("db/version");
    for content in [None, Some(&b""[..]), Some(b"FJL\x02")] {
        match content {
            None => fs::remove_file(&version).unwrap(),
            Some(bytes) => fs::write(&version, bytes).unwrap(),
        }
        let refused = FjallStore::open(folder.path(), BUDGET).map(|_| ()).unwrap_err();
        let is_named = matches!(
            &refused,
            OpenError::Store(StoreError::Damaged { path, .. }) if *path == version
        );
        assert!(is_named, "{refused}");
    }
}
