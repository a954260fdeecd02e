//! The one writer of the packs, and of the rows that describe them.

use super::{
    Result, all_rows, file_failed, index_failed,
    ledger::{Entry, Ledger, Use},
    marks::Marks,
    meta_number, pack_file,
    rows::{self, LOCATIONS, Location, META, NEXT_PACK, PACKS, Pack, Place},
    space::Space,
};
use cluster_core::ports::{
    Datastore,
    datastore::{Batch, Cursor, Durability},
};
use cluster_unixfs::links;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, BufWriter, Seek, SeekFrom, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

/// The most blocks in one pack. The list of a pack's blocks must fit in memory.
const MAX_BLOCKS: u64 = 100_000;

/// Small records are written together, in pieces of this size.
const BUFFER: usize = 128 * 1024;

/// The packs. A change consists of calls such as `append` and `remove`, and ends with `commit`.
pub(super) struct Packs {
    folder: PathBuf,
    index: Arc<dyn Datastore>,
    space: Arc<Space>,
    ledger: Ledger,
    all: BTreeMap<u64, Pack>,
    /// The pack to which blocks are appended.
    open: Option<(u64, BufWriter<File>)>,
    /// No number is used twice: a reader or an older copy of the index may still hold a location in a deleted pack.
    next_number: u64,
    /// This process writes only to the packs from this number on.
    first_own: u64,
    /// The packs that changed since the last commit. If a change failed, they stay here until [`Packs::recover`].
    changed: BTreeSet<u64>,
    has_appended: bool,
    has_commit_failed: bool,
    reloads: u64,
}

impl Packs {
    /// Loads the packs as the index knows them, and changes no file.
    pub(super) fn open(folder: &Path, index: Arc<dyn Datastore>, space: Arc<Space>) -> Result<Self> {
        let after_files = pack_file::list(folder)?.last_key_value().map_or(1, |(last, _)| last + 1);
        let mut packs = Self {
            folder: folder.to_owned(),
            next_number: after_files.max(meta_number(&*index, NEXT_PACK)?.unwrap_or(0)),
            first_own: 0,
            index,
            space,
            ledger: Ledger::default(),
            all: BTreeMap::new(),
            open: None,
            changed: BTreeSet::new(),
            has_appended: false,
            has_commit_failed: false,
            reloads: 0,
        };
        // After `kill -9`, the index may show a deletion that a power cut could still undo.
        packs.has_commit_failed = packs.index.sync().is_err();
        packs.load()?;
        packs.first_own = packs.next_number;
        Ok(packs)
    }

    /// Goes on appending to the last pack, if the index knows all of it.
    pub(super) fn resume(&mut self) {
        self.space.set_packs(self.all.values());
        if let Some((&number, pack)) = self.all.last_key_value()
            && let Ok(mut file) = File::options().write(true).open(pack_file::path(&self.folder, number))
            && file.seek(SeekFrom::End(0)).is_ok_and(|end| end == pack.bytes)
        {
            self.open = Some((number, BufWriter::with_capacity(BUFFER, file)));
            self.first_own = number;
        }
    }

    /// If a change has failed, forgets it. Appending then goes on in a new pack.
    pub(super) fn recover(&mut self) -> Result<()> {
        if self.has_commit_failed || !self.changed.is_empty() {
            // Drop the buffer without writing it.
            drop(self.open.take().map(|(_, file)| file.into_parts()));
            self.reloads += 1;
            self.index.recover().and_then(|()| self.index.sync()).map_err(index_failed)?;
            self.load()?;
            self.drop_uncommitted()?;
            self.ledger = Ledger::default();
            self.changed.clear();
            (self.has_appended, self.has_commit_failed) = (false, false);
        }
        Ok(())
    }

    /// Counts the recoveries. Each may have undone commits that were not synced.
    pub(super) fn reloads(&self) -> u64 {
        self.reloads
    }

    fn load(&mut self) -> Result<()> {
        let rows = all_rows(&*self.index, Cursor::all(PACKS))?.into_iter();
        self.all = rows
            .map(|(key, row)| Ok((rows::number_in(&key)?, Pack::decode(&row)?)))
            .collect::<Result<_>>()?;
        self.next_number = self.next_number.max(self.all.last_key_value().map_or(0, |(last, _)| last + 1));
        self.space.set_packs(self.all.values());
        Ok(())
    }

