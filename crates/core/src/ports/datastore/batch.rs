//! A set of writes that is applied as a whole.

use super::Tree;

/// A put or delete of a single row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The tree that holds the row.
    pub tree: Tree,
    /// Key inside the tree.
    pub key: Vec<u8>,
    /// New value; `None` deletes.
    pub value: Option<Vec<u8>>,
}

/// Writes that are applied atomically, in order; a later write to the same key wins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    writes: Vec<Write>,
}

impl Batch {
    /// Makes an empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty batch with room for so many writes.
    pub fn with_capacity(writes: usize) -> Self {
        Self { writes: Vec::with_capacity(writes) }
    }

    /// Adds or replaces a row.
    pub fn put(&mut self, tree: Tree, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        self.writes.push(Write { tree, key: key.into(), value: Some(value.into()) });
    }

    /// Removes a row, if there is one.
    pub fn delete(&mut self, tree: Tree, key: impl Into<Vec<u8>>) {
        self.writes.push(Write { tree, key: key.into(), value: None });
    }

    /// Adds a write.
    pub fn push(&mut self, write: Write) {
        self.writes.push(write);
    }

    /// Returns the writes in order.
    pub fn writes(&self) -> &[Write] {
        &self.writes
    }

    /// Consumes the batch and returns its writes in order.
    pub fn into_writes(self) -> Vec<Write> {
        self.writes
    }

    /// Returns whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// Counts the writes.
    pub fn len(&self) -> usize {
        self.writes.len()
    }
}
