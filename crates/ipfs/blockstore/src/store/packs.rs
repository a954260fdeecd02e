//! The one writer of the packs, and of the rows that describe them.

use super::{
    Result, file_failed, index_failed,
    ledger::{Entry, Ledger, Source, Use},
    marks::Marks,
    meta_number, pack_file,
    rows::{self, LOCATIONS, Location, META, NEXT_PACK, PACKS, Pack, Place},
    space::Space,
};
use super::{
    disk::Io,
    disk_failed,
    disks::Disks,
    pages,
    rows::{DISKS, DiskTotals},
};
use bytes::Bytes;
use cluster_core::garbage::BlockKind;
use cluster_core::ports::datastore::MAX_PAGE;
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_core::ports::{
    Datastore,
    datastore::{Batch, Cursor, Durability, StoreError},
};
use cluster_unixfs::links;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    path::Path,
    sync::{Arc, atomic::Ordering::SeqCst},
};

/// The most blocks in one pack. The list of a pack's blocks must fit in memory.
const MAX_BLOCKS: u64 = 100_000;

/// The packs. A change consists of calls such as `append` and `remove`, and ends with `commit`.
pub(super) struct Packs {
    disks: Arc<Disks>,
    index: Arc<dyn Datastore>,
    space: Arc<Space>,
    ledger: Ledger,
    /// For each disk, the pack to which blocks are appended.
    open: BTreeMap<u64, u64>,
    /// What the next commit appends to each pack.
    pending: BTreeMap<u64, Vec<Bytes>>,
    /// No number is used twice: a reader or an older copy of the index may still hold a location in a deleted pack.
    next_number: u64,
    /// The packs that may be longer than the synced index knows, with their disks.
    unsynced: BTreeMap<u64, u64>,
    /// The rows that changed since the last commit. If a change failed, they stay here until [`Packs::recover`].
    changed: BTreeMap<u64, Option<Pack>>,
    have_totals_changed: bool,
    /// Whether the next commit removes a block.
    has_removed: bool,
    pub(super) has_commit_failed: bool,
    /// Whether a block has become unclaimed, or has stopped counting as found, since their links were last followed.
    pub(super) have_finds_changed: bool,
    reloads: u64,
}

/// Where the packs ended at some moment.
pub(super) struct Ends {
    next_number: u64,
    blocks_of_open: BTreeMap<u64, u64>,
}

impl Ends {
    /// Returns whether a block had been written by then.
    pub(super) fn include(&self, place: Place) -> bool {
        place.pack < self.next_number
            && self.blocks_of_open.get(&place.pack).is_none_or(|end| place.ordinal < *end)
    }
}

/// Reads the committed row of a pack.
pub(super) fn stored(index: &dyn Datastore, number: u64) -> Result<Option<Pack>> {
    let row = index.snapshot().and_then(|view| view.get(PACKS, &number.to_be_bytes()));
    row.map_err(index_failed)?.map(|row| Pack::decode(&row)).transpose()
}

/// Reads the committed rows of the packs after the number `last`, `page` at a time.
pub(super) fn after(
    index: &dyn Datastore,
    last: u64,
    page: usize,
) -> impl Iterator<Item = Result<(u64, Pack)>> {
    let decode = |(key, row): (Vec<u8>, Vec<u8>)| Ok((rows::number_in(&key)?, Pack::decode(&row)?));
    pages(index, Cursor::all(PACKS).after(last.to_be_bytes().to_vec()), page).flat_map(move |rows| {
        rows.map_or_else(|error| vec![Err(error)], |rows| rows.into_iter().map(decode).collect())
    })
}

