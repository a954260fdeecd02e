//! Tests of how the change feed is pruned.

use cluster_core::{
    PinKey, UnixMillis,
    pinset::{
        Change, ChangeKind, Staged,
        events::{self, EventBatch, MAX_AGE, MAX_CHANGES},
    },
    ports::datastore::{Batch, Datastore, Durability, Tree},
};
use cluster_datastore::MemoryStore;

/// Makes a feed in which each of the batches with these numbers has two changes, written at the time of its number.
fn feed(numbers: impl IntoIterator<Item = u64>) -> MemoryStore {
    let change = Change { key: PinKey::from_cid(&"bafkqaaa".parse().unwrap()), kind: ChangeKind::Unpinned };
    let store = MemoryStore::new();
    let mut rows = Batch::new();
    for number in numbers {
        let row = EventBatch { time: UnixMillis(number), changes: vec![change.clone(); 2] };
        rows.put(Tree::Events, events::key(number), row.encode());
    }
    store.commit(rows, Durability::Lazy).unwrap();
    store
}

/// Prunes once. Returns the number of changes deleted, the last batch deleted, and the first batch kept.
fn trim(store: &MemoryStore, total: u64, oldest: &mut u64, now: UnixMillis) -> (u64, u64, Option<u64>) {
    let mut staged = Staged::new(store.snapshot().unwrap());
    let gone = events::trim(&mut staged, total, oldest, u64::MAX, now).unwrap();
    store.commit(staged.take(), Durability::Lazy).unwrap();
    let view = store.snapshot().unwrap();
    let first = events::batches(&*view, 0, u64::MAX, 1).unwrap().pop().map(|(number, _)| number);
    (gone, events::trimmed(&*view).unwrap(), first)
}

#[test]
fn pruning_steps_over_batches_without_changes_and_stops_at_the_limit() {
    let store = feed([3, 4, 9, 10, 20]);
    let mut oldest = 0;
    let now = UnixMillis(20);
    assert_eq!(trim(&store, MAX_CHANGES, &mut oldest, now), (0, 0, Some(3)));
    assert_eq!(trim(&store, MAX_CHANGES + 5, &mut oldest, now), (6, 9, Some(10)));
    assert_eq!(trim(&store, MAX_CHANGES + 1, &mut oldest, now), (2, 10, Some(20)));
    assert_eq!(trim(&store, 2, &mut oldest, UnixMillis(21).plus(MAX_AGE)), (2, 20, None));
}

#[test]
fn a_long_backlog_is_pruned_over_several_commits() {
    let store = feed(1..=200);
    let mut oldest = 0;
    let now = UnixMillis(101).plus(MAX_AGE);
    assert_eq!(trim(&store, 400, &mut oldest, now), (128, 64, Some(65)));
    assert_eq!(trim(&store, 272, &mut oldest, now), (72, 100, Some(101)));
}
