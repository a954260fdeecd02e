//! The keys that are announced, on disk, in the order of their places in the DHT.

use crate::{Holdings, dht::Key};
use cid::{Cid, multihash::Multihash};
use cluster_core::{
    ErrorChain, UnixMillis,
    ports::{
        Datastore,
        datastore::{Batch, Cursor, Durability, Snapshot, StoreError, Tree},
    },
};
use cluster_unixfs::cid_format::{self, RAW};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    ops::{Bound, RangeInclusive},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::sync::Notify;

type Result<T> = std::result::Result<T, StoreError>;

/// The row of [`Tree::Meta`] that says how far the sweep has got.
const SWEPT: &[u8] = b"swept";

/// A list of keys: place → multihash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum List {
    All,
    /// Roots of pins that wait for their first announcement.
    Roots,
    /// Other blocks that do.
    Blocks,
}

impl List {
    fn tree(self) -> Tree {
        [Tree::Elements, Tree::Pins, Tree::Tracker][self as usize]
    }

    /// Returns the row of [`Tree::Meta`] with the length of the list.
    fn length_row(self) -> [u8; 2] {
        [b'n', self as u8]
    }
}

/// One key of a list.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) key: Key,
    pub(super) multihash: Vec<u8>,
}

impl Entry {
    pub(super) fn cid(&self) -> Option<Cid> {
        Some(Cid::new_v1(RAW, Multihash::from_bytes(&self.multihash).ok()?))
    }
}

/// How much waits to be announced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backlog {
    /// All keys, whether they wait or not.
    pub keys: u64,
    /// Roots of new pins that were not announced yet.
    pub new_roots: u64,
    /// Other new blocks that were not.
    pub new_blocks: u64,
    /// For how long the next key to be renewed has been due.
    pub renewal_delay: Duration,
}

/// The keys that this peer announces. Nothing is lost with this store: it is filled again from the node.
pub struct AnnouncedKeys {
    store: Arc<dyn Datastore>,
    writing: Mutex<()>,
    lengths: [AtomicU64; 3],
    added: [Notify; 3],
    /// When the next key to be renewed became due, in Unix milliseconds; 0 if none is.
    pub(super) due_since: AtomicU64,
}

/// A batch, and by how much it changes the length of each list.
struct Change<'a> {
    view: &'a dyn Snapshot,
    batch: Batch,
    growth: [i64; 3],
}

impl Change<'_> {
    /// Makes a list have a key or, without `multihash`, lack it. Returns whether that changes the list.
    fn set(&mut self, list: List, key: Key, multihash: Option<&[u8]>) -> Result<bool> {
        let key = key.0.to_be_bytes();
        if self.view.get(list.tree(), &key)?.is_some() == multihash.is_some() {
            return Ok(false);
        }
        match multihash {
            Some(multihash) => self.batch.put(list.tree(), key, multihash),
            None => self.batch.delete(list.tree(), key),
        }
        self.growth[list as usize] += if multihash.is_some() { 1 } else { -1 };
        Ok(true)
    }
}

impl AnnouncedKeys {
    /// Keeps the keys in `store`. Blocks.
    ///
    /// # Errors
    /// When the store fails.
    pub fn open(store: Arc<dyn Datastore>) -> Result<Self> {
        let (writing, lengths, added, due_since) = Default::default();
        let keys = Self { store, writing, lengths, added, due_since };
        keys.change(|_| Ok(()))?;
        Ok(keys)
    }

    /// Notes that the node has stored these blocks. Blocks.
    pub fn on_stored(&self, cids: &[Cid]) {
        log_failure(self.add_unknown(List::Blocks, cids));
    }

    /// Notes that the node has pinned `root`, which is announced before all else. Blocks.
    pub fn on_pinned(&self, root: &Cid) {
        log_failure(self.change(|change| {
            for (key, multihash) in keyed(&[*root]) {
                change.set(List::All, key, Some(&multihash))?;
                change.set(List::Roots, key, Some(&multihash))?;
                change.set(List::Blocks, key, None)?;
            }
            Ok(())
        }));
    }

    /// Returns how much waits at the time `now`. Does not block.
    pub fn backlog(&self, now: UnixMillis) -> Backlog {
        let [keys, new_roots, new_blocks] =
            [List::All, List::Roots, List::Blocks].map(|list| self.waiting(list));
        let due_since = Some(self.due_since.load(Relaxed)).filter(|since| *since > 0);
        Backlog { keys, new_roots, new_blocks, renewal_delay: now.since(due_since.map_or(now, UnixMillis)) }
    }

