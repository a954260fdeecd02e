//! The open sled database: a single sled tree, plus an in-memory overlay ([`Recent`]) of commits not yet written to it.

use super::data_files::{DataFiles, LOG, remove_unfinished_snapshots};
use super::failure::{guarded, translate};
use super::open_tree::OpenTree;
use super::pieces;
use super::recent::{Recent, StagedRow, Value};
use super::waker::Waker;
use crate::folder_lock::FolderLock;
use crate::stored_key::{KeyForm, StoredRange};
use crate::views::Views;
use cluster_core::ports::datastore::{Batch, MAX_PAGE, Row, StoreError};
use parking_lot::{Mutex, RwLock};
use sled::{Db, IVec};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::iter::Peekable;
use std::path::Path;
use std::sync::Arc;

/// Key of the row that stores the layout version; it sorts after all other keys. The row also detects data loss: it is
/// missing if sled has silently replaced a lost log with an empty one.
const LAYOUT_KEY: [u8; 1] = [0xff];
const LAYOUT: u8 = 1;

/// An open sled database, plus the bookkeeping for its snapshots.
pub(super) struct Engine {
    // Declared before `tree` so that it is dropped first: the waker's thread uses the tree.
    _waker: Waker,
    tree: OpenTree,
    files: DataFiles,
    recent: RwLock<Recent>,
    views: Mutex<Views>,
    _lock: Arc<FolderLock>,
}

impl Engine {
    /// Opens sled in `folder` with a page cache of `cache` bytes. Creates the database files if `complete` is false,
    /// meaning that the store is new or its creation was interrupted.
    pub(super) fn open(
        folder: &Path,
        cache: u64,
        lock: Arc<FolderLock>,
        complete: bool,
    ) -> Result<Self, StoreError> {
        let damaged =
            |detail: &str| StoreError::Damaged { path: folder.join(LOG), detail: detail.to_owned() };
        if complete && !folder.join(LOG).is_file() {
            return Err(damaged("the file is missing"));
        }
        remove_unfinished_snapshots(folder)?;
        let tree = OpenTree::open(folder, cache)?;
        match tree.call("read", |tree| tree.get(LAYOUT_KEY))?.as_deref() {
            Some([LAYOUT]) => {}
            Some([found, ..]) => {
                let found = u32::from(*found);
                let supported = u32::from(LAYOUT);
                return Err(StoreError::NewerFormat { path: folder.to_owned(), found, supported });
            }
            Some([]) => return Err(damaged("the version of its layout cannot be read")),
            None if complete => return Err(damaged("all rows are missing")),
            None => {
                let make = |tree: &Db| tree.insert(LAYOUT_KEY, &[LAYOUT]).and_then(|_| tree.flush());
                tree.call("write", make)?;
            }
        }
        let files = DataFiles::of(folder)?;
        Ok(Self {
            _waker: tree.call("watch", |tree| Ok(Waker::start(tree, folder)))??,
            tree,
            files,
            recent: RwLock::default(),
            views: Mutex::default(),
            _lock: lock,
        })
    }

    /// Returns whether the database in `folder` contains rows. Checked before deleting a store that looks half-created.
    ///
    /// # Errors
    /// When the engine cannot open or read it.
    pub(super) fn holds_rows(folder: &Path, cache: u64) -> Result<bool, StoreError> {
        remove_unfinished_snapshots(folder)?;
        let first = OpenTree::open(folder, cache)?.call("read", |tree| tree.first())?;
        Ok(first.is_some_and(|(key, _)| *key != LAYOUT_KEY))
    }

    /// Registers a new snapshot, and returns the number of the latest commit visible to it.
    pub(super) fn begin_view(&self, is_long: bool) -> u64 {
        // Keep `recent` locked until the snapshot is registered, so that the row versions it needs cannot be pruned in
        // between.
        let recent = self.recent.read();
        self.views.lock().add(recent.visible(), is_long);
        recent.visible()
    }

    /// Unregisters a snapshot of commit `at`.
    pub(super) fn end_view(&self, at: u64, is_long: bool) {
        self.views.lock().remove(at, is_long);
    }

    /// Returns whether a `long_snapshot` is open. Any rows written meanwhile would stay in memory until it is dropped.
    pub(super) fn is_exported(&self) -> bool {
        self.views.lock().any_long()
    }

    /// Returns the size in bytes of the commits not yet written to sled.
    pub(super) fn pending_bytes(&self) -> usize {
        self.recent.read().pending_bytes()
    }

    /// Adds a commit to the in-memory overlay without making it visible to snapshots. Only one thread may write at a
    /// time.
    pub(super) fn stage(&self, batch: Batch) -> Result<(), StoreError> {
        let mut rows: BTreeMap<Vec<u8>, Option<Vec<u8>>> = BTreeMap::new();
        for write in batch.into_writes() {
            rows.insert(KeyForm::Whole.key(write.tree, &write.key), write.value);
        }
        let mut staged = Vec::with_capacity(rows.len());
        {
            let recent = self.recent.read();
            for (key, value) in rows {
                let before = match recent.has(&key) {
                    true => None,
                    false => Some(self.held(&key)?.map(Arc::from)),
                };
                staged.push(StagedRow { key: key.into(), value: value.map(Arc::from), before });
            }
        }
        self.recent.write().stage(staged);
        Ok(())
    }

    /// Makes all commits visible to new snapshots.
    pub(super) fn show(&self) {
        let mut recent = self.recent.write();
        recent.show();
        self.prune_in(&mut recent);
    }

