//! Snapshots of the fjall store.

use super::engine::Engine;
use super::failure::translate;
use super::latest_rows::is_read_soon;
use super::layout::Space;
use super::many_keys;
use cluster_core::ports::datastore::{MAX_PAGE, Row, Snapshot, StoreError, Tree};
use fjall::Readable as _;
use std::ops::Bound;
use std::sync::Arc;

/// A read view of the database as of one commit, shared by all snapshots taken before the next commit.
pub(super) struct View {
    // Must be dropped before the engine; fields are dropped in order.
    snapshot: fjall::Snapshot,
    engine: Arc<Engine>,
    /// Number of the last commit that the view shows.
    commit: u64,
}

impl View {
    /// Takes a view of the current state. Must not be called during a commit, because fjall's background threads can
    /// make a partially applied commit visible.
    pub(super) fn take(engine: &Arc<Engine>, commit: u64) -> Arc<Self> {
        Arc::new(Self { snapshot: engine.database.snapshot(), engine: Arc::clone(engine), commit })
    }

    /// Returns what a stored key has, if it is among the rows that were written or looked up last.
    pub(super) fn recent(&self, tree: Tree, key: &[u8]) -> Option<Option<Vec<u8>>> {
        is_read_soon(tree).then(|| self.engine.latest.get(self.commit, key))?
    }

    /// Reads one row. If it `is_read_again` soon, it is cached.
    fn get(&self, tree: Tree, key: &[u8], is_read_again: bool) -> Result<Option<Vec<u8>>, StoreError> {
        let space = Space::of(tree);
        let key = self.engine.keys.key(tree, key);
        if let Some(value) = self.recent(tree, &key) {
            return Ok(value);
        }
        let value = self.snapshot.get(self.engine.space(space), &key);
        let value = value.map_err(|error| translate(error, "read", &self.engine.folder_of(space)))?;
        if is_read_again {
            self.engine.latest.note_found(self.commit, &key, value.as_deref());
        }
        Ok(value.map(|bytes| bytes.to_vec()))
    }

    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        backwards: bool,
    ) -> Result<Vec<Row>, StoreError> {
        let mut page = Vec::new();
        self.visit(tree, from, to, limit, backwards, &mut |key, value| {
            page.push((key.to_vec(), value.to_vec()))
        })?;
        Ok(page)
    }

    fn visit(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        backwards: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<(), StoreError> {
        let keys = self.engine.keys;
        let mut room = Vec::new();
        let Some(range) = keys.range(tree, from, to) else { return Ok(()) };
        let space = Space::of(tree);
        let mut rows = self.snapshot.range::<Vec<u8>, _>(self.engine.space(space), range);
        for _ in 0..limit.min(MAX_PAGE) {
            let next = if backwards { rows.next_back() } else { rows.next() };
            let Some(guard) = next else { break };
            let (key, value) = guard
                .into_inner()
                .map_err(|error| translate(error, "read", &self.engine.folder_of(space)))?;
            visit(keys.read_key(tree, &key, &mut room), &value);
        }
        Ok(())
    }
}

/// The `Snapshot` implementation for fjall.
pub(super) struct FjallSnapshot(pub(super) Arc<View>);

impl Snapshot for FjallSnapshot {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.0.get(tree, key, is_read_soon(tree))
    }

    fn get_many(&self, tree: Tree, keys: &[&[u8]]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        many_keys::read(keys, |key| self.0.get(tree, key, false))
    }

    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.0.page(tree, from, to, limit, false)
    }

    fn visit(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        visit: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<(), StoreError> {
        self.0.visit(tree, from, to, limit, false, visit)
    }

    fn page_back(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.0.page(tree, from, to, limit, true)
    }
}
