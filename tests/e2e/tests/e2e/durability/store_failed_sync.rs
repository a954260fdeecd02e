//! Tests that, after a failed sync, the store does not rely on data that exists only in the page cache.

use cluster_core::ports::datastore::{Datastore, Durability, StoreError, Tree};
use cluster_datastore::EngineKind;
use cluster_testkit::{
    engines::{ON_DISK, numbered, numbers, open, write},
    failing_disk::FailingDisk,
    files::files_below,
};
use rustix::fs::{Advice, fadvise};
use std::{
    fmt::Debug,
    fs::{self, File},
    path::PathBuf,
    sync::Arc,
};

fn store_on(disk: &FailingDisk) -> PathBuf {
    disk.folder().join("store")
}

/// Key of the large value that `failed` adds to the commit that hits the disk failure.
const BLOCK: &[u8] = b"block";

fn block(store: &dyn Datastore) -> Option<Vec<u8>> {
    store.snapshot().unwrap().get(Tree::Blocks, BLOCK).unwrap()
}

/// Returns a store in which rows 0 to 9 were committed and the commit of row 10 hit a temporary disk failure. Row 10
/// may or may not be present.
fn failed(engine: EngineKind, disk: &FailingDisk) -> Arc<dyn Datastore> {
    let store = open(engine, &store_on(disk)).unwrap();
    for number in 0..10 {
        write(&*store, number, Durability::Flushed);
    }
    disk.fail().unwrap();
    let mut refused = numbered(10);
    // The value is large enough to extend into a part of the file that was never written before.
    refused.put(Tree::Blocks, BLOCK, vec![0xab; 100_000]);
    let error = store.commit(refused, Durability::Flushed).unwrap_err();
    disk.stop_failing().unwrap();
    assert!(matches!(error, StoreError::Io { .. }), "{engine}: {error}");
    assert_eq!(numbers(&*store), (0..10).collect::<Vec<_>>(), "{engine}: reads go on");
    store
}

/// Writes rows 11 to 19, simulates a power cut, and asserts that every row visible before the cut survives.
fn all_survives(engine: EngineKind, disk: &FailingDisk, store: &dyn Datastore) {
    let mut expected = numbers(store);
    assert!(expected.starts_with(&[0, 1, 2, 3, 4, 5, 6, 7, 8, 9]), "{engine}: {expected:?}");
    for number in 11..20 {
        write(store, number, Durability::Flushed);
        expected.push(number);
    }
    let left = disk.after_power_cut().unwrap();
    let survivor = open(engine, &left.folder().join("store"));
    let survivor = survivor.unwrap_or_else(|error| panic!("{engine}: {error}"));
    assert_eq!(numbers(&*survivor), expected, "{engine}");
    assert!(block(&*survivor) == block(store), "{engine}: another block");
}

/// The kernel may evict the unwritten data at any time, and ext4 may then refuse to read it until it is mounted again. That
/// looks like a bad sector, so the store must not go on without it.
fn needs_a_reboot(engine: EngineKind, disk: &FailingDisk, refusal: &dyn Debug) {
    assert!(
        files_below(&store_on(disk)).unwrap().iter().any(|file| fs::read(file).is_err()),
        "{engine}: {refusal:?}"
    );
    let left = disk.after_power_cut().unwrap();
    assert_eq!(
        numbers(&*open(engine, &left.folder().join("store")).unwrap()),
        Vec::from_iter(0..10),
        "{engine}"
    );
}

#[test]
#[ignore = "needs loop-devices"]
fn what_is_stored_after_a_failed_sync_survives_a_power_cut() {
    for (engine, is_evicted) in ON_DISK.into_iter().flat_map(|engine| [(engine, false), (engine, true)]) {
        let disk = FailingDisk::mount().unwrap();
        let store = failed(engine, &disk);
        for file in files_below(&store_on(&disk)).unwrap().iter().filter(|_| is_evicted) {
            fadvise(File::open(file).unwrap(), 0, None, Advice::DontNeed).unwrap();
        }
        match store.recover() {
            Ok(()) => all_survives(engine, &disk, &*store),
            Err(refusal) => needs_a_reboot(engine, &disk, &refusal),
        }
    }
}

#[test]
#[ignore = "needs loop-devices"]
fn the_next_process_does_not_believe_a_failed_sync_either() {
    for engine in ON_DISK {
        let disk = FailingDisk::mount().unwrap();
        // Drop the store without closing it, as if the process had been killed.
        drop(failed(engine, &disk));
        match open(engine, &store_on(&disk)) {
            Ok(store) => all_survives(engine, &disk, &*store),
            Err(refusal) => needs_a_reboot(engine, &disk, &refusal),
        }
    }
}