    /// Makes all staged commits durable and visible: applies them to sled as one batch, flushes, and syncs the files.
    ///
    /// Commits reach sled only here, so each batch is on disk before the next is written. sled depends on that
    /// ordering: it reuses old log segments, and ignores unreadable segments on the assumption that they are obsolete.
    pub(super) fn flush(&self) -> Result<(), StoreError> {
        let changes = self.recent.read().changes();
        if !changes.is_empty() {
            let mut batch = sled::Batch::default();
            for change in &changes {
                pieces::put(&mut batch, &change.key, change.before, change.value.as_deref());
            }
            // Readers cannot observe this batch in sled: `recent` shadows all of its rows and still has their old
            // versions.
            self.tree.call("write", |tree| tree.apply_batch(batch).and_then(|()| tree.flush()))?;
            self.files.sync()?;
        }
        let mut recent = self.recent.write();
        recent.written();
        recent.show();
        self.prune_in(&mut recent);
        Ok(())
    }

    /// Returns whether the page cache may hold data that never reached the disk.
    pub(super) fn lost_writes(&self) -> bool {
        self.files.lost_writes()
    }

    /// Drops old row versions that no open read snapshot can still see.
    pub(super) fn prune(&self) {
        self.prune_in(&mut self.recent.write());
    }

    fn prune_in(&self, recent: &mut Recent) {
        let oldest = self.views.lock().oldest().unwrap_or_else(|| recent.visible());
        recent.prune(oldest);
    }

    /// Reads a row as of commit `at`.
    pub(super) fn get(&self, key: &[u8], at: u64) -> Result<Option<Vec<u8>>, StoreError> {
        let recent = self.recent.read();
        match recent.get(key, at) {
            Some(value) => Ok(value.as_deref().map(<[u8]>::to_vec)),
            None => self.held(key),
        }
    }

    /// Reads a row directly from sled, bypassing the in-memory overlay of recent commits.
    fn held(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let row = self.row(key)?;
        row.map(|row| self.value_of(key, &row)).transpose()
    }

    fn row(&self, key: &[u8]) -> Result<Option<IVec>, StoreError> {
        self.tree.call("read", |tree| tree.get(key))
    }

    fn value_of(&self, key: &[u8], row: &[u8]) -> Result<Vec<u8>, StoreError> {
        pieces::value_of(key, row, self.tree.folder(), |key| self.row(key))
    }

    /// Counts sled's raw rows, including the pieces of split values and the `LAYOUT_KEY` row.
    #[cfg(test)]
    pub(super) fn rows_held(&self) -> Result<usize, StoreError> {
        self.tree.call("read", |tree| Ok(tree.len()))
    }

    /// Reads the rows in `range` as of commit `at`, in descending order if `backwards`. The tree prefix is stripped
    /// from the returned keys.
    pub(super) fn page(
        &self,
        range: &StoredRange,
        at: u64,
        limit: usize,
        backwards: bool,
    ) -> Result<Vec<Row>, StoreError> {
        // Keep `recent` locked for the whole scan. Otherwise the writer could move a row from `recent` to sled between
        // our reads of the two, and we would miss it.
        let recent = self.recent.read();
        let [from, to] = [&range.0, &range.1].map(|bound| bound.as_ref().map(Vec::as_slice));
        let over = recent.range(from, to, at);
        let held = self.tree.call("read", |tree| Ok(tree.range(range.clone())))?;
        let (held, over): (HeldRows<'_>, OverRows<'_>) = match backwards {
            false => (Box::new(held), Box::new(over)),
            true => (Box::new(held.rev()), Box::new(over.rev())),
        };
        // Advancing sled's iterator may panic on a corrupt page.
        guarded(self.tree.folder(), || self.merged(held.peekable(), over.peekable(), limit, backwards))
    }

    /// Merges sled's rows with the in-memory overlay's. For equal keys, the overlay wins.
    fn merged(
        &self,
        mut held: Peekable<HeldRows<'_>>,
        mut over: Peekable<OverRows<'_>>,
        limit: usize,
        backwards: bool,
    ) -> Result<Vec<Row>, StoreError> {
        let limit = limit.min(MAX_PAGE);
        let mut page = Vec::new();
        while page.len() < limit {
            let next = match (held.peek(), over.peek()) {
                (Some(Ok((held, _))), Some((over, _))) => {
                    let held: &[u8] = held;
                    let over: &[u8] = over;
                    if backwards { over.cmp(held) } else { held.cmp(over) }
                }
                (Some(_), _) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (None, None) => break,
            };
            if next == Ordering::Less {
                let Some(row) = held.next() else { break };
                let (key, row) = row.map_err(|error| translate(error, "read", self.tree.folder()))?;
                page.push((without_tree(&key), self.value_of(&key, &row)?));
                continue;
            }
            if next == Ordering::Equal {
                held.next();
            }
            let Some((key, value)) = over.next() else { break };
            page.extend(value.as_ref().map(|value| (without_tree(key), value.to_vec())));
        }
        Ok(page)
    }
}

type HeldRows<'a> = Box<dyn Iterator<Item = sled::Result<(IVec, IVec)>> + 'a>;
type OverRows<'a> = Box<dyn Iterator<Item = (&'a [u8], &'a Value)> + 'a>;

fn without_tree(key: &[u8]) -> Vec<u8> {
    key.get(1..).unwrap_or_default().to_vec()
}
