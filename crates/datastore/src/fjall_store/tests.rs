//! Tests that inspect fjall's internal state.
#![allow(clippy::unwrap_used)]

use super::*;

#[test]
fn deleted_index_rows_are_merged_away_once_nobody_writes() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 16 * 1024 * 1024).unwrap();
    let change = |rows: std::ops::Range<u32>, change: &dyn Fn(&mut Batch, &[u8])| {
        let mut batch = Batch::new();
        rows.for_each(|n| change(&mut batch, &n.to_be_bytes()));
        store.commit(batch, Durability::Lazy).unwrap();
    };
    change(0..20_100, &|batch, key| batch.put(Tree::ByStatus, key, vec![]));
    let before = store.snapshot().unwrap();
    change(100..20_100, &|batch, key| batch.delete(Tree::ByStatus, key));
    let stored = || store.engine().unwrap().space(Space::Indexes).approximate_len();
    store.tidy().unwrap();
    assert!(stored() > 20_000, "somebody wrote just now");
    store.tidy().unwrap();
    assert!(stored() > 20_000, "somebody still reads them");
    assert!(before.get(Tree::ByStatus, &20_099u32.to_be_bytes()).unwrap().is_some());
    drop(before);
    change(20_100..40_100, &|batch, key| batch.delete(Tree::ByStatus, key));
    store.tidy().unwrap();
    store.tidy().unwrap();
    assert_eq!(stored(), 100);
    let left = store.snapshot().unwrap().prefix(Tree::ByStatus, b"", 4096).unwrap();
    assert_eq!(left.len(), 100);
}

#[test]
fn replaced_heads_and_counters_are_dropped_once_nobody_writes() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 64 * 1024 * 1024).unwrap();
    let add_blocks = |numbers: std::ops::Range<u32>| {
        for number in numbers {
            let mut batch = Batch::new();
            batch.delete(Tree::Heads, (number - 1).to_be_bytes());
            batch.put(Tree::Heads, number.to_be_bytes(), []);
            batch.put(Tree::Counters, *b"blocks", number.to_be_bytes());
            store.commit(batch, Durability::Lazy).unwrap();
        }
    };
    let engine = store.engine().unwrap();
    let small = engine.space(Space::Small);
    let buffered = || lsm_tree::AbstractTree::active_memtable(&small.tree).len();

    add_blocks(1..200);
    store.tidy().unwrap();
    assert!(buffered() > 200, "somebody wrote just now");
    store.tidy().unwrap();
    assert_eq!(buffered(), 0);

    add_blocks(200..1200);
    store.tidy().unwrap();
    store.tidy().unwrap();
    assert!(small.approximate_len() < 20, "{} rows are left", small.approximate_len());
    let heads = store.snapshot().unwrap().prefix(Tree::Heads, b"", 4096).unwrap();
    assert_eq!(heads, [(1199u32.to_be_bytes().to_vec(), Vec::new())]);
}

#[test]
fn a_store_keeps_whole_keys_while_it_has_any() {
    let key = [[0x12, 0x20].as_slice(), &[7; 32]].concat();
    let commit = |store: &FjallStore, change: &dyn Fn(&mut Batch)| {
        let mut batch = Batch::new();
        change(&mut batch);
        store.commit(batch, Durability::Flushed).unwrap();
    };
    for tree in KeyForm::differing_trees() {
        let folder = tempfile::tempdir().unwrap();
        let old = FjallStore::open_with_whole_keys(folder.path(), 16 << 20).unwrap();
        commit(&old, &|batch| batch.put(tree, key.clone(), "old"));
        old.close().unwrap();
        drop(old);
        for (form, found) in [(KeyForm::Whole, Some(b"old".to_vec())), (KeyForm::Short, None)] {
            let store = FjallStore::open(folder.path(), 16 << 20).unwrap();
            assert_eq!(store.engine().unwrap().keys, form, "{tree:?}");
            assert_eq!(store.snapshot().unwrap().get(tree, &key).unwrap(), found);
            commit(&store, &|batch| batch.delete(tree, key.clone()));
        }
    }
}

#[test]
fn recent_rows_are_given_only_if_all_of_them_are_known() {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 16 << 20).unwrap();
    let recent = || store.recent(&[Tree::Pins, Tree::Tracker], b"key");
    for (tree, value, expected) in [
        (Tree::Pins, Some("pin"), None),
        (Tree::Tracker, Some("queued"), Some(["pin", "queued"])),
        (Tree::Tracker, Some("pinned"), Some(["pin", "pinned"])),
        (Tree::Pins, None, None),
        (Tree::Pins, Some("again"), Some(["again", "pinned"])),
    ] {
        let mut batch = Batch::new();
        match value {
            Some(value) => batch.put(tree, "key", value),
            None => batch.delete(tree, "key"),
        }
        store.commit(batch, Durability::Lazy).unwrap();
        assert_eq!(recent(), expected.map(|values| values.map(Vec::from).to_vec()));
    }
    store.close().unwrap();
    assert_eq!(recent(), None);
}

#[test]
fn a_store_with_keys_of_both_forms_does_not_open_as_half_of_itself() {
    let folder = tempfile::tempdir().unwrap();
    for open in [FjallStore::open, FjallStore::open_with_whole_keys] {
        let mut batch = Batch::new();
        batch.put(Tree::Pins, "key", "pin");
        open(folder.path(), 16 << 20).unwrap().commit(batch, Durability::Flushed).unwrap();
    }
    let refused = FjallStore::open(folder.path(), 16 << 20).map(drop).unwrap_err();
    assert!(refused.to_string().contains("two different forms"), "{refused}");
}

#[test]
fn commits_go_on_when_tables_have_piled_up_and_fjall_has_no_compaction_queued() {
    use lsm_tree::AbstractTree as _;
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 16 << 20).unwrap();
    let (done, ended) = std::sync::mpsc::channel();
    let writing = std::thread::spawn(move || {
        for number in 0..100_u8 {
            let mut batch = Batch::new();
            // The key ranges of all tables overlap.
            batch.put(Tree::ByName, [0, number], vec![]);
            batch.put(Tree::ByName, [1, number], vec![]);
            store.commit(batch, Durability::Lazy).unwrap();
            // Unlike fjall's own flush, this one is not followed by a compaction.
            store.engine().unwrap().space(Space::Indexes).tree.flush_active_memtable(0).unwrap();
        }
        done.send(()).unwrap();
        store.snapshot().unwrap().prefix(Tree::ByName, b"", 4096).unwrap().len()
    });
    ended.recv_timeout(std::time::Duration::from_secs(120)).expect("the commits end");
    assert_eq!(writing.join().unwrap(), 200);
}
