//! Read snapshots of the in-memory store.

use super::state::State;
use crate::stored_key::is_empty_range;
use cluster_core::ports::datastore::{MAX_PAGE, Row, Snapshot, StoreError, Tree};
use parking_lot::RwLock;
use std::ops::Bound;
use std::sync::Arc;

/// A read snapshot as of commit number `at`. The store retains the row versions it sees until it is dropped.
pub(super) struct MemorySnapshot {
    state: Arc<RwLock<State>>,
    at: u64,
}

impl MemorySnapshot {
    /// Creates a snapshot as of commit `at`. The caller must already have registered `at` in `State::views`.
    pub(super) fn new(state: Arc<RwLock<State>>, at: u64) -> Self {
        Self { state, at }
    }
}

impl Drop for MemorySnapshot {
    fn drop(&mut self) {
        self.state.write().views.remove(self.at, false);
    }
}

impl Snapshot for MemorySnapshot {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.state.read().rows.get(tree, key, self.at))
    }

    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }
        let state = self.state.read();
        let rows = state.rows.range(tree, from, to, self.at).take(limit.min(MAX_PAGE));
        Ok(rows.map(|(key, value)| (key.to_vec(), value.to_vec())).collect())
    }

    fn page_back(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }
        let state = self.state.read();
        let rows = state.rows.range(tree, from, to, self.at).rev().take(limit.min(MAX_PAGE));
        Ok(rows.map(|(key, value)| (key.to_vec(), value.to_vec())).collect())
    }
}
