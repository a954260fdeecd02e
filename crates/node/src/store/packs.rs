//! The one writer of the packs, and of the rows that describe them.

use super::{
    Result, all_rows, file_failed, index_failed, pack_file,
    rows::{self, LOCATIONS, Location, PACKS, Pack},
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

/// The packs. A change consists of calls of `append` and `remove`, and ends with `commit`.
pub(super) struct Packs {
    folder: PathBuf,
    space: Arc<Space>,
    all: BTreeMap<u64, Pack>,
    /// The pack to which blocks are appended.
    open: Option<(u64, BufWriter<File>)>,
    /// No number is used twice while the process runs, because readers may still hold a location in a deleted pack.
    next_number: u64,
    /// The packs that changed since the last commit. If a change failed, they stay here until [`Packs::recover`].
    changed: BTreeSet<u64>,
    has_appended: bool,
    has_commit_failed: bool,
    reloads: u64,
}

impl Packs {
    /// Loads the packs, and goes on appending to the last one.
    pub(super) fn open(folder: &Path, index: &dyn Datastore, space: Arc<Space>) -> Result<Self> {
        let (folder, all, changed) = (folder.to_owned(), BTreeMap::new(), BTreeSet::new());
        let mut packs = Self {
            folder,
            space,
            all,
            open: None,
            next_number: 1,
            changed,
            has_appended: false,
            has_commit_failed: false,
            reloads: 0,
        };
        packs.load(index)?;
        if let Some((&number, pack)) = packs.all.last_key_value()
            && let Ok(mut file) = File::options().write(true).open(pack_file::path(&packs.folder, number))
            && file.seek(SeekFrom::End(0)).is_ok_and(|end| end == pack.bytes)
        {
            packs.open = Some((number, BufWriter::with_capacity(BUFFER, file)));
        }
        Ok(packs)
    }

    /// If a change has failed, forgets it. Appending then goes on in a new pack.
    pub(super) fn recover(&mut self, index: &dyn Datastore) -> Result<()> {
        if self.has_commit_failed || !self.changed.is_empty() {
            // Drop the buffer without writing it.
            drop(self.open.take().map(|(_, file)| file.into_parts()));
            self.reloads += 1;
            index.recover().map_err(index_failed)?;
            self.load(index)?;
        }
        Ok(())
    }

    /// Counts the recoveries. Each may have undone commits that were not synced.
    pub(super) fn reloads(&self) -> u64 {
        self.reloads
    }

    /// Reads the packs from the index, and drops all bytes on disk that the index does not know.
    fn load(&mut self, index: &dyn Datastore) -> Result<()> {
        // After `kill -9`, the index may show a deletion that a power cut could still undo.
        index.sync().map_err(index_failed)?;
        let rows = all_rows(index, Cursor::all(PACKS))?.into_iter();
        self.all = rows
            .map(|(key, row)| Ok((rows::number_in(&key)?, Pack::decode(&row)?)))
            .collect::<Result<_>>()?;
        self.next_number = self.next_number.max(self.all.last_key_value().map_or(0, |(last, _)| last + 1));
        for (number, length) in pack_file::list(&self.folder)? {
            let path = pack_file::path(&self.folder, number);
            let dropped = match self.all.get(&number) {
                None => fs::remove_file(&path),
                Some(pack) if length > pack.bytes => {
                    File::options().write(true).open(&path).and_then(|file| file.set_len(pack.bytes))
                }
                Some(_) => Ok(()),
            };
            dropped.map_err(|error| file_failed(&path, &error))?;
        }
        self.space.set_packs(self.all.values());
        self.changed.clear();
        (self.has_appended, self.has_commit_failed) = (false, false);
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

    /// Returns a location that sorts after all blocks so far, and not after any later one.
    pub(super) fn end(&self) -> Location {
        let (pack, ordinal) =
            self.open_pack().map_or((self.next_number, 0), |(number, pack)| (number, pack.blocks));
        Location { pack, ordinal, ..Location::default() }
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
    pub(super) fn append(&mut self, key: &[u8], head: &[u8], block: &[u8], batch: &mut Batch) -> Result<()> {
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
        let pack = self.all.entry(number).or_default();
        let (ordinal, offset, is_leaf) = (pack.blocks, pack.bytes, links::is_dag_pb_leaf(block));
        batch.put(
            LOCATIONS,
            key,
            Location { pack: number, ordinal, offset, length: block.len() as u64, is_leaf }.encode(),
        );
        (pack.blocks, pack.live_blocks) = (pack.blocks + 1, pack.live_blocks + 1);
        (pack.bytes, pack.live_bytes) = (pack.bytes + length, pack.live_bytes + length);
        self.space.add(1, length as i64);
        Ok(())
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

    /// Removes a block from the index. Its bytes stay in the pack.
    pub(super) fn remove(&mut self, key: &[u8], location: Location, batch: &mut Batch) {
        batch.delete(LOCATIONS, key);
        self.changed.insert(location.pack);
        if let Some(pack) = self.all.get_mut(&location.pack) {
            pack.live_blocks = pack.live_blocks.saturating_sub(1);
            pack.live_bytes = pack.live_bytes.saturating_sub(pack_file::record_length(key, location.length));
            self.space.add(-1, 0);
        }
    }

    /// Deletes a sealed pack, if the index points to no block in it.
    pub(super) fn delete_if_empty(&mut self, index: &dyn Datastore, number: u64) -> Result<()> {
        let Some(pack) = self.all.get(&number).filter(|pack| pack.live_blocks == 0) else { return Ok(()) };
        self.space.add(0, -(pack.bytes as i64));
        self.all.remove(&number);
        self.changed.insert(number);
        self.commit(index, Batch::new(), Durability::Flushed)?;
        let path = pack_file::path(&self.folder, number);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_failed(&path, &error)),
            _ => Ok(()),
        }
    }

    /// Syncs the appended blocks, and then commits `batch` together with the new state of the packs.
    pub(super) fn commit(
        &mut self,
        index: &dyn Datastore,
        mut batch: Batch,
        durability: Durability,
    ) -> Result<()> {
        self.sync()?;
        for number in &self.changed {
            match self.all.get(number) {
                Some(pack) => batch.put(PACKS, number.to_be_bytes(), pack.encode()),
                None => batch.delete(PACKS, number.to_be_bytes()),
            }
        }
        self.space.add_index_rows(batch.len());
        index
            .commit(batch, durability)
            .inspect_err(|_| self.has_commit_failed = true)
            .map_err(index_failed)?;
        self.changed.clear();
        Ok(())
    }
}
