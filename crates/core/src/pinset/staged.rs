//! The writer's view of the store: a snapshot overlaid with uncommitted writes.

use crate::ports::datastore::{Batch, Row, Snapshot, StoreError, Tree, prefix_end};
use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    path::{Path, PathBuf},
};

type Writes = BTreeMap<Key, Option<Vec<u8>>>;

/// A key that is ordered like its bytes. The first of them stand beside the pointer to all, and decide most comparisons.
/// Following that pointer took a quarter of the time of a large batch.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    first: (u64, u64),
    bytes: Vec<u8>,
}

impl From<Vec<u8>> for Key {
    fn from(bytes: Vec<u8>) -> Self {
        let mut first = [0; 16];
        let length = bytes.len().min(16);
        first[..length].copy_from_slice(&bytes[..length]);
        let first = u128::from_be_bytes(first);
        Self { first: ((first >> 64) as u64, first as u64), bytes }
    }
}

impl Borrow<[u8]> for Key {
    fn borrow(&self) -> &[u8] {
        &self.bytes
    }
}

/// An in-memory overlay of uncommitted (*staged*) writes on a store snapshot. Reads include the staged writes.
pub struct Staged {
    base: Box<dyn Snapshot>,
    trees: Vec<Writes>,
    /// The rows written by [`Staged::put_transient`] that the snapshot lacks.
    transient: BTreeSet<(Tree, Vec<u8>)>,
    bytes: usize,
}

impl std::fmt::Debug for Staged {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Staged")
            .field("rows", &self.len())
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}

/// A placeholder for the snapshot after [`Staged::release`]. Every read fails.
struct ReleasedSnapshot {
    folder: PathBuf,
}

impl ReleasedSnapshot {
    fn error(&self) -> StoreError {
        StoreError::ReadOnly { path: self.folder.clone(), cause: "the store is being reopened".to_owned() }
    }
}

impl Snapshot for ReleasedSnapshot {
    fn get(&self, _: Tree, _: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Err(self.error())
    }

    fn page(&self, _: Tree, _: Bound<&[u8]>, _: Bound<&[u8]>, _: usize) -> Result<Vec<Row>, StoreError> {
        Err(self.error())
    }

    fn page_back(&self, _: Tree, _: Bound<&[u8]>, _: Bound<&[u8]>, _: usize) -> Result<Vec<Row>, StoreError> {
        Err(self.error())
    }
}

impl Staged {
    /// Creates an empty write overlay on top of the snapshot `base`.
    pub fn new(base: Box<dyn Snapshot>) -> Self {
        Self {
            base,
            trees: Tree::ALL.iter().map(|_| Writes::new()).collect(),
            transient: BTreeSet::new(),
            bytes: 0,
        }
    }

    /// Returns the snapshot, which shows none of the staged writes.
    pub fn committed(&self) -> &dyn Snapshot {
        &*self.base
    }

    fn writes(&self, tree: Tree) -> &Writes {
        &self.trees[usize::from(tree.number())]
    }

