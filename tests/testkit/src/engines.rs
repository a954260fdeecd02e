//! Opens the on-disk storage engines, and writes and verifies numbered rows. Panics if the store fails.
#![allow(clippy::unwrap_used)]

use cluster_core::ports::datastore::{Batch, Cursor, Datastore, Durability, MAX_PAGE, Tree};
use cluster_datastore::{EngineKind, FjallStore, OpenError, SledStore};
use std::path::Path;
use std::sync::Arc;

/// The engines that store data on disk.
pub const ON_DISK: [EngineKind; 2] = [EngineKind::Fjall, EngineKind::Sled];

/// Opens an on-disk store in `folder` using `engine`.
pub fn open(engine: EngineKind, folder: &Path) -> Result<Arc<dyn Datastore>, OpenError> {
    open_with(engine, folder, BUDGET)
}

/// Like `open`, but with a memory budget of `budget` bytes.
pub fn open_with(engine: EngineKind, folder: &Path, budget: u64) -> Result<Arc<dyn Datastore>, OpenError> {
    match engine {
        EngineKind::Fjall => Ok(Arc::new(FjallStore::open(folder, budget)?)),
        EngineKind::Sled => Ok(Arc::new(SledStore::open(folder, budget)?)),
        EngineKind::Memory => panic!("not on disk"),
    }
}

/// Counts the rows in each tree of the fjall store in `folder`.
pub fn count_rows(folder: &Path) -> Result<[(Tree, usize); Tree::ALL.len()], OpenError> {
    let store = open(EngineKind::Fjall, folder)?;
    Ok(Tree::ALL.map(|tree| {
        let mut cursor = Cursor::all(tree);
        let mut count = 0;
        while !cursor.is_done() {
            count += cursor.next_page(&*store, MAX_PAGE).unwrap().len();
        }
        (tree, count)
    }))
}

/// Memory budget in bytes. Kept small, so that fjall flushes to SSTables early.
pub const BUDGET: u64 = 16 * 1024 * 1024;

/// Commits the test batch `numbered(number)`.
pub fn write(store: &dyn Datastore, number: u32, durability: Durability) {
    store.commit(numbered(number), durability).unwrap();
}

/// Builds a batch that writes the key `number` to both `Tree::Pins` and `Tree::Tracker`.
pub fn numbered(number: u32) -> Batch {
    let mut batch = Batch::new();
    batch.put(Tree::Pins, number.to_be_bytes(), value_of(number));
    batch.put(Tree::Tracker, number.to_be_bytes(), "state");
    batch
}

/// Generates the deterministic test value for the key `number`.
pub fn value_of(number: u32) -> Vec<u8> {
    (0..130).map(|at| (number.wrapping_mul(2_654_435_761).wrapping_add(at) >> 7) as u8).collect()
}

/// Returns the numbers of the rows stored by `write`, asserting that each is intact in both trees.
pub fn numbers(store: &dyn Datastore) -> Vec<u32> {
    let mut cursor = Cursor::all(Tree::Pins);
    let snapshot = store.snapshot().unwrap();
    let mut found = Vec::new();
    while !cursor.is_done() {
        for (key, value) in cursor.next_page_of(&*snapshot, MAX_PAGE).unwrap() {
            let number = u32::from_be_bytes(key[..].try_into().unwrap());
            assert_eq!(value, value_of(number));
            assert_eq!(snapshot.get(Tree::Tracker, &key).unwrap().as_deref(), Some(&b"state"[..]));
            found.push(number);
        }
    }
    found
}
