//! Tests closing a store while fjall still has more than one journal file in use.

use crate::files::journals;
use cluster_core::ports::datastore::{Batch, Cursor, Datastore, Durability, MAX_PAGE, Tree};
use cluster_datastore::FjallStore;
use std::{ops::Range, path::Path};

/// Keys that are written first and never deleted.
const STAY: Range<u32> = 0..100;
/// Keys that the test deletes. There are enough for their deletion markers to trigger a compaction.
const GO: Range<u32> = 100..20_100;

/// Opens the store with a memtable large enough for all test rows, so that they are still unflushed when the first
/// journal fills up.
fn open(folder: &Path) -> FjallStore {
    FjallStore::open(folder, 40 * 1024 * 1024).unwrap()
}

fn rows(store: &FjallStore) -> Vec<Vec<u8>> {
    let snapshot = store.snapshot().unwrap();
    let mut cursor = Cursor::all(Tree::ByStatus);
    let mut found = Vec::new();
    while !cursor.is_done() {
        found.extend(cursor.next_page_of(&*snapshot, MAX_PAGE).unwrap().into_iter().map(|(key, _)| key));
    }
    found
}

fn change(store: &FjallStore, rows: Range<u32>, change: impl Fn(&mut Batch, [u8; 4])) {
    let mut batch = Batch::new();
    rows.for_each(|number| change(&mut batch, number.to_be_bytes()));
    store.commit(batch, Durability::Lazy).unwrap();
}

/// Writes blocks until fjall rotates to a second journal file, which happens at 64 MB.
fn fill_the_journal(folder: &Path, store: &FjallStore) {
    for number in 0..400_u32 {
        let mut batch = Batch::new();
        batch.put(Tree::Blocks, number.to_be_bytes(), vec![0xab; 256 * 1024]);
        store.commit(batch, Durability::Lazy).unwrap();
        while store.is_compacting() {
            std::thread::yield_now();
        }
        if journals(folder).len() == 2 {
            return;
        }
    }
    panic!("there is no second journal");
}

#[test]
fn deleted_rows_do_not_come_back() {
    let folder = tempfile::tempdir().unwrap();
    // A new journal is created at its full length, so fjall would discard it as soon as a second one exists. Open and
    // close the store once to truncate it.
    open(folder.path()).close().unwrap();
    let store = open(folder.path());
    change(&store, STAY, |batch, key| batch.put(Tree::ByStatus, key, vec![]));
    change(&store, GO, |batch, key| batch.put(Tree::ByStatus, key, vec![]));
    fill_the_journal(folder.path(), &store);
    change(&store, GO, |batch, key| batch.delete(Tree::ByStatus, key));
    // Call `tidy` twice: it compacts only if nothing was committed since the previous call.
    store.tidy().unwrap();
    store.tidy().unwrap();
    let before = rows(&store);
    assert_eq!(before.len(), STAY.len());
    store.close().unwrap();
    drop(store);
    assert_eq!(journals(folder.path()).len(), 2, "the case that is tested");
    assert_eq!(rows(&open(folder.path())), before);
}
