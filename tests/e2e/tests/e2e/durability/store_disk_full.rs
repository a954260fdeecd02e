//! Tests that on a full disk, writes fail, reads keep working, and no successful commit is lost.

use cluster_core::ports::datastore::{Batch, Datastore, Durability, StoreError, Tree};
use cluster_datastore::{EngineKind, FjallStore};
use cluster_testkit::{
    engines::{ON_DISK, numbers, open_with, write},
    small_disk::SmallDisk,
};
use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

/// Returns the path of the test store on `disk`.
fn store_on(disk: &SmallDisk) -> PathBuf {
    disk.folder().join("store")
}

fn block(number: u32) -> Batch {
    let mut batch = Batch::new();
    // Use pseudo-random data, so that compression cannot shrink it.
    let noise = (0..64 * 1024_u32).map(|at| ((at ^ number).wrapping_mul(2_654_435_761) >> 13) as u8);
    batch.put(Tree::Blocks, number.to_be_bytes(), noise.collect::<Vec<_>>());
    batch
}

fn recover_within(store: &dyn Datastore, limit: Duration) {
    let deadline = Instant::now() + limit;
    while let Err(error) = store.recover() {
        assert!(Instant::now() < deadline, "{error}");
        std::thread::yield_now();
    }
}

#[test]
#[ignore = "needs root"]
fn a_commit_that_finds_the_disk_full_leaves_a_readable_store_that_recovers() {
    ON_DISK.into_iter().for_each(fill_and_recover);
}

fn fill_and_recover(engine: EngineKind) {
    let disk = SmallDisk::mount(48).unwrap();
    let open = || open_with(engine, &store_on(&disk), 64 * 1024 * 1024).unwrap();
    let store = open();
    for number in 0..10 {
        write(&*store, number, Durability::Flushed);
    }
    for round in 0..3 {
        disk.fill(256 * 1024).unwrap();
        let mut stored = 0;
        let error = loop {
            match store.commit(block(round * 1000 + stored), Durability::Flushed) {
                Ok(()) => stored += 1,
                Err(error) => break error,
            }
        };
        assert!(matches!(error, StoreError::DiskFull { .. }), "{error}");
        let refused = store.commit(block(9_000), Durability::Flushed).unwrap_err();
        assert!(matches!(refused, StoreError::ReadOnly { .. }), "{refused}");
        assert_eq!(numbers(&*store).len(), 10 + round as usize);
        let still_full = store.recover().unwrap_err();
        assert!(matches!(still_full, StoreError::DiskFull { .. }), "{still_full}");
        assert_eq!(numbers(&*store).len(), 10 + round as usize, "reads go on after a recovery that failed");
        disk.free().unwrap();
        let reader = store.snapshot().unwrap();
        // The system may take a moment to free the space.
        let deadline = Instant::now() + Duration::from_secs(10);
        let held = loop {
            match store.recover().unwrap_err() {
                StoreError::DiskFull { .. } if Instant::now() < deadline => std::thread::yield_now(),
                error => break error,
            }
        };
        assert!(matches!(held, StoreError::ReadOnly { .. }), "{held}");
        drop(reader);
        recover_within(&*store, Duration::from_secs(10));
        for number in 0..stored {
            let key = (round * 1000 + number).to_be_bytes();
            assert!(store.snapshot().unwrap().get(Tree::Blocks, &key).unwrap().is_some());
        }
        write(&*store, 10 + round, Durability::Flushed);
    }
    store.close().unwrap();
    drop(store);
    assert_eq!(numbers(&*open()).len(), 13);
}

/// The disk has room for the journal but not for SSTables, so fjall's background flush fails. [`FjallStore`] must
/// detect this, or later commits would block forever.
#[test]
#[ignore = "needs root"]
fn a_table_that_finds_the_disk_full_stops_writes_and_loses_nothing() {
    let disk = SmallDisk::mount(200).unwrap();
    // A small memory budget forces frequent memtable flushes.
    let store = FjallStore::open(&store_on(&disk), 4 * 1024 * 1024).unwrap();
    write(&store, 1, Durability::Flushed);
    let mut stored = Vec::new();
    let mut next = 0;
    for round in 0..3 {
        disk.fill(12 * 1024 * 1024).unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        let error = loop {
            match store.commit(block(next), Durability::Flushed) {
                Ok(()) => stored.push(next),
                Err(error) => break error,
            }
            next += 1;
            assert!(Instant::now() < deadline, "round {round}: the disk never filled up");
        };
        let is_reported = matches!(
            error,
            StoreError::DiskFull { .. } | StoreError::ReadOnly { .. } | StoreError::Io { action: "sync", .. }
        );
        assert!(is_reported, "{error}");
        check(&store, &stored);
        disk.free().unwrap();
        recover_within(&store, Duration::from_secs(20));
        check(&store, &stored);
    }
    drop(store);
    check(&FjallStore::open(&store_on(&disk), 4 * 1024 * 1024).unwrap(), &stored);
}

fn check(store: &FjallStore, stored: &[u32]) {
    let snapshot = store.snapshot().unwrap();
    for number in stored {
        let found = snapshot.get(Tree::Blocks, &number.to_be_bytes()).unwrap();
        assert!(found.is_some(), "block {number} is lost");
    }
    assert_eq!(numbers(store), [1]);
}

/// The store can be reopened and read while the disk is still full.
#[test]
#[ignore = "needs root"]
fn a_store_that_met_a_full_disk_opens_while_it_is_full_and_recovers_later() {
    let disk = SmallDisk::mount(48).unwrap();
    let open = || FjallStore::open(&store_on(&disk), 64 * 1024 * 1024).unwrap();
    let store = open();
    write(&store, 1, Durability::Flushed);
    for number in 0..50 {
        store.commit(block(number), Durability::Flushed).unwrap();
    }
    disk.fill(256 * 1024).unwrap();
    while store.commit(block(1_000), Durability::Flushed).is_ok() {}
    drop(store);
    let store = open();
    assert_eq!(numbers(&store), [1]);
    let refused = store.commit(block(2_000), Durability::Flushed).unwrap_err();
    assert!(matches!(refused, StoreError::ReadOnly { .. } | StoreError::DiskFull { .. }), "{refused}");
    disk.free().unwrap();
    recover_within(&store, Duration::from_secs(10));
    write(&store, 2, Durability::Flushed);
    drop(store);
    assert_eq!(numbers(&open()), [1, 2]);
}

#[test]
#[ignore = "needs root"]
fn a_store_cannot_be_created_before_the_full_disk_has_room() {
    for engine in ON_DISK {
        let disk = SmallDisk::mount(8).unwrap();
        disk.fill(0).unwrap();
        let open = || open_with(engine, &store_on(&disk), 4 * 1024 * 1024);
        let error = open().map(|_| ()).unwrap_err();
        assert!(error.to_string().contains("full"), "{engine}: {error}");
        disk.free().unwrap();
        write(&*open().unwrap(), 1, Durability::Flushed);
    }
}
