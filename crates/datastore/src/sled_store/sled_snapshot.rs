//! Snapshots of the sled store.

use super::engine::Engine;
use crate::stored_key::KeyForm;
use cluster_core::ports::datastore::{Row, Snapshot, StoreError, Tree};
use std::ops::Bound;
use std::sync::Arc;

/// A read snapshot as of commit number `at`. `Engine` retains the row versions it sees until it is dropped.
pub(super) struct SledSnapshot {
    engine: Arc<Engine>,
    at: u64,
    is_long: bool,
}

impl SledSnapshot {
    /// Takes a snapshot of the present state.
    pub(super) fn take(engine: Arc<Engine>, is_long: bool) -> Self {
        let at = engine.begin_view(is_long);
        Self { engine, at, is_long }
    }

    fn range(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        backwards: bool,
    ) -> Result<Vec<Row>, StoreError> {
        match KeyForm::Whole.range(tree, from, to) {
            Some(range) => self.engine.page(&range, self.at, limit, backwards),
            None => Ok(Vec::new()),
        }
    }
}

impl Drop for SledSnapshot {
    fn drop(&mut self) {
        self.engine.end_view(self.at, self.is_long);
    }
}

impl Snapshot for SledSnapshot {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.engine.get(&KeyForm::Whole.key(tree, key), self.at)
    }

    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.range(tree, from, to, limit, false)
    }

    fn page_back(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.range(tree, from, to, limit, true)
    }
}