impl Packs {
    /// Loads the packs as the index knows them, and changes no file.
    pub(super) fn open(disks: Arc<Disks>, index: Arc<dyn Datastore>, space: Arc<Space>) -> Result<Self> {
        // A missing disk may have packs that the index does not know. The time in milliseconds is above their numbers.
        let lowest = if disks.is_incomplete() { cluster_runtime::now().0 } else { 1 };
        let mut packs = Self {
            next_number: meta_number(&*index, NEXT_PACK)?.unwrap_or(0).max(lowest),
            // After `kill -9`, the index may show a deletion that a power cut could still undo.
            has_commit_failed: index.sync().is_err(),
            disks,
            index,
            space,
            ledger: Ledger::default(),
            open: BTreeMap::new(),
            pending: BTreeMap::new(),
            unsynced: BTreeMap::new(),
            changed: BTreeMap::new(),
            have_totals_changed: false,
            has_removed: false,
            have_finds_changed: true,
            reloads: 0,
        };
        packs.load().map(|()| packs)
    }

    /// Goes on appending to the last pack of a disk, if it has one.
    pub(super) fn resume(&mut self, disk: u64) {
        self.open.insert(disk, self.disks.totals_of(disk).last);
    }

    /// If a change has failed, forgets it. Appending then goes on in new packs.
    pub(super) fn recover(&mut self) -> Result<()> {
        if self.has_commit_failed || !self.changed.is_empty() {
            (self.open, self.pending, self.ledger) = Default::default();
            self.reloads += 1;
            self.have_finds_changed = true;
            self.index.recover().and_then(|()| self.index.sync()).map_err(index_failed)?;
            self.disks.shared.removals.fetch_add(1, SeqCst);
            self.load()?;
            self.drop_uncommitted()?;
            for (id, disk) in self.disks.in_service() {
                let bytes = self.disks.totals_of(id).bytes;
                if let Some(quota) = &mut disk.state.lock().quota {
                    quota.bytes.get_or_insert(bytes);
                }
            }
            self.changed.clear();
            self.has_commit_failed = false;
        }
        Ok(())
    }

    /// Counts the recoveries. Each may have undone commits that were not synced.
    pub(super) fn reloads(&self) -> u64 {
        self.reloads
    }

    fn load(&mut self) -> Result<()> {
        let row = self.index.snapshot().and_then(|view| view.get(META, DISKS)).map_err(index_failed)?;
        let mut totals = row.as_deref().map(DiskTotals::decode).transpose()?.unwrap_or_default();
        // Format 3 has no totals. After a lowered limit, the reserve shrinks only once the large packs are known to be gone.
        if row.is_none() || totals.values().any(|disk| disk.largest > self.space.pack_size()) {
            totals.clear();
            for found in after(&*self.index, 0, MAX_PAGE) {
                let (number, pack) = found?;
                totals.entry(pack.disk).or_default().add(number, &pack, 1);
            }
        }
        totals.values().for_each(|disk| self.reserve_number(disk.last));
        *self.disks.totals.lock() = totals;
        Ok(())
    }

    /// Drops what this process wrote for commits that failed. Nobody was told that it is stored.
    pub(super) fn drop_uncommitted(&mut self) -> Result<()> {
        for (&number, &id) in &self.unsynced {
            let Some(disk) = self.disks.with_id(id) else { continue };
            let path = pack_file::path(&disk.packs, number);
            let pack = stored(&*self.index, number)?;
            let dropped = disk.run(Io::Write, move |_| match (pack, path.metadata()) {
                (None, Ok(_)) => fs::remove_file(&path),
                (Some(pack), Ok(file)) if file.len() > pack.bytes => {
                    File::options().write(true).open(&path)?.set_len(pack.bytes)
                }
                _ => Ok(()),
            });
            // One disk that cannot be written must not hold up the others.
            if self.disks.is_single() {
                dropped.map_err(|error| file_failed(&disk.packs, &error))?;
            }
        }
        Ok(())
    }

    pub(super) fn get(&self, number: u64) -> Result<Option<Pack>> {
        self.changed.get(&number).map_or_else(|| stored(&*self.index, number), |pack| Ok(*pack))
    }

    /// Replaces the row of a pack, and keeps the totals of the disks right.
    pub(super) fn set(&mut self, number: u64, new: Option<Pack>) -> Result<()> {
        for (pack, sign) in [(new, 1), (self.get(number)?, -1)] {
            pack.inspect(|pack| self.edit_totals(pack.disk, |totals| totals.add(number, pack, sign)));
        }
        self.changed.insert(number, new);
        Ok(())
    }

