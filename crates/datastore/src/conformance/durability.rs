//! Test cases for which commits survive a crash or a restart.

use super::fixture::{Fixture, get, is_closed, put};
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Tree};

const TREE: Tree = Tree::Requests;

/// Returns the keys of the rows in `TREE`, decoded as integers.
fn numbers(store: &dyn Datastore) -> Vec<u32> {
    let rows = store.snapshot().unwrap().prefix(TREE, b"", 4096).unwrap();
    rows.iter().map(|(key, _)| u32::from_be_bytes(key[..].try_into().unwrap())).collect()
}

fn write(store: &dyn Datastore, number: u32, durability: Durability) {
    put(store, TREE, &number.to_be_bytes(), &[3; 300], durability);
}

pub(super) fn flushed_survives(fixture: &mut dyn Fixture) {
    let mut expected = Vec::new();
    for round in 0..3 {
        let store = fixture.open();
        assert_eq!(numbers(&*store), expected);
        for n in 0..20 {
            write(&*store, round * 20 + n, Durability::Flushed);
            expected.push(round * 20 + n);
        }
        if !fixture.crash(store) {
            return;
        }
    }
    assert_eq!(numbers(&*fixture.open()), expected);
}

pub(super) fn lazy_survives_close(fixture: &mut dyn Fixture) {
    for round in 0..3 {
        let store = fixture.open();
        assert_eq!(numbers(&*store), (0..round).collect::<Vec<_>>());
        write(&*store, round, Durability::Lazy);
        store.close().unwrap();
    }
}

pub(super) fn prefix(fixture: &mut dyn Fixture) {
    let store = fixture.open();
    for n in 0..30 {
        write(&*store, n, if n == 10 { Durability::Flushed } else { Durability::Lazy });
    }
    if !fixture.crash(store) {
        return;
    }
    let store = fixture.open();
    let left = numbers(&*store);
    assert!(left.len() > 10, "the flush brought everything before it along: {left:?}");
    assert_eq!(left, (0..u32::try_from(left.len()).unwrap()).collect::<Vec<_>>());
    // A commit after the crash must not replace or remove the rows that survived it.
    write(&*store, 1000, Durability::Flushed);
    if fixture.crash(store) {
        let again = numbers(&*fixture.open());
        assert_eq!(again[..left.len()], left);
        assert_eq!(again[left.len()..], [1000]);
    }
}

pub(super) fn empty_flush(fixture: &mut dyn Fixture) {
    let store = fixture.open();
    write(&*store, 0, Durability::Lazy);
    store.commit(Batch::new(), Durability::Flushed).unwrap();
    if !fixture.crash(store) {
        return;
    }
    let store = fixture.open();
    assert_eq!(numbers(&*store), [0]);
    write(&*store, 1, Durability::Lazy);
    store.sync().unwrap();
    fixture.crash(store);
    assert_eq!(numbers(&*fixture.open()), [0, 1]);
}

pub(super) fn closed(fixture: &mut dyn Fixture) {
    let store = fixture.open();
    write(&*store, 0, Durability::Flushed);
    store.close().unwrap();
    store.close().unwrap();
    assert!(is_closed(store.snapshot().map(|_| ())));
    assert!(is_closed(store.long_snapshot().map(|_| ())));
    let mut batch = Batch::new();
    batch.put(TREE, "k", "v");
    assert!(is_closed(store.commit(batch, Durability::Flushed)));
    assert!(is_closed(store.sync()));
    assert!(is_closed(store.recover()));
    assert!(!store.is_compacting());
    drop(store);
    assert_eq!(get(&*fixture.open(), TREE, &0_u32.to_be_bytes()), Some(vec![3; 300]));
}

pub(super) fn large_batch(fixture: &mut dyn Fixture) {
    const TREES: [Tree; 4] = [Tree::Pins, Tree::ByStatus, Tree::ByNextAttempt, Tree::Meta];
    let row = |store: &dyn Datastore, tree, number: u32| get(store, tree, &number.to_be_bytes());
    let store = fixture.open();
    for (tree, number) in TREES.into_iter().flat_map(|tree| [(tree, 0u32), (tree, 1)]) {
        put(&*store, tree, &number.to_be_bytes(), b"before", Durability::Lazy);
    }
    let before = store.snapshot().unwrap();
    let mut batch = Batch::new();
    for tree in TREES {
        batch.delete(tree, 0u32.to_be_bytes());
        (1..400u32).for_each(|number| batch.put(tree, number.to_be_bytes(), [7; 4000]));
    }
    store.commit(batch, Durability::Flushed).unwrap();
    assert_eq!(before.prefix(Tree::Pins, b"", 10).unwrap().len(), 2);
    drop(before);
    put(&*store, Tree::Pins, &2u32.to_be_bytes(), b"after", Durability::Flushed);
    let check = |store: &dyn Datastore| {
        for tree in TREES {
            let found = [0, 1, 399].map(|number| row(store, tree, number));
            assert!(found == [None, Some(vec![7; 4000]), Some(vec![7; 4000])], "{tree:?}");
        }
        assert_eq!(row(store, Tree::Pins, 2), Some(b"after".to_vec()));
    };
    check(&*store);
    if fixture.crash(store) {
        let store = fixture.open();
        check(&*store);
        store.shrink().unwrap();
        check(&*store);
    }
}
