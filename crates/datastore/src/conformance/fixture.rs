//! The `Fixture` trait, through which the suite opens and crashes a store, and shared test helpers.

use cluster_core::ports::datastore::{Batch, Datastore, Durability, StoreError, Tree};
use std::sync::Arc;

/// Manages the store under test, so that a test case can reopen it and simulate crashes.
pub trait Fixture {
    /// Opens the store, or reopens it after a close or crash. All earlier handles must have been closed or crashed.
    fn open(&mut self) -> Arc<dyn Datastore>;

    /// Simulates a crash of `store`, which may lose unflushed commits. The next [`Fixture::open`] returns the surviving
    /// state. Returns `false` if this engine cannot simulate a crash.
    fn crash(&mut self, store: Arc<dyn Datastore>) -> bool;

    /// Makes the next write of `store` fail. Returns false if this engine cannot simulate failures.
    fn fail_next_write(&mut self, store: &dyn Datastore) -> bool;
}

pub(super) fn put(store: &dyn Datastore, tree: Tree, key: &[u8], value: &[u8], durability: Durability) {
    let mut batch = Batch::new();
    batch.put(tree, key, value);
    store.commit(batch, durability).expect("commit");
}

pub(super) fn get(store: &dyn Datastore, tree: Tree, key: &[u8]) -> Option<Vec<u8>> {
    store.snapshot().expect("snapshot").get(tree, key).expect("get")
}

pub(super) fn is_closed<T>(answer: Result<T, StoreError>) -> bool {
    matches!(answer, Err(StoreError::Closed))
}