    /// Reads one row.
    ///
    /// # Errors
    /// When the store fails.
    pub fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let writes = self.writes(tree);
        // Rows that come in key order need no search.
        let is_new = writes.last_key_value().is_none_or(|(last, _)| *last.bytes < *key);
        match if is_new { None } else { writes.get(key) } {
            Some(staged) => Ok(staged.clone()),
            None => self.base.get(tree, key),
        }
    }

    /// Reads one row of which the caller knows that the snapshot lacks it.
    pub fn get_new(&self, tree: Tree, key: &[u8]) -> Option<Vec<u8>> {
        self.writes(tree).get(key)?.clone()
    }

    /// Returns whether a row exists.
    ///
    /// # Errors
    /// When the store fails.
    pub fn has(&self, tree: Tree, key: &[u8]) -> Result<bool, StoreError> {
        Ok(self.get(tree, key)?.is_some())
    }

    /// Reads all rows whose keys start with `prefix`, in key order. There is no limit, so use it only for small ranges.
    ///
    /// # Errors
    /// When the store fails.
    pub fn prefix(&self, tree: Tree, prefix: &[u8]) -> Result<Vec<Row>, StoreError> {
        self.range(tree, prefix, usize::MAX)
    }

    /// Like [`Staged::prefix`], if the caller knows that the snapshot has no such rows.
    pub fn prefix_new(&self, tree: Tree, prefix: &[u8]) -> Vec<Row> {
        let from = self.writes(tree).range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
        let rows = from.take_while(|(key, _)| key.bytes.starts_with(prefix));
        rows.filter_map(|(key, value)| Some((key.bytes.clone(), value.clone()?))).collect()
    }

    /// Reads up to `limit` rows whose keys start with `prefix`, in key order.
    ///
    /// # Errors
    /// When the store fails.
    pub fn range(&self, tree: Tree, prefix: &[u8], limit: usize) -> Result<Vec<Row>, StoreError> {
        self.range_from(tree, prefix, prefix, limit)
    }

    /// Like [`Staged::range`], but begins at the key `start`. Use this to skip recently deleted rows, whose deletion
    /// markers the storage engine would otherwise have to scan.
    ///
    /// # Errors
    /// When the store fails.
    pub fn range_from(
        &self,
        tree: Tree,
        prefix: &[u8],
        start: &[u8],
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        let end = prefix_end(prefix);
        let to = end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        // Merge the snapshot's rows with the staged writes, in key order. A staged write shadows a stored row with the
        // same key.
        let mut from = Bound::Included(start.to_vec());
        let mut staged = self
            .writes(tree)
            .range::<[u8], _>((Bound::Included(start), to))
            .map(|(key, value)| (&key.bytes, value))
            .peekable();
        let mut rows = Vec::new();
        loop {
            let want = limit.saturating_sub(rows.len()).saturating_add(1).clamp(16, 1024);
            let page = self.base.page(tree, from.as_ref().map(Vec::as_slice), to, want)?;
            let last_page = page.len() < want;
            for (key, value) in page {
                while let Some((k, v)) = staged.next_if(|(k, _)| **k < key) {
                    rows.extend(v.as_ref().map(|v| (k.clone(), v.clone())));
                }
                from = Bound::Excluded(key.clone());
                match staged.next_if(|(k, _)| **k == key) {
                    Some((k, Some(v))) => rows.push((k.clone(), v.clone())),
                    Some((_, None)) => {}
                    None => rows.push((key, value)),
                }
                if rows.len() >= limit {
                    rows.truncate(limit);
                    return Ok(rows);
                }
            }
            if last_page {
                rows.extend(staged.filter_map(|(k, v)| v.as_ref().map(|v| (k.clone(), v.clone()))));
                rows.truncate(limit);
                return Ok(rows);
            }
        }
    }

    /// Adds or replaces a row.
    pub fn put(&mut self, tree: Tree, key: Vec<u8>, value: Vec<u8>) {
        self.write(tree, key, Some(value));
    }

    /// Adds a row that does not exist, and that the same batch may well remove. Then the store never learns of it.
    pub fn put_transient(&mut self, tree: Tree, key: Vec<u8>, value: Vec<u8>) {
        if !self.writes(tree).contains_key(&key[..]) {
            self.transient.insert((tree, key.clone()));
        }
        self.put(tree, key, value);
    }

    /// Removes a row.
    pub fn delete(&mut self, tree: Tree, key: Vec<u8>) {
        let row = (tree, key);
        if self.transient.remove(&row) {
            self.trees[usize::from(tree.number())].remove(&row.1[..]);
        } else {
            self.write(tree, row.1, None);
        }
    }

    fn write(&mut self, tree: Tree, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.bytes += key.len() + value.as_ref().map_or(0, Vec::len);
        self.trees[usize::from(tree.number())].insert(key.into(), value);
    }

    /// Counts the staged rows.
    pub fn len(&self) -> usize {
        self.trees.iter().map(BTreeMap::len).sum()
    }

    /// Returns whether nothing is staged.
    pub fn is_empty(&self) -> bool {
        self.trees.iter().all(BTreeMap::is_empty)
    }

    /// Returns the total size of the staged writes in bytes, including writes that were later overwritten.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Removes everything staged and returns it as one batch, in tree and key order.
    pub fn take(&mut self) -> Batch {
        let mut batch = Batch::with_capacity(self.len());
        for (tree, writes) in Tree::ALL.into_iter().zip(&mut self.trees) {
            for (Key { bytes: key, .. }, value) in std::mem::take(writes) {
                match value {
                    Some(value) => batch.put(tree, key, value),
                    None => batch.delete(tree, key),
                }
            }
        }
        self.transient.clear();
        self.bytes = 0;
        batch
    }

    /// Removes the staged writes to `tree`, and returns the rows that they would have added.
    pub fn take_rows(&mut self, tree: Tree) -> Vec<Row> {
        let writes = std::mem::take(&mut self.trees[usize::from(tree.number())]);
        writes.into_iter().filter_map(|(key, value)| Some((key.bytes, value?))).collect()
    }

    /// Drops the snapshot and all staged writes, since the storage engine cannot reopen its files while a snapshot is
    /// alive. Until [`Staged::rebase`] is called, reads fail with an error that mentions `folder`.
    pub fn release(&mut self, folder: &Path) {
        self.rebase(Box::new(ReleasedSnapshot { folder: folder.to_owned() }));
    }

    /// Replaces the underlying snapshot with `base` and discards all staged writes.
    pub fn rebase(&mut self, base: Box<dyn Snapshot>) {
        self.base = base;
        self.trees.iter_mut().for_each(BTreeMap::clear);
        self.transient.clear();
        self.bytes = 0;
    }
}