    /// Drops what this process wrote for commits that failed. Nobody was told that it is stored.
    fn drop_uncommitted(&self) -> Result<()> {
        for (number, length) in pack_file::list(&self.folder)?.split_off(&self.first_own) {
            let path = pack_file::path(&self.folder, number);
            let dropped = match self.all.get(&number) {
                None if number < self.next_number => fs::remove_file(&path),
                Some(pack) if length > pack.bytes => {
                    File::options().write(true).open(&path).and_then(|file| file.set_len(pack.bytes))
                }
                _ => Ok(()),
            };
            dropped.map_err(|error| file_failed(&path, &error))?;
        }
        Ok(())
    }

    /// Returns the packs whose files are missing or too short.
    pub(super) fn cut_short(&self) -> Result<Vec<u64>> {
        let lengths = pack_file::list(&self.folder)?;
        let short = self
            .all
            .iter()
            .filter(|(number, pack)| lengths.get(number).is_none_or(|length| *length < pack.bytes));
        Ok(short.map(|(number, _)| *number).collect())
    }

    pub(super) fn all(&self) -> &BTreeMap<u64, Pack> {
        &self.all
    }

    /// Returns a place that sorts after all blocks so far, and not after any later one.
    pub(super) fn end(&self) -> Place {
        let (pack, ordinal) =
            self.open_pack().map_or((self.next_number, 0), |(number, pack)| (number, pack.blocks));
        Place { pack, ordinal }
    }

    fn open_pack(&self) -> Option<(u64, &Pack)> {
        let (number, _) = self.open.as_ref()?;
        Some((*number, self.all.get(number)?))
    }

    /// Makes sure that nothing more is appended to the pack `number`.
    pub(super) fn seal(&mut self, number: u64) {
        self.open.take_if(|(open, _)| *open == number);
    }

    /// Appends a block, and adds its location to `batch`. `head` is [`pack_file::head`] of `key` and `block`.
    pub(super) fn append(
        &mut self,
        key: &[u8],
        head: &[u8],
        block: &[u8],
        used: Use,
        batch: &mut Batch,
    ) -> Result<()> {
        let length = (head.len() + block.len()) as u64;
        let has_room =
            |pack: &Pack| pack.blocks < MAX_BLOCKS && pack.bytes + length <= self.space.pack_size();
        let number = match self.open_pack() {
            Some((number, pack)) if has_room(pack) => number,
            _ => self.begin_pack()?,
        };
        self.changed.insert(number);
        self.has_appended = true;
        self.with_file(|file| file.write_all(head).and_then(|()| file.write_all(block)))?;
        let offset = self.all.get(&number).map_or(0, |pack| pack.bytes);
        self.enter(key, block, (number, offset), used, batch)
    }

    /// Takes the record of `block`, which is at `offset` of the pack `number`, into the index.
    pub(super) fn enter(
        &mut self,
        key: &[u8],
        block: &[u8],
        (number, offset): (u64, u64),
        used: Use,
        batch: &mut Batch,
    ) -> Result<()> {
        let (length, is_leaf) = (block.len() as u64, links::is_dag_pb_leaf(block));
        let size = pack_file::record_length(key, length);
        let pack = self.grow(number, offset + size);
        let location = Location { pack: number, ordinal: pack.blocks, offset, length, is_leaf };
        pack.blocks += 1;
        batch.put(LOCATIONS, key, location.encode());
        self.update(location.place(), |_| Some(Entry { offset, size, used })).map(drop)
    }

    /// Notes that the pack `number` is `length` bytes long.
    pub(super) fn grow(&mut self, number: u64, length: u64) -> &mut Pack {
        self.changed.insert(number);
        let pack = self.all.entry(number).or_default();
        self.space.add(0, length as i64 - pack.bytes as i64);
        pack.bytes = length;
        pack
    }

    fn begin_pack(&mut self) -> Result<u64> {
        self.sync()?;
        let (number, path) = (self.next_number, pack_file::path(&self.folder, self.next_number));
        self.next_number += 1;
        self.changed.insert(number);
        let created = File::create(&path).and_then(|file| cluster_runtime::sync_parent(&path).map(|()| file));
        self.open = Some((
            number,
            BufWriter::with_capacity(BUFFER, created.map_err(|error| file_failed(&path, &error))?),
        ));
        Ok(number)
    }

