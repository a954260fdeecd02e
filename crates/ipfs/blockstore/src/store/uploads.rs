//! Protects the blocks of an upload from collections, also across restarts, until a pin holds them or they are released.

use super::{
    BlockStore, Result, all_rows,
    forecast::Forecast,
    ledger::Use,
    marks::Marks,
    packs::Packs,
    pages,
    rows::{self, UPLOADED, UPLOADS, UPLOADS_BY_ROOT, VERSION},
};
use cluster_core::{
    UnixMillis,
    pinset::RowWriter,
    ports::{
        Datastore,
        datastore::{Batch, Cursor, Durability},
        ipfs_connector::IpfsError,
        kept_blocks::KeptStream,
    },
};
use cluster_unixfs::{LongCid, cid_format};
use parking_lot::Mutex;
use std::{
    collections::{BTreeSet, HashMap, HashSet},
    ops::Bound::{Included, Unbounded},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// Rows of [`UPLOADED`] are long, so only a few are read at a time.
const PAGE: usize = 16;

/// The stamp of what an aborted upload leaves.
pub(super) const ABORTED: u64 = 1;

/// Most uploads are released by their pin within this time.
const PIN_FOLLOWS: Duration = Duration::from_secs(5);

/// Knows which uploads [`BlockStore::visit_new_uploads`] has yet to visit.
#[derive(Default)]
pub(super) struct UploadCursor {
    next_number: u64,
    pending: BTreeSet<u64>,
}

/// Numbers the uploads, and knows which are running.
pub(super) struct Uploads {
    next_number: AtomicU64,
    running: Arc<Mutex<HashSet<u64>>>,
    /// The uploads that have failed or were cancelled, and are not released yet.
    aborted: Arc<Mutex<Vec<u64>>>,
}

/// A running upload. It counts as aborted if it is dropped before its end is stored.
pub(crate) struct Upload {
    number: u64,
    pub(super) batches: AtomicU64,
    /// The disk that gets its blocks while it has room, so that a failed disk breaks few pins.
    pub(super) disk: Mutex<Option<u64>>,
    /// The outages of disks before its first batch.
    pub(super) outages: AtomicU64,
    is_complete: AtomicBool,
    pub(super) forecast: Mutex<Forecast>,
    running: Arc<Mutex<HashSet<u64>>>,
    aborted: Arc<Mutex<Vec<u64>>>,
}

impl Uploads {
    /// The uploads that a crash has interrupted count as aborted.
    pub(super) fn open(index: &dyn Datastore) -> Result<Self> {
        let mut last = 0;
        let mut aborted = Vec::new();
        for (key, row) in all_rows(index, Cursor::all(UPLOADS))? {
            last = rows::number_in(&key)?;
            let root = rows::decode(&row, |row| row.int().and_then(|_| row.bytes()))?;
            if root.is_empty() {
                aborted.push(last);
            }
        }
        Ok(Self {
            next_number: AtomicU64::new(last + 1),
            running: Arc::default(),
            aborted: Arc::new(aborted.into()),
        })
    }
}

impl Upload {
    pub(crate) fn expect(&self, total: u64) {
        self.forecast.lock().total = Some(total);
    }

    pub(crate) fn forecast(&self) -> Forecast {
        *self.forecast.lock()
    }

    /// Adds the rows that protect the blocks with `keys`.
    pub(super) fn add_rows<'a>(&self, keys: impl Iterator<Item = &'a [u8]>, batch: &mut Batch) {
        self.add_own_row(&[], batch);
        let key = [self.number, self.batches.fetch_add(1, Relaxed)].map(u64::to_be_bytes).concat();
        batch.put(UPLOADED, key, keys.fold(RowWriter::new(VERSION), RowWriter::bytes).finish());
    }

    /// Commits `batch` with the ends of uploads. A pin of its last root releases an upload, if it holds all its blocks.
    pub(super) fn commit_ends(ends: &[(&Self, &LongCid)], packs: &mut Packs, mut batch: Batch) -> Result<()> {
        ends.iter().for_each(|(upload, root)| upload.add_end(&rows::key_of(root), &mut batch));
        // On a full disk, even an empty commit could fail.
        if !batch.is_empty() {
            packs.commit(batch, if ends.is_empty() { Durability::Lazy } else { Durability::Flushed })?;
        }
        ends.iter().for_each(|(upload, _)| upload.is_complete.store(true, Relaxed));
        Ok(())
    }

    fn add_end(&self, root: &[u8], batch: &mut Batch) {
        self.add_own_row(root, batch);
        batch.put(UPLOADS_BY_ROOT, root_key(root, self.number), []);
    }

    fn add_own_row(&self, root: &[u8], batch: &mut Batch) {
        batch.put(
            UPLOADS,
            self.number.to_be_bytes(),
            RowWriter::new(VERSION).int(cluster_runtime::now().0).bytes(root).finish(),
        );
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if !*self.is_complete.get_mut() && *self.batches.get_mut() > 0 {
            self.aborted.lock().push(self.number);
        }
        self.running.lock().remove(&self.number);
    }
}

