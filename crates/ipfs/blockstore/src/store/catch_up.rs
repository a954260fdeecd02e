//! Takes the records that the index does not know from the packs: a few after a crash, all of them if the index is new
//! (reference/embedded-node.md#rebuilding-the-index).
//!
//! Each pack is one commit, so a start that is interrupted goes on where it was.

use super::{
    BlockStore, Result, disk_marker, file_failed,
    ledger::{Source, Use},
    pack_file,
    pack_scan::{Record, Scan},
    rows::{self, HAS_ADOPTED, META, PINS_UNKNOWN, READ_DAMAGE, RECOUNT},
};
use super::{
    disk::{Disk, HOME, Io},
    disk_list::unless_hanging,
    rows::{Location, Pack},
    survey::Survey,
    unclaimed::possible_links,
};
use cluster_core::{
    garbage::BlockOrigin,
    ports::datastore::{Batch, Durability},
    rate_limit::OncePer,
};
use cluster_unixfs::links;
use std::{
    collections::HashSet,
    ops::Range,
    time::{Duration, Instant},
};
use std::{fs, io, sync::Arc};

const LOG_EVERY: Duration = Duration::from_secs(5);

/// So much of a pack is read in one operation of its disk.
const STEP_BYTES: u64 = 8 << 20;

impl BlockStore {
    /// Afterwards the disks take new blocks. Only `at_start` can the index lack pins: later ones have rows although their blocks were away.
    pub(super) fn catch_up(&self, surveys: Vec<Survey>, at_start: bool) -> Result<()> {
        let parts = || surveys.iter().flat_map(|survey| &survey.unknown);
        let count = parts().count();
        let bytes = parts().map(|(_, part)| part.end - part.start).sum::<u64>();
        if count > 0 {
            tracing::info!(target: "node", packs = count, bytes, "reading the packs that the index does not know to their end");
        }
        let mut done = 0;
        let mut blocks = 0;
        let mut logged = OncePer::after(LOG_EVERY, Instant::now());
        for survey in &surveys {
            let read = survey.unknown.iter().try_for_each(|(number, part)| {
                done += part.end - part.start;
                blocks += self.catch_up_with(survey, *number, part.clone(), at_start)?;
                if logged.due(Instant::now()).is_some() {
                    let percent = done * 100 / bytes.max(1);
                    tracing::info!(target: "node", percent, blocks, "building the index from the packs");
                }
                Ok(())
            });
            if unless_disk_fails(&survey.disk, read)?.is_some() {
                let mut packs = self.packs()?;
                packs.edit_totals(survey.id, |totals| {
                    (totals.version, totals.is_dirty) = (survey.version, !survey.short.is_empty())
                });
                packs.resume(survey.id);
                survey
                    .short
                    .iter()
                    .for_each(|(number, length)| self.on_short_pack(&mut packs, *number, *length));
                self.on_synced(survey);
            }
        }
        if count > 0 {
            // A later failed write cuts the packs back to what the index knows.
            self.commit(Batch::new(), Durability::Flushed)?;
            tracing::info!(target: "node", blocks, "built the index from the packs");
        }
        // A new index cannot tell what the missing disk has. That may be the root of a pin whose other blocks are here.
        let is_new = self.row(META, HAS_ADOPTED)?.is_none() && !self.disks.hides_packs();
        let lacks_disk = self.disks.is_incomplete() && (self.has_unknown_pins()? || is_new);
        if at_start && (lacks_disk || (is_new && self.has_foreign_disk())) {
            let mut batch = Batch::new();
            if lacks_disk {
                batch.put(META, READ_DAMAGE, []);
            }
            batch.put(META, PINS_UNKNOWN, []);
            self.commit(batch, Durability::Flushed)?;
        }
        Ok(())
    }

    /// Lets a disk take blocks and stamps.
    pub(super) fn on_synced(&self, survey: &Survey) {
        survey.disk.state.lock().is_synced = true;
        self.disks.shared.on_changed(survey.id);
    }

    /// An earlier start may have read packs, and ended before it compared them with its pinset. So did those of format 4 while
    /// they doubted the pinset. What it has read is garbage only where the present store can prove that.
    pub(super) fn doubt_earlier_rebuild(&self, surveys: &[Survey]) -> Result<()> {
        if !self.has_unknown_pins()? {
            return Ok(());
        }
        let is_proven =
            |id| surveys.iter().any(|survey| survey.id == id && survey.origin == BlockOrigin::Stored);
        self.doubt_garbage(|pack| !is_proven(pack.disk))
    }

