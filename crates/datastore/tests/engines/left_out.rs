//! Tests stores that a restore has left files out of. Each has all its rows, or is refused with the name of what it lacks.

use crate::files::copy_folder;
use cluster_core::ports::datastore::Durability;
use cluster_datastore::{EngineKind, Generations, OpenError, StoreOptions};
use cluster_testkit::engines::{BUDGET, ON_DISK, numbers, write};
use std::{
    fs,
    path::{Path, PathBuf},
};

const ROWS: u32 = 20;

fn options(engine: EngineKind) -> StoreOptions {
    StoreOptions { engine, memory_budget: BUDGET }
}

/// Makes a store with half of its rows from an earlier run, so that fjall has both tables and a journal.
fn make(engine: EngineKind, root: &Path, is_closed: bool) {
    for (rows, is_closed) in [(0..ROWS / 2, true), (ROWS / 2..ROWS, is_closed)] {
        let store = Generations::open(root, options(engine)).unwrap().current().unwrap();
        rows.for_each(|number| write(&*store, number, Durability::Flushed));
        if is_closed {
            store.close().unwrap();
        }
    }
}

fn read(engine: EngineKind, root: &Path) -> Result<Vec<u32>, OpenError> {
    Ok(numbers(&*Generations::open(root, options(engine))?.current()?))
}

/// Lists files and folders, each folder after what is in it.
fn below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| [below(&path), vec![path]].concat()).collect()
}

#[test]
fn empty_files_and_folders_are_not_needed() {
    for (engine, is_closed) in ON_DISK.into_iter().flat_map(|engine| [(engine, true), (engine, false)]) {
        let root = tempfile::tempdir().unwrap();
        make(engine, root.path(), is_closed);
        for path in below(root.path()) {
            if fs::remove_dir(&path).is_err() && fs::metadata(&path).unwrap().len() == 0 {
                fs::remove_file(path).unwrap();
            }
        }
        assert_eq!(
            read(engine, root.path()).unwrap(),
            Vec::from_iter(0..ROWS),
            "{engine}, closed: {is_closed}"
        );
    }
}

fn leave_out_each(engine: EngineKind, is_closed: bool) {
    let whole = tempfile::tempdir().unwrap();
    make(engine, whole.path(), is_closed);
    for path in below(whole.path()) {
        let root = tempfile::tempdir().unwrap();
        let name = path.strip_prefix(whole.path()).unwrap();
        copy_folder(whole.path(), root.path());
        let missing = root.path().join(name);
        fs::remove_file(&missing).or_else(|_| fs::remove_dir_all(&missing)).unwrap();
        match read(engine, root.path()) {
            Ok(rows) => assert_eq!(rows, Vec::from_iter(0..ROWS), "without {name:?}"),
            Err(refused) => {
                let refused = refused.to_string();
                assert!(refused.contains(name.file_name().unwrap().to_str().unwrap()), "{name:?}: {refused}");
                // The refusal has destroyed nothing.
                match path.is_dir() {
                    true => copy_folder(&path, &missing),
                    false => drop(fs::copy(&path, &missing).unwrap()),
                }
                assert_eq!(read(engine, root.path()).unwrap(), Vec::from_iter(0..ROWS), "with {name:?} back");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_closed_fjall_store_lacks_no_file_silently() {
    leave_out_each(EngineKind::Fjall, true);
}

#[test]
fn a_fjall_store_that_was_in_use_lacks_no_file_silently() {
    leave_out_each(EngineKind::Fjall, false);
}

#[test]
fn a_sled_store_lacks_no_file_silently() {
    leave_out_each(EngineKind::Sled, true);
    leave_out_each(EngineKind::Sled, false);
}