impl BlockStore {
    pub(crate) fn begin_upload(&self) -> Upload {
        let mut running = self.uploads.running.lock();
        let number = self.uploads.next_number.fetch_add(1, Relaxed);
        running.insert(number);
        drop(running);
        let running = self.uploads.running.clone();
        let aborted = self.uploads.aborted.clone();
        let (batches, is_complete, forecast) = Default::default();
        Upload {
            disk: Mutex::default(),
            outages: 0.into(),
            number,
            batches,
            is_complete,
            forecast,
            running,
            aborted,
        }
    }

    /// Adds an ended upload of one block to `batch`.
    pub(super) fn add_upload_of(&self, key: &[u8], batch: &mut Batch) {
        let upload = self.begin_upload();
        upload.is_complete.store(true, Relaxed);
        upload.add_rows([key].into_iter(), batch);
        upload.add_end(key, batch);
    }

    /// Makes an upload durable whose batches are all stored.
    pub(crate) fn end_upload(&self, upload: &Upload, last_root: &LongCid) -> Result<()> {
        let mut packs = self.packs()?;
        self.check_batches(upload)?;
        Upload::commit_ends(&[(upload, last_root)], &mut packs, Batch::new())
    }

    /// Commits `batch`, which protects what is needed of `upload`, and releases that.
    pub(super) fn hand_over(&self, upload: &Upload, batch: Batch, durability: Durability) -> Result<()> {
        let mut packs = self.packs()?;
        self.check_batches(upload)?;
        packs.commit(batch, durability)?;
        drop(packs);
        // If the release fails, it is repeated as for an aborted upload.
        upload.is_complete.store(self.release(upload.number).is_ok(), Relaxed);
        Ok(())
    }