    /// Returns whether a disk is refused for the marker of another peer. Beside a new index, that was probably this
    /// machine's earlier peer, whose pinset is yet to be restored.
    fn has_foreign_disk(&self) -> bool {
        let mut folders =
            self.disks.all.iter().filter(|disk| disk.id().is_none()).map(|disk| disk.config.folder.clone());
        folders.any(|folder| unless_hanging(move || disk_marker::read(&folder)).is_ok())
    }

    /// Returns the number of blocks that are new to the index.
    fn catch_up_with(
        &self,
        Survey { id, disk, origin, .. }: &Survey,
        mut number: u64,
        part: Range<u64>,
        at_start: bool,
    ) -> Result<usize> {
        let (records, (length, is_damaged)) = scan(disk, number, part, *origin)
            .map_err(|error| file_failed(&pack_file::path(&disk.packs, number), &error))?;
        let mut packs = self.packs()?;
        // Another disk has a pack of this number, as when a backup was restored beside it.
        if packs.get(number)?.is_some_and(|pack| pack.disk != *id) {
            let old = std::mem::replace(&mut number, packs.new_number());
            packs.change_folder(*id, move |folder| {
                fs::rename(pack_file::path(folder, old), pack_file::path(folder, number))
                    .and_then(|()| fs::File::open(folder)?.sync_all())
            })?;
        }
        let known = packs.get(number)?.unwrap_or(Pack { disk: *id, ..Pack::default() });
        packs.set(number, Some(known))?;
        let mut batch = Batch::new();
        let mut new = HashSet::new();
        let stamp = self.due.stamp();
        for (key, record, source) in &records {
            if new.contains(key) {
                continue;
            }
            if let Some(other) = super::indexed_location(&*self.index, key)? {
                if self.read_record(key, other)?.is_some() {
                    continue;
                }
                packs.remove(key, other, &mut batch)?;
                batch.put(META, RECOUNT, []);
            }
            new.insert(key);
            packs.enter(
                key,
                Location { pack: number, ..*record },
                (Use::Unpinned(stamp), *source),
                &mut batch,
            )?;
        }
        let whole = packs.get(number)?.map(|pack| Pack { bytes: length, ..pack });
        packs.set(number, whole)?;
        // What a crash leaves after the end that the index knows was never part of a pin.
        if is_damaged && self.row(META, HAS_ADOPTED)?.is_none() {
            batch.put(META, READ_DAMAGE, []);
        }
        // Any pin may want these blocks, also those that were here as garbage already.
        if !records.is_empty() {
            batch.delete(META, rows::COMPARED);
        }
        if at_start && !new.is_empty() {
            batch.put(META, PINS_UNKNOWN, []);
        }
        packs.commit(batch, Durability::Lazy).map(|()| new.len())
    }
}

/// A failure takes the disk out of service and is no error, unless that disk has the index.
pub(super) fn unless_disk_fails<T>(disk: &Disk, result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if disk.id() != Some(HOME) => {
            disk.id().inspect(|_| disk.fail(&error));
            Ok(None)
        }
        result => result.map(Some),
    }
}

type Records = Vec<(Vec<u8>, Location, Source)>;

/// Returns the intact records in a part of a pack, and the result of [`Scan::finish`].
fn scan(
    disk: &Arc<Disk>,
    pack: u64,
    part: Range<u64>,
    origin: BlockOrigin,
) -> io::Result<(Records, (u64, bool))> {
    let scan = disk.run(Io::Lookup, move |disk| Scan::open(&pack_file::path(&disk.packs, pack), part))?;
    let mut state = (scan, Vec::new());
    let mut is_done = false;
    while !is_done {
        (state, is_done) = disk.run(Io::Read(pack), move |_| {
            let (mut scan, mut records) = state;
            let mut bytes = 0;
            while bytes < STEP_BYTES
                && let Some(Record { offset, key, block }) = scan.next_record()?
            {
                let length = block.len() as u64;
                let is_leaf = links::is_dag_pb_leaf(block);
                bytes += pack_file::record_length(key, length);
                let source = match origin {
                    BlockOrigin::Stored => Source::Stored,
                    BlockOrigin::Found => {
                        Source::Found { may_link: !is_leaf && !possible_links(block).is_empty() }
                    }
                };
                records.push((key.to_vec(), Location { pack, ordinal: 0, offset, length, is_leaf }, source));
            }
            Ok(((scan, records), bytes < STEP_BYTES))
        })?;
    }
    let (scan, records) = state;
    Ok((records, disk.run(Io::Write, |_| scan.finish())?))
}
