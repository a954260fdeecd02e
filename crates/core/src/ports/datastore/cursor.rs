//! Reads many rows page by page, in key order. A cursor can be resumed later, and each page may use a fresh snapshot.

use super::{Datastore, MAX_PAGE, Row, Snapshot, StoreError, Tree, prefix::prefix_end};
use std::ops::Bound;

/// A cursor for paging through a key range of one tree. It holds no snapshot open, so it can be long-lived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    tree: Tree,
    from: Bound<Vec<u8>>,
    to: Bound<Vec<u8>>,
    done: bool,
}

impl Cursor {
    /// Creates a cursor over all rows of `tree`.
    pub fn all(tree: Tree) -> Self {
        Self { tree, from: Bound::Unbounded, to: Bound::Unbounded, done: false }
    }

    /// Creates a cursor over the rows whose keys start with `prefix`.
    pub fn prefix(tree: Tree, prefix: &[u8]) -> Self {
        let to = prefix_end(prefix).map_or(Bound::Unbounded, Bound::Excluded);
        Self { tree, from: Bound::Included(prefix.to_vec()), to, done: false }
    }

    /// Creates a cursor over the rows between `from` and `to`.
    pub fn range(tree: Tree, from: Bound<Vec<u8>>, to: Bound<Vec<u8>>) -> Self {
        Self { tree, from, to, done: false }
    }

    /// Positions the cursor so that reading resumes just after `key`.
    #[must_use]
    pub fn after(mut self, key: Vec<u8>) -> Self {
        self.from = Bound::Excluded(key);
        self
    }

    /// Returns whether the last page was read.
    pub fn is_done(&self) -> bool {
        self.done
    }

    /// Reads the next page from a fresh snapshot. Returns an empty page once the range is exhausted.
    ///
    /// # Errors
    /// When the store fails.
    pub fn next_page(&mut self, store: &dyn Datastore, limit: usize) -> Result<Vec<Row>, StoreError> {
        if self.done {
            return Ok(Vec::new());
        }
        let snapshot = store.snapshot()?;
        self.next_page_of(&*snapshot, limit)
    }

    /// Reads the next page from `snapshot`. Returns an empty page once the range is exhausted.
    ///
    /// # Errors
    /// When the store fails.
    pub fn next_page_of(&mut self, snapshot: &dyn Snapshot, limit: usize) -> Result<Vec<Row>, StoreError> {
        if self.done {
            return Ok(Vec::new());
        }
        let limit = limit.clamp(1, MAX_PAGE);
        let [from, to] = [&self.from, &self.to].map(|bound| bound.as_ref().map(Vec::as_slice));
        let rows = snapshot.page(self.tree, from, to, limit)?;
        match rows.last() {
            Some((key, _)) => self.from = Bound::Excluded(key.clone()),
            None => self.done = true,
        }
        if rows.len() < limit {
            self.done = true;
        }
        Ok(rows)
    }
}