    /// Closes the store. Blocks.
    ///
    /// # Errors
    /// When it fails.
    pub fn close(&self) -> Result<()> {
        let _writing = self.writing.lock();
        self.store.close()
    }

    pub(super) fn waiting(&self, list: List) -> u64 {
        self.lengths[list as usize].load(Relaxed)
    }

    /// Waits until a list may have grown.
    pub(super) async fn added(&self, list: List) {
        self.added[list as usize].notified().await;
    }

    /// Adds the keys that are new, also to `list`.
    pub(super) fn add_unknown(&self, list: List, cids: &[Cid]) -> Result<()> {
        let keyed = keyed(cids);
        self.change(|change| {
            for (key, multihash) in keyed {
                if change.set(List::All, key, Some(&multihash))? {
                    change.set(list, key, Some(&multihash))?;
                }
            }
            Ok(())
        })
    }

    pub(super) fn remove(&self, list: List, keys: &[Key]) -> Result<()> {
        self.change(|change| keys.iter().try_for_each(|key| change.set(list, *key, None).map(drop)))
    }

    /// Forgets blocks that were gone. One that has come back meanwhile stays, because its arrival has added nothing.
    pub(super) fn forget(&self, gone: Vec<Entry>, holdings: &dyn Holdings) -> Result<()> {
        let is_gone = |entry: &&Entry| entry.cid().is_none_or(|cid| matches!(holdings.has(&cid), Ok(false)));
        self.change(|change| {
            gone.iter().filter(is_gone).try_for_each(|entry| change.set(List::All, entry.key, None).map(drop))
        })
    }

    pub(super) fn page(&self, list: List, places: RangeInclusive<u128>, limit: usize) -> Result<Vec<Entry>> {
        let [from, to] =
            [places.start(), places.end()].map(|end| Bound::Included(end.to_be_bytes().to_vec()));
        let mut cursor = Cursor::range(list.tree(), from, to);
        let mut page = Vec::new();
        while !cursor.is_done() && page.len() < limit {
            let rows = cursor.next_page(&*self.store, limit - page.len())?;
            page.extend(rows.into_iter().map(|(key, multihash)| Entry { key: Key(number(&key)), multihash }));
        }
        Ok(page)
    }

    pub(super) fn swept(&self) -> Result<Option<u128>> {
        Ok(self.store.snapshot()?.get(Tree::Meta, SWEPT)?.map(|row| number(&row)))
    }

    pub(super) fn set_swept(&self, place: u128) -> Result<()> {
        // The lists of new keys leave many deleted rows. `tidy` acts only if nothing was written since its last call.
        self.store.tidy()?;
        self.change(|change| {
            change.batch.put(Tree::Meta, SWEPT, place.to_be_bytes());
            Ok(())
        })?;
        self.store.tidy()
    }

    fn change(&self, make: impl FnOnce(&mut Change<'_>) -> Result<()>) -> Result<()> {
        let _writing = self.writing.lock();
        self.store.recover()?;
        let view = self.store.snapshot()?;
        let mut change = Change { view: &*view, batch: Batch::new(), growth: [0; 3] };
        make(&mut change)?;
        let Change { mut batch, growth, .. } = change;
        let mut lengths = [0; 3];
        for list in [List::All, List::Roots, List::Blocks] {
            let at = list as usize;
            let row = list.length_row();
            let before = view.get(Tree::Meta, &row)?.map_or(0, |row| number(&row) as u64);
            lengths[at] = before.saturating_add_signed(growth[at]);
            if growth[at] != 0 {
                batch.put(Tree::Meta, row, lengths[at].to_be_bytes());
            }
        }
        drop(view);
        if !batch.is_empty() {
            self.store.commit(batch, Durability::Lazy)?;
        }
        for (at, length) in lengths.into_iter().enumerate() {
            if self.lengths[at].swap(length, Relaxed) < length {
                self.added[at].notify_one();
            }
        }
        Ok(())
    }
}

/// Returns the places and multihashes of blocks, each once. Nobody searches for a block that is inside its CID.
fn keyed(cids: &[Cid]) -> BTreeMap<Key, Vec<u8>> {
    let multihashes =
        cids.iter().filter(|cid| cid_format::inlined(cid).is_none()).map(|cid| cid.hash().to_bytes());
    multihashes.map(|multihash| (Key::of(&multihash), multihash)).collect()
}

fn number(big_endian: &[u8]) -> u128 {
    big_endian.iter().fold(0, |number, byte| number << 8 | u128::from(*byte))
}

fn log_failure(result: Result<()>) {
    if let Err(error) = result {
        let error = ErrorChain(&error);
        tracing::warn!(target: "public", %error, "cannot note new content; it will be announced within a day");
    }
}