    /// If another write has failed meanwhile, the index was reopened, and may have lost batches that were not synced.
    /// So may a disk that has failed.
    pub(super) fn check_batches(&self, upload: &Upload) -> Result<()> {
        if upload.batches.load(Relaxed) == 0 {
            return Ok(());
        }
        if upload.outages.load(Relaxed) != self.disks.outages() {
            self.visit_uploaded(batches_of(upload.number), |key| {
                self.locate(key)?.map(drop).ok_or_else(super::disk_failed)
            })?;
        }
        let mut batches = 0;
        for page in pages(&*self.index, batches_of(upload.number), PAGE) {
            batches += page?.len() as u64;
        }
        if batches != upload.batches.load(Relaxed) {
            let cause = "a failed write to its index lost part of the upload".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        Ok(())
    }

    /// Lists the ended uploads that no pin holds. Their roots are left out: an upload may have several, and the caller
    /// would release it once the last is pinned. The pieces of a [series](is_series) all end with its latest.
    pub(crate) fn ended_uploads(&self) -> Result<Vec<KeptStream>> {
        let mut uploads = Vec::new();
        let mut last_pieces = HashMap::<Vec<u8>, u64>::new();
        for (key, row) in all_rows(&*self.index, Cursor::all(UPLOADS))? {
            let number = rows::number_in(&key)?;
            let (time, root) = rows::decode(&row, |row| row.int().zip(row.bytes()))?;
            if is_series(root) {
                let last = last_pieces.entry(root.to_vec()).or_default();
                *last = time.max(*last);
            }
            if !self.uploads.running.lock().contains(&number) {
                uploads.push((number, time, root.to_vec()));
            }
        }
        let as_stream = |(number, time, root): (u64, u64, Vec<u8>)| KeptStream {
            id: number.to_string(),
            ended: UnixMillis(last_pieces.get(&root).copied().unwrap_or(time)),
            roots: Vec::new(),
        };
        Ok(uploads.into_iter().map(as_stream).collect())
    }

    /// Lists the last root of each complete upload that no pin holds, as a raw CID, with the upload's end.
    pub(crate) fn ended_roots(&self) -> Result<Vec<(LongCid, UnixMillis)>> {
        // The log has no times. If it cannot be emptied, as on a full disk, the drain that asks must still get an answer.
        _ = self.empty_log();
        let mut roots = Vec::new();
        for (_, row) in all_rows(&*self.index, Cursor::all(UPLOADS))? {
            let (time, root) = rows::decode(&row, |row| row.int().zip(row.bytes()))?;
            if !root.is_empty() {
                roots.push((rows::cid_of(root)?, UnixMillis(time)));
            }
        }
        Ok(roots)
    }

    /// Calls `visit` once for each complete upload that no pin has released soon after its end.
    pub(super) fn visit_new_uploads(
        &self,
        cursor: &mut UploadCursor,
        mut visit: impl FnMut(u64) -> Result<()>,
    ) -> Result<()> {
        let (running, next_number) = {
            // Under these locks, each upload with a lower number runs or has its row.
            let _packs = self.packs.lock();
            let running = self.uploads.running.lock();
            (running.clone(), self.uploads.next_number.load(Relaxed))
        };
        let from = Included(cursor.next_number.to_be_bytes().to_vec());
        for (key, _) in all_rows(&*self.index, Cursor::range(UPLOADS, from, Unbounded))? {
            cursor.pending.extend(Some(rows::number_in(&key)?).filter(|number| *number < next_number));
        }
        cursor.pending.extend(&running);
        cursor.next_number = next_number;
        for upload in cursor.pending.clone().into_iter().filter(|upload| !running.contains(upload)) {
            if let Some(row) = self.row(UPLOADS, &upload.to_be_bytes())? {
                let (ended, root) = rows::decode(&row, |row| row.int().zip(row.bytes()))?;
                if cluster_runtime::now().since(UnixMillis(ended)) < PIN_FOLLOWS {
                    continue;
                }
                if !root.is_empty() {
                    visit(upload)?;
                    // It may have completed a copy whose root came earlier.
                    self.due.on_uncounted();
                }
            }
            cursor.pending.remove(&upload);
        }
        Ok(())
    }

    pub(crate) fn uploaded_blocks(&self) -> Result<Vec<LongCid>> {
        let mut cids = self.log.keys().iter().map(|key| rows::cid_of(key)).collect::<Result<Vec<_>>>()?;
        self.visit_uploaded(Cursor::all(UPLOADED), |key| rows::cid_of(key).map(|cid| cids.push(cid)))?;
        Ok(cids)
    }

    /// Releases the aborted uploads. No pin will come for them, and they may have taken all space. What was fetched for a
    /// pin stays, because that pin reaches it. The rest counts as the oldest garbage: nobody will want it back.
    pub(super) fn release_aborted(&self) {
        let aborted = std::mem::take(&mut *self.uploads.aborted.lock());
        for upload in aborted {
            if let Err(error) = self.release_as_of(upload, ABORTED) {
                tracing::warn!(target: "node", %error, "cannot free the blocks of an aborted upload now; trying again in an hour");
            }
            // A new stamp makes the search for old garbage due.
            self.due.stamp();
        }
    }

    pub(crate) fn release_newest(&self, root: &LongCid) -> Result<()> {
        self.uploads_of(root)?.into_iter().max().map_or(Ok(()), |upload| self.release(upload))
    }

    pub(crate) fn release(&self, upload: u64) -> Result<()> {
        self.release_as_of(upload, self.due.stamp())
    }

    fn release_as_of(&self, upload: u64, stamp: u64) -> Result<()> {
        let mut batch = Batch::new();
        self.add_release(upload, &mut batch)?;
        let mut blocks = Marks::default();
        self.visit_uploaded(batches_of(upload), |key| {
            self.locate(key).map(|location| location.into_iter().for_each(|at| _ = blocks.insert(at.place())))
        })?;
        let mut packs = self.packs()?;
        packs.change(blocks.iter(), |used| match used {
            Use::Held => Use::Unpinned(stamp),
            // It may have become part of an MFS, and must not pass for old garbage.
            Use::Unpinned(old) => Use::Unpinned(old.max(stamp)),
            Use::Pins(_) => used,
        })?;
        packs.commit(batch, Durability::Lazy)?;
        // An unfinished pin may need some of them.
        self.due.on_uncounted();
        Ok(())
    }

    /// Returns the ended uploads whose last root is `root`.
    pub(super) fn uploads_of(&self, root: &LongCid) -> Result<Vec<u64>> {
        let root = rows::key_of(root);
        self.index_if_logged(&root)?;
        let found = all_rows(&*self.index, Cursor::prefix(UPLOADS_BY_ROOT, &root))?;
        found.iter().map(|(key, _)| rows::number_in(&key[root.len()..])).collect()
    }

    /// Adds the release of `upload` to `batch`, if all its blocks are among `pinned`.
    pub(super) fn add_release_if_pinned(&self, upload: u64, pinned: &Marks, batch: &mut Batch) -> Result<()> {
        let mut is_pinned = true;
        self.visit_uploaded(batches_of(upload), |key| {
            is_pinned = is_pinned && self.locate(key)?.is_none_or(|location| pinned.has(location.place()));
            Ok(())
        })?;
        if is_pinned { self.add_release(upload, batch) } else { Ok(()) }
    }

    fn add_release(&self, upload: u64, batch: &mut Batch) -> Result<()> {
        let Some(row) = self.row(UPLOADS, &upload.to_be_bytes())? else { return Ok(()) };
        let root = rows::decode(&row, |row| row.int().and_then(|_| row.bytes()))?;
        batch.delete(UPLOADS, upload.to_be_bytes());
        batch.delete(UPLOADS_BY_ROOT, root_key(root, upload));
        for page in pages(&*self.index, batches_of(upload), PAGE) {
            page?.into_iter().for_each(|(key, _)| batch.delete(UPLOADED, key));
        }
        Ok(())
    }

    /// Calls `visit` with the key of each block in the rows of [`UPLOADED`] that `batches` covers.
    pub(super) fn visit_uploaded(
        &self,
        batches: Cursor,
        mut visit: impl FnMut(&[u8]) -> Result<()>,
    ) -> Result<()> {
        for page in pages(&*self.index, batches, PAGE) {
            for (_, row) in page? {
                let keys = rows::decode(&row, |row| {
                    std::iter::from_fn(|| (!row.is_empty()).then(|| row.bytes())).collect::<Option<Vec<_>>>()
                })?;
                keys.into_iter().try_for_each(&mut visit)?;
            }
        }
        Ok(())
    }
}

pub(super) fn batches_of(upload: u64) -> Cursor {
    Cursor::prefix(UPLOADED, &upload.to_be_bytes())
}

/// Returns whether uploads with this root are pieces of one transfer. An inlined root names no stored block, so it can only be a
/// label. `ipfs adopt` sends its batches so, and may copy one pin for days before it makes it.
fn is_series(root: &[u8]) -> bool {
    rows::cid_of(root).is_ok_and(|root| cid_format::inlined(&root).is_some())
}

fn root_key(root: &[u8], upload: u64) -> Vec<u8> {
    [root, &upload.to_be_bytes()].concat()
}