    fn sync(&mut self) -> Result<()> {
        match std::mem::take(&mut self.has_appended) {
            true => self.with_file(|file| file.flush().and_then(|()| file.get_ref().sync_data())),
            false => Ok(()),
        }
    }

    fn with_file(&mut self, work: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) -> Result<()> {
        let Some((number, file)) = &mut self.open else { return Ok(()) };
        work(file).map_err(|error| file_failed(&pack_file::path(&self.folder, *number), &error))
    }

    /// Removes a block from the index, and returns what it was stored for. Its bytes stay in the pack.
    pub(super) fn remove(&mut self, key: &[u8], location: Location, batch: &mut Batch) -> Result<Use> {
        batch.delete(LOCATIONS, key);
        Ok(self.update(location.place(), |_| None)?.map_or(Use::Held, |entry| entry.used))
    }

    /// Returns what a block is stored for; `None` if it has left this place.
    pub(super) fn use_of(&mut self, place: Place) -> Result<Option<Use>> {
        Ok(self.ledger.get(&*self.index, place)?.map(|entry| entry.used))
    }

    /// Adds a pin to the counts of its `blocks`. Returns false, and adds nothing, if one of them has left its place.
    pub(super) fn count(&mut self, blocks: &Marks) -> Result<bool> {
        for place in blocks.iter() {
            if self.use_of(place)?.is_none() {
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

    /// Replaces an entry of the ledger, and keeps the sums of its pack right. Returns the old entry.
    fn update(
        &mut self,
        place: Place,
        new: impl FnOnce(Option<Entry>) -> Option<Entry>,
    ) -> Result<Option<Entry>> {
        let old = self.ledger.get(&*self.index, place)?;
        let new = new(old);
        if let Some(pack) = self.all.get_mut(&place.pack).filter(|_| new != old) {
            self.changed.insert(place.pack);
            self.ledger.set(&*self.index, place, new)?;
            for (entry, sign) in [(new, 1), (old, -1)] {
                let Some(Entry { size, used, .. }) = entry else { continue };
                let add = |sum: &mut u64, amount: u64| *sum = sum.saturating_add_signed(sign * amount as i64);
                add(&mut pack.live_blocks, 1);
                add(&mut pack.live_bytes, size);
                add(&mut pack.pinned_blocks, matches!(used, Use::Pins(_)).into());
                add(&mut pack.unpinned_bytes, if matches!(used, Use::Unpinned(_)) { size } else { 0 });
            }
            self.space.add(i64::from(new.is_some()) - i64::from(old.is_some()), 0);
        }
        Ok(old)
    }

    /// Deletes a sealed pack, if the index points to no block in it.
    pub(super) fn delete_if_empty(&mut self, number: u64) -> Result<()> {
        let Some(pack) = self.all.get(&number).filter(|pack| pack.live_blocks == 0) else { return Ok(()) };
        self.space.add(0, -(pack.bytes as i64));
        self.all.remove(&number);
        self.changed.insert(number);
        let mut batch = Batch::new();
        batch.put(META, NEXT_PACK, rows::number_row(self.next_number));
        self.commit(batch, Durability::Flushed)?;
        let path = pack_file::path(&self.folder, number);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_failed(&path, &error)),
            _ => Ok(()),
        }
    }

    /// Syncs the appended blocks, and then commits `batch` together with the new state of the packs.
    pub(super) fn commit(&mut self, mut batch: Batch, durability: Durability) -> Result<()> {
        self.sync()?;
        self.ledger.write(&mut batch);
        for number in &self.changed {
            match self.all.get(number) {
                Some(pack) => batch.put(PACKS, number.to_be_bytes(), pack.encode()),
                None => batch.delete(PACKS, number.to_be_bytes()),
            }
        }
        self.space.add_index_rows(batch.len());
        self.index
            .commit(batch, durability)
            .inspect_err(|_| self.has_commit_failed = true)
            .map_err(index_failed)?;
        self.changed.clear();
        Ok(())
    }
}