    pub(super) fn edit_totals(&mut self, disk: u64, edit: impl FnOnce(&mut DiskTotals)) {
        edit(self.disks.totals.lock().entry(disk).or_default());
        self.have_totals_changed = true;
    }

    /// Runs `work`, which creates or deletes files among the packs, so that it does not pass for somebody else's.
    pub(super) fn change_folder(
        &mut self,
        id: u64,
        work: impl FnOnce(&Path) -> io::Result<()> + Send + 'static,
    ) -> Result<()> {
        let (before, after) = self.write(id, |folder| {
            let before = pack_file::folder_version(folder)?;
            work(folder).and_then(|()| Ok((before, pack_file::folder_version(folder)?)))
        })?;
        self.edit_totals(id, |totals| totals.version = if totals.version == before { after } else { 0 });
        Ok(())
    }

    fn write<T: Send + 'static>(
        &self,
        id: u64,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let disk = self.disks.with_id(id).ok_or_else(disk_failed)?;
        disk.run(Io::Write, |disk| work(&disk.packs)).map_err(|error| file_failed(&disk.packs, &error))
    }

    /// Makes sure that no new pack gets this number, or a lower one.
    pub(super) fn reserve_number(&mut self, number: u64) {
        self.next_number = self.next_number.max(number + 1);
    }

    pub(super) fn next_number(&self) -> u64 {
        self.next_number
    }

    pub(super) fn new_number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number - 1
    }

    pub(super) fn ends(&self) -> Result<Ends> {
        let blocks = |number: &u64| Ok((*number, self.get(*number)?.map_or(0, |pack| pack.blocks)));
        Ok(Ends {
            next_number: self.next_number,
            blocks_of_open: self.open.values().map(blocks).collect::<Result<_>>()?,
        })
    }

    /// Makes sure that nothing more is appended to the pack `number`.
    pub(super) fn seal(&mut self, number: u64) {
        self.open.retain(|_, open| *open != number);
    }

    /// Returns whether a pack is on a disk that is out of service.
    fn is_hidden(&self, number: u64) -> Result<bool> {
        Ok(self.get(number)?.is_some_and(|pack| self.disks.with_id(pack.disk).is_none()))
    }

    /// Appends a block, and adds its location to `batch`. `head` is [`pack_file::head`] of `key` and `block`. It goes to `disk` if
    /// that has room, and `disk` is set to where it went.
    pub(super) fn append(
        &mut self,
        (key, head, block): (&[u8], Vec<u8>, &Bytes),
        (mut used, mut source): (Use, Source),
        disk: &mut Option<u64>,
        batch: &mut Batch,
    ) -> Result<()> {
        // It takes the place, the count and the origin of a copy on a failed disk.
        if self.disks.hides_packs()
            && let Some(location) = super::indexed_location(&*self.index, key)?
            && let Some(old) = self.remove(key, location, batch)?
        {
            source = old.source;
            if matches!(old.used, Use::Pins(_)) {
                used = old.used;
            }
        }
        // Small puts of one commit share a disk, and so its sync.
        let shared =
            || self.open.iter().find(|(_, number)| self.pending.contains_key(number)).map(|(id, _)| *id);
        let length = (head.len() + block.len()) as u64;
        let chosen = self.disks.choose(disk.or_else(shared), length);
        // Reported as a lack of space, so that the planner moves the pin to another peer.
        let id = *disk.insert(chosen.ok_or(IpfsError::NoSpaceWithFailedDisk)?);
        let has_room = |pack: &Pack| {
            pack.disk == id && pack.blocks < MAX_BLOCKS && pack.bytes + length <= self.space.pack_size()
        };
        let (number, offset) = match self.open.get(&id) {
            Some(&number) if let Some(pack) = self.get(number)?.filter(has_room) => (number, pack.bytes),
            _ => (self.begin_pack(id)?, 0),
        };
        let record = Location {
            pack: number,
            ordinal: 0,
            offset,
            length: block.len() as u64,
            is_leaf: links::is_dag_pb_leaf(block),
        };
        self.enter(key, record, (used, source), batch)?;
        self.unsynced.insert(number, id);
        self.pending.entry(number).or_default().extend([head.into(), block.clone()]);
        Ok(())
    }

    /// Takes a record at the end of a known pack into the index. It gets its ordinal here.
    pub(super) fn enter(
        &mut self,
        key: &[u8],
        record: Location,
        (used, source): (Use, Source),
        batch: &mut Batch,
    ) -> Result<()> {
        let pack = self.get(record.pack)?.unwrap_or_default();
        let size = pack_file::record_length(key, record.length);
        let location = Location { ordinal: pack.blocks, ..record };
        self.set(record.pack, Some(Pack { blocks: pack.blocks + 1, bytes: record.offset + size, ..pack }))?;
        batch.put(LOCATIONS, key, location.encode());
        self.update(location.place(), |_| Some(Entry { offset: record.offset, size, used, source })).map(drop)
    }

    fn begin_pack(&mut self, disk: u64) -> Result<u64> {
        let number = self.new_number();
        self.set(number, Some(Pack { disk, ..Pack::default() }))?;
        self.change_folder(disk, move |folder| {
            File::create_new(pack_file::path(folder, number)).and_then(|_| File::open(folder)?.sync_all())
        })?;
        self.open.insert(disk, number);
        Ok(number)
    }

    fn sync(&mut self) -> Result<()> {
        for (number, pieces) in std::mem::take(&mut self.pending) {
            let pack = self.get(number)?.unwrap_or_default();
            let length = pack.bytes - pieces.iter().map(|piece| piece.len() as u64).sum::<u64>();
            self.write(pack.disk, move |folder| {
                pack_file::append(&pack_file::path(folder, number), length, &pieces)
            })?;
        }
        Ok(())
    }

    /// Removes a block from the index, and returns its entry. Its bytes stay in the pack.
    pub(super) fn remove(
        &mut self,
        key: &[u8],
        location: Location,
        batch: &mut Batch,
    ) -> Result<Option<Entry>> {
        batch.delete(LOCATIONS, key);
        self.has_removed = true;
        self.update(location.place(), |_| None)
    }

    /// Returns the entry of a block; `None` if it has left this place.
    pub(super) fn entry(&mut self, place: Place) -> Result<Option<Entry>> {
        self.ledger.get(&*self.index, place)
    }

    /// Returns what a block is stored for; `None` if it has left this place.
    pub(super) fn use_of(&mut self, place: Place) -> Result<Option<Use>> {
        Ok(self.entry(place)?.map(|entry| entry.used))
    }

    /// Adds a pin to the counts of its `blocks`. Returns false, and adds nothing, if one of them has left its place or is hidden.
    pub(super) fn count(&mut self, blocks: &Marks) -> Result<bool> {
        let hides = self.disks.hides_packs();
        for place in blocks.iter() {
            if self.use_of(place)?.is_none() || (hides && self.is_hidden(place.pack)?) {
                return Ok(false);
            }
        }
        let add = |used| Use::Pins(if let Use::Pins(count) = used { count + 1 } else { 1 });
        self.change(blocks.iter(), add).map(|()| true)
    }

    /// Notes that blocks which count as unpinned are needed after all.
    pub(super) fn hold(&mut self, places: impl Iterator<Item = Place>) -> Result<()> {
        self.change(places, |used| if matches!(used, Use::Unpinned(_)) { Use::Held } else { used })
    }

    /// Changes what blocks are stored for, except those that have left their place.
    pub(super) fn change(
        &mut self,
        places: impl Iterator<Item = Place>,
        new: impl Fn(Use) -> Use,
    ) -> Result<()> {
        for place in places {
            self.update(place, |entry| entry.map(|entry| Entry { used: new(entry.used), ..entry }))?;
        }
        Ok(())
    }

    /// Changes whether blocks count as found, except those that have left their place.
    pub(super) fn change_source(
        &mut self,
        places: impl Iterator<Item = Place>,
        new: impl Fn(Entry) -> Source,
    ) -> Result<()> {
        for place in places {
            self.update(place, |entry| entry.map(|entry| Entry { source: new(entry), ..entry }))?;
        }
        Ok(())
    }

    /// Replaces an entry of the ledger, and keeps the sums of its pack right. Returns the old entry.
    fn update(
        &mut self,
        place: Place,
        new: impl FnOnce(Option<Entry>) -> Option<Entry>,
    ) -> Result<Option<Entry>> {
        let old = self.ledger.get(&*self.index, place)?;
        let new = new(old);
        if new != old
            && let Some(mut pack) = self.get(place.pack)?
        {
            for (entry, sign) in [(new, 1), (old, -1)] {
                let Some(entry @ Entry { size, used, .. }) = entry else { continue };
                let size_if = |kind| if entry.last_kind() == kind { size } else { 0 };
                let add = |sum: &mut u64, amount: u64| *sum = sum.saturating_add_signed(sign * amount as i64);
                add(&mut pack.live_blocks, 1);
                add(&mut pack.live_bytes, size);
                add(&mut pack.pinned_blocks, matches!(used, Use::Pins(_)).into());
                add(&mut pack.unpinned_bytes, size_if(BlockKind::Discarded));
                add(&mut pack.unclaimed_bytes, size_if(BlockKind::Unclaimed));
            }
            self.have_finds_changed |= new.is_some_and(|new| new.may_expose_links(old));
            self.set(place.pack, Some(pack))?;
            self.ledger.set(&*self.index, place, new)?;
        }
        Ok(old)
    }

    /// Deletes a sealed pack, if the index points to no block in it.
    pub(super) fn delete_if_empty(&mut self, number: u64) -> Result<()> {
        let Some(pack) = self.get(number)?.filter(|pack| pack.live_blocks == 0) else { return Ok(()) };
        self.set(number, None)?;
        let mut batch = Batch::new();
        batch.put(META, NEXT_PACK, rows::number_row(self.next_number));
        // If the file stays, a start must find it.
        let was_dirty = self.disks.totals_of(pack.disk).is_dirty;
        self.edit_totals(pack.disk, |totals| totals.is_dirty = true);
        let Some(disk) = self.disks.with_id(pack.disk).cloned() else {
            return self.commit(batch, Durability::Lazy);
        };
        self.commit(batch, Durability::Flushed)?;
        let removed = self.change_folder(pack.disk, move |folder| {
            match fs::remove_file(pack_file::path(folder, number)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                removed => removed,
            }
        });
        // A disk that has turned read-only can still be drained.
        if removed.is_err() && disk.state.lock().write_error.is_some() {
            return Ok(());
        }
        removed?;
        self.edit_totals(pack.disk, |totals| totals.is_dirty = was_dirty);
        self.commit(Batch::new(), Durability::Lazy)
    }

    /// Syncs the appended blocks, and then commits `batch` together with the new state of the packs.
    pub(super) fn commit(&mut self, mut batch: Batch, durability: Durability) -> Result<()> {
        self.sync()?;
        self.ledger.write(&mut batch);
        for (number, pack) in &self.changed {
            match pack {
                Some(pack) => {
                    batch.put(PACKS, number.to_be_bytes(), pack.encode());
                    self.disks.shared.on_changed(pack.disk);
                }
                None => batch.delete(PACKS, number.to_be_bytes()),
            }
        }
        if std::mem::take(&mut self.have_totals_changed) {
            batch.put(META, DISKS, DiskTotals::encode(&self.disks.totals.lock()));
        }
        self.space.add_index_rows(batch.len());
        let committed = self.disks.home.timed(Io::Write, || self.index.commit(batch, durability));
        // After the commit: until then, a reader still finds the blocks.
        self.disks.shared.removals.fetch_add(std::mem::take(&mut self.has_removed).into(), SeqCst);
        if let Err(error @ StoreError::DiskFull { .. }) = &committed {
            self.disks.home.on_full(error);
        }
        committed.inspect_err(|_| self.has_commit_failed = true).map_err(index_failed)?;
        self.changed.clear();
        if durability == Durability::Flushed {
            self.unsynced.retain(|_, disk| self.disks.with_id(*disk).is_none());
        }
        Ok(())
    }
}
