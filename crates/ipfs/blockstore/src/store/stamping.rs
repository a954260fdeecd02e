//! Stamps the disks with the revision of the peer's store, and judges their stamps when they come into service (ADR 0039).
//!
//! A missing or old stamp costs no content: blocks that the index does not know then count as found.

use super::{
    BlockStore, Cancel, Result,
    disk::{Disk, HOME, Io},
    failed, file_failed, meta_number,
    rows::{self, FOREIGN, HAS_ADOPTED, LAST_STAMP, META, VERSION},
    stamp_file::{self, Stamp},
    survey::{Survey, look_up},
};
use cluster_core::{
    garbage::{
        BlockOrigin,
        store_runs::{self, Revision, StoreRuns},
    },
    pinset::RowWriter,
    ports::{
        Datastore,
        datastore::{Batch, Durability},
    },
};
use parking_lot::Mutex;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::SeqCst},
};

/// What the node knows of the store.
pub(super) struct Stamping {
    /// The ID of this run.
    run: u64,
    runs: Mutex<StoreRuns>,
    /// Not 0 while the node may have content that the store does not know: unclaimed blocks, or pins of an earlier store. Each
    /// find draws a new random ID. Only an index with the ID of a stamp can tell that content from the rest.
    foreign: AtomicU64,
    /// Held while stamps are written.
    writing: Mutex<()>,
}

impl Stamping {
    pub(super) fn open(index: &dyn Datastore, runs: StoreRuns) -> Result<Self> {
        Ok(Self {
            run: cluster_runtime::random(),
            runs: runs.into(),
            foreign: meta_number(index, FOREIGN)?.unwrap_or(0).into(),
            writing: Mutex::default(),
        })
    }
}

/// Returns the key and the value of the row which says that the disk `id` was stamped at `revision`.
fn last_stamp_row(id: u64, revision: Revision) -> (Vec<u8>, Vec<u8>) {
    let key = [LAST_STAMP, id.to_be_bytes().as_slice()].concat();
    (key, RowWriter::new(VERSION).int(revision.run).int(revision.changes).finish())
}

impl BlockStore {
    /// Returns the origin of those blocks on `disk` that the index does not know. Its packs have `bytes`, and go up to `last_pack`.
    pub(super) fn origin_on(&self, disk: &Arc<Disk>, bytes: u64, last_pack: u64) -> Result<BlockOrigin> {
        let Some(stamp) = look_up(disk, |folder| Ok(Stamp::read(folder)))? else {
            return Ok(BlockOrigin::Found);
        };
        let is_store_current = self.stamping.runs.lock().covers(stamp.revision);
        let is_foreign_known = [0, self.stamping.foreign.load(SeqCst)].contains(&stamp.foreign);
        let is_proven = is_store_current && is_foreign_known && stamp.fits(bytes, last_pack);
        Ok(if is_proven { BlockOrigin::Stored } else { BlockOrigin::Found })
    }

    /// Takes note of disks that come into service. Call this before they may be stamped.
    pub(super) fn note_origins(&self, surveys: &[Survey]) {
        if surveys.iter().any(|survey| survey.origin == BlockOrigin::Found && survey.bytes > 0) {
            self.on_foreign_content();
        }
    }

    /// The formats before 5 had no stamps, but their index has the ID of its store. If that is the present one, what a crash has
    /// left on the node's own disks is garbage, as it was then. Call this after [`Self::note_origins`]: the ID says nothing of pins
    /// from an earlier store.
    pub(super) fn prove_by_old_index(&self, surveys: &mut [Survey]) -> Result<()> {
        let Some(store_id) = self.config.store_id else { return Ok(()) };
        if self.row(META, HAS_ADOPTED)?.is_none_or(|row| row != rows::number_row(store_id.into())) {
            return Ok(());
        }
        for survey in surveys {
            let is_own_disk = survey.id == HOME || self.disks.totals_of(survey.id).packs > 0;
            if is_own_disk {
                survey.origin = BlockOrigin::Stored;
            }
        }
        Ok(())
    }

    /// If both the index and the store have missed a stamp of a disk, as after a rollback of the system disk, the garbage of the
    /// index may have been pinned again meanwhile. Call this before the disks may be stamped.
    pub(super) fn doubt_older_index(&self, surveys: &[Survey]) -> Result<()> {
        let mut missed = Vec::new();
        for survey in surveys {
            let Ok(Some(stamp)) = look_up(&survey.disk, |folder| Ok(Stamp::read(folder))) else { continue };
            let (key, row) = last_stamp_row(survey.id, stamp.revision);
            let is_index_behind = self.row(META, &key)?.is_some_and(|last| last != row);
            if is_index_behind && !self.stamping.runs.lock().covers(stamp.revision) {
                missed.push((survey.id, stamp.revision));
            }
        }
        if missed.is_empty() {
            return Ok(());
        }
        // The blocks of the latest unpins still count as pinned. A block that cannot be read must not prevent the start.
        _ = self.subtract_unpins(&Cancel::default());
        self.doubt_garbage(|_| true)?;
        // Or else the next start would take back what `ipfs trust-pinset` discards.
        missed.into_iter().try_for_each(|(id, revision)| self.note_stamp(id, revision))
    }

