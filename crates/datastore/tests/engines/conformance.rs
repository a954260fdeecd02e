//! Runs the `Datastore` conformance suite on every engine.

use crate::files::copy_folder;
use cluster_core::ports::datastore::Datastore;
use cluster_datastore::{
    EngineKind, FailMode, MemoryStore,
    conformance::{self, Fixture},
};
use cluster_testkit::engines::open;
use std::sync::Arc;
use tempfile::TempDir;

struct Memory {
    left: MemoryStore,
    live: MemoryStore,
}

impl Fixture for Memory {
    fn open(&mut self) -> Arc<dyn Datastore> {
        // If the store was closed, use `power_cut` to get a fresh copy. Closing flushed everything, so nothing is lost.
        if self.live.snapshot().is_err() {
            self.left = self.live.power_cut();
        }
        self.live = self.left.clone();
        Arc::new(self.live.clone())
    }

    fn crash(&mut self, _store: Arc<dyn Datastore>) -> bool {
        self.left = self.live.power_cut();
        true
    }

    fn fail_next_write(&mut self, _store: &dyn Datastore) -> bool {
        self.live.fail_next_commit(FailMode::Refused);
        true
    }
}

/// A fixture for on-disk engines. It simulates `kill -9` by copying the files while the store is open.
struct OnDisk {
    engine: EngineKind,
    folders: Vec<TempDir>,
}

impl Fixture for OnDisk {
    fn open(&mut self) -> Arc<dyn Datastore> {
        open(self.engine, self.folders.last().unwrap().path()).unwrap()
    }

    fn crash(&mut self, store: Arc<dyn Datastore>) -> bool {
        let image = tempfile::tempdir().unwrap();
        copy_folder(self.folders.last().unwrap().path(), image.path());
        drop(store);
        self.folders.push(image);
        true
    }

    fn fail_next_write(&mut self, _store: &dyn Datastore) -> bool {
        // Write failures cannot be injected here; `store_disk_full` in `tests/e2e` tests them with a real full disk.
        false
    }
}

#[test]
fn in_memory() {
    conformance::run(&|| {
        let store = MemoryStore::new();
        Box::new(Memory { left: store.clone(), live: store })
    });
}

fn on_disk(engine: EngineKind) {
    conformance::run(&|| Box::new(OnDisk { engine, folders: vec![tempfile::tempdir().unwrap()] }));
}

#[test]
fn on_disk_with_fjall() {
    on_disk(EngineKind::Fjall);
}

#[test]
fn on_disk_with_sled() {
    on_disk(EngineKind::Sled);
}
