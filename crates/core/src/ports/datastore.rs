//! The storage engine interface: key-value pairs (*rows*) in sorted keyspaces (*trees*), written in atomic batches.

mod batch;
mod cursor;
mod error;
mod prefix;
mod tree;

pub use batch::{Batch, Write};
pub use cursor::Cursor;
pub use error::StoreError;
pub use prefix::prefix_end;
pub use tree::Tree;

use std::{ops::Bound, path::Path};

/// Maximum number of rows per page. Longer ranges are read page by page, each from a fresh snapshot.
pub const MAX_PAGE: usize = 4096;

/// How many bytes to put into a batch when many rows come in key order. An engine may write such a batch as whole
/// tables, which costs far less for each row.
pub const BULK_BYTES: usize = 12 * 1024 * 1024;

/// One row: key and value.
pub type Row = (Vec<u8>, Vec<u8>);

/// When a commit becomes durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Durability {
    /// The batch is flushed to disk before `commit` returns.
    Flushed,
    /// After the next flushed commit or [`Datastore::sync`]. An earlier crash may lose the commit, in which case all
    /// later commits are lost too.
    Lazy,
}

/// An open storage engine. It operates on one *generation* of a peer's state: a complete set of files, which an import
/// or restore replaces as a whole.
///
/// # Contract
/// * **Atomicity.** A batch is visible and durable as a whole or not at all, across all its trees.
/// * **Durability.** As [`Durability`] says. After any crash a prefix of the sequence of commits is left.
/// * **Visibility.** A flushed batch becomes visible to snapshots only once it is durable. A lazy one is visible when
///   `commit` returns.
/// * **Order.** Several threads may commit. A commit that begins after another one returned comes after it; calls that
///   overlap have no promised order. Commits also become durable in this order, whichever thread made them.
/// * **Writers.** Read-modify-write is only safe on rows with a single writer. The pinset, Raft's log and incoming
///   snapshots each have one writer, and use disjoint rows. There may be many readers.
/// * **Failure.** After a failed write the engine refuses the writes of all threads with [`StoreError::ReadOnly`],
///   until [`Datastore::recover`] succeeds. Only then is it known whether the failed batch survived. Reads still work
///   meanwhile, and return what was committed.
/// * **Blocking.** Every call but [`Datastore::recent`] may block on the disk, so call it on a thread that may block.
pub trait Datastore: Send + Sync + 'static {
    /// Returns the engine's name in the configuration.
    fn engine(&self) -> &'static str;

    /// Returns the store's directory, for use in error messages.
    fn folder(&self) -> &Path;

    /// Takes a cheap, short-lived snapshot, for example to read one page. Drop it promptly.
    ///
    /// # Errors
    /// When the engine is closed or damaged.
    fn snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError>;

    /// Returns the values of `key` in each of `trees`, as a new snapshot would, if the engine still has all of them at
    /// hand from writing them. Never waits. `None` means only that the caller has to take a snapshot.
    fn recent(&self, _trees: &[Tree], _key: &[u8]) -> Option<Vec<Vec<u8>>> {
        None
    }

    /// Takes a snapshot that may be held for minutes, e.g. for an export or backup. Some engines reject writes with
    /// [`StoreError::Busy`] until the snapshot is dropped.
    ///
    /// # Errors
    /// As [`Datastore::snapshot`].
    fn long_snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError>;

    /// Applies `batch` atomically. [`Durability::Flushed`] also makes all earlier commits durable, even if `batch` is
    /// empty.
    ///
    /// # Errors
    /// [`StoreError::ReadOnly`] and [`StoreError::Busy`] mean that no write was attempted. After any other error, the
    /// outcome is unknown and the engine becomes read-only.
    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError>;

    /// Makes every commit so far durable.
    ///
    /// # Errors
    /// As [`Datastore::commit`], except that it never returns [`StoreError::Busy`].
    fn sync(&self) -> Result<(), StoreError>;

    /// Tries to make the store writable again after a failed write, by reopening its files and discarding any partial
    /// commit. A no-op on a healthy engine. The caller must then reload its in-memory state, since the failed commit
    /// may or may not have survived.
    ///
    /// # Errors
    /// When the disk still cannot be used. [`StoreError::Busy`] when the engine is healthy, but busy with a long
    /// snapshot.
    fn recover(&self) -> Result<(), StoreError>;

    /// Returns the store's size on disk, in bytes.
    ///
    /// # Errors
    /// When the folder cannot be read.
    fn disk_usage(&self) -> Result<u64, StoreError>;

    /// Returns whether a background flush or compaction is running, so that benchmarks can wait for it to finish.
    fn is_compacting(&self) -> bool;

    /// Drops deleted and overwritten rows, which slow down range scans. Call this every 30 seconds; it is a no-op unless
    /// many such rows have accumulated and nothing was committed since the previous call. Its disk I/O blocks the
    /// caller, but not other threads' reads and commits.
    ///
    /// # Errors
    /// When the engine fails. No data is lost.
    fn tidy(&self) -> Result<(), StoreError>;

    /// Rewrites the store without its deleted rows, which can take minutes. Other threads go on reading and committing.
    /// The space goes back to the file system at the first [`Datastore::tidy`] after another commit. An engine that
    /// reuses the space instead does nothing.
    ///
    /// # Errors
    /// When the engine fails. No data is lost.
    fn shrink(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Flushes and closes the store, leaving its files in a state that reopens quickly. Any later use of the store
    /// fails.
    ///
    /// # Errors
    /// When the last flush fails.
    fn close(&self) -> Result<(), StoreError>;
}

/// A consistent, read-only view of the whole store at one point in time.
pub trait Snapshot: Send + Sync {
    /// Reads one value.
    ///
    /// # Errors
    /// When the disk or a file fails.
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Reads the values of `keys`, in the same order. An engine may read several at a time.
    ///
    /// # Errors
    /// When the disk or a file fails.
    fn get_many(&self, tree: Tree, keys: &[&[u8]]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        keys.iter().map(|key| self.get(tree, key)).collect()
    }

    /// Reads up to `limit` rows from a key range, in ascending order. `limit` is capped at [`MAX_PAGE`].
    ///
    /// # Errors
    /// When the disk or a file fails.
    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError>;

    /// Like [`Snapshot::page`], but passes the key and the value of each row to `visit`. An engine need not copy them.
    ///
    /// # Errors
    /// When the disk or a file fails.
    fn visit(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        visit: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<(), StoreError> {
        self.page(tree, from, to, limit)?.iter().for_each(|(key, value)| visit(key, value));
        Ok(())
    }

    /// Reads up to `limit` rows in descending key order between two bounds.
    ///
    /// # Errors
    /// When the disk or a file fails.
    fn page_back(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError>;

    /// Reads up to `limit` rows whose keys start with `prefix`.
    ///
    /// # Errors
    /// When the disk or a file fails.
    fn prefix(&self, tree: Tree, prefix: &[u8], limit: usize) -> Result<Vec<Row>, StoreError> {
        let end = prefix_end(prefix);
        let to = end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        self.page(tree, Bound::Included(prefix), to, limit)
    }
}