    fn note_stamp(&self, id: u64, revision: Revision) -> Result<()> {
        let (key, row) = last_stamp_row(id, revision);
        let mut batch = Batch::new();
        batch.put(META, key, row);
        self.commit(batch, Durability::Lazy)
    }

    pub(super) fn has_foreign_content(&self) -> bool {
        self.stamping.foreign.load(SeqCst) != 0
    }

    pub(super) fn on_foreign_content(&self) {
        self.set_foreign(cluster_runtime::random().max(1));
    }

    pub(super) fn on_all_content_known(&self) {
        self.set_foreign(0);
    }

    fn set_foreign(&self, id: u64) {
        self.stamping.foreign.store(id, SeqCst);
        self.disks.in_service().for_each(|(disk, _)| self.disks.shared.on_changed(disk));
    }

    /// Counts a change in `store`, and stamps the disks that have changed since the last call.
    pub(crate) fn stamp_disks(&self, store: &dyn Datastore) -> Result<()> {
        let _writing = self.stamping.writing.lock();
        let changed = std::mem::take(&mut *self.disks.shared.unstamped.lock());
        if changed.is_empty() {
            return Ok(());
        }
        let try_again = |id: &u64| self.disks.shared.on_changed(*id);
        let stamp = self.advance(store).inspect_err(|_| changed.iter().for_each(try_again))?;
        for id in &changed {
            // One that returns is stamped then.
            let Some(disk) = self.disks.with_id(*id) else { continue };
            if let Err(error) = self.write_stamp(*id, disk, stamp) {
                tracing::debug!(target: "node", %error, "cannot stamp a disk; trying again with its next change");
            }
        }
        Ok(())
    }

    /// Records in the stamps that no pack will change any more. Does nothing unless this run has stamped.
    pub(super) fn close_stamps(&self) {
        let _writing = self.stamping.writing.lock();
        let latest = self.stamping.runs.lock().latest();
        let Some(revision) = latest.filter(|revision| revision.run == self.stamping.run) else { return };
        let Ok(stamp) = self.stamp_at(revision) else { return };
        for (id, disk) in self.disks.in_service() {
            let final_bytes = Some(self.disks.totals_of(id).bytes);
            _ = self.write_stamp(id, disk, Stamp { final_bytes, ..stamp });
        }
    }

    fn advance(&self, store: &dyn Datastore) -> Result<Stamp> {
        let runs = store_runs::advance(store, self.stamping.run).map_err(failed)?;
        let revision = runs.latest().unwrap_or(Revision { run: self.stamping.run, changes: 0 });
        *self.stamping.runs.lock() = runs;
        self.stamp_at(revision)
    }

    /// Makes sure that the index is not behind the stamp that it returns.
    fn stamp_at(&self, revision: Revision) -> Result<Stamp> {
        let foreign = self.stamping.foreign.load(SeqCst);
        if meta_number(&*self.index, FOREIGN)?.unwrap_or(0) != foreign {
            let mut batch = Batch::new();
            batch.put(META, FOREIGN, rows::number_row(foreign));
            self.commit(batch, Durability::Flushed)?;
        }
        let next_pack = self.packs.lock().next_number();
        Ok(Stamp { revision, foreign, next_pack, final_bytes: None })
    }

    fn write_stamp(&self, id: u64, disk: &Arc<Disk>, stamp: Stamp) -> Result<()> {
        // A disk that is just being attached must keep its stamp until that is judged.
        let is_ready = {
            let state = disk.state.lock();
            state.is_synced && state.write_error.is_none()
        };
        if !is_ready {
            return Ok(());
        }
        if look_up(disk, |folder| Ok(folder.join(stamp_file::NAME).exists()))? {
            let written = disk.run(Io::Write, move |disk| stamp.write(&disk.packs));
            written.map_err(|error| file_failed(&disk.packs, &error))?;
        } else {
            self.packs()?.change_folder(id, move |folder| {
                stamp.write(folder)?;
                cluster_runtime::sync_parent(&folder.join(stamp_file::NAME))
            })?;
        }
        self.note_stamp(id, stamp.revision)
    }
}
