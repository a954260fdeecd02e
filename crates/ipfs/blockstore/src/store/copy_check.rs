//! Checks the copy that `ipfs backup` has made, without changing it (reference/backup.md#content).

use super::{
    PACKS_FOLDER, Result, failed, file_failed, pack_copy,
    pack_file::{self, HEADER},
    pack_scan::{self, Record, Scan},
    put_log, rows,
};
use cluster_core::{
    Cid, PinDepth,
    pinset::{RowReader, RowWriter},
    ports::{
        Datastore,
        datastore::{Batch, Durability, Tree},
    },
};
use cluster_unixfs::{
    Walk,
    cid_format::{self, DAG_PB},
    links,
};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::ErrorKind,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Any tree would do, because the index is only for this check.
const PLACES: Tree = Tree::Blocks;
const VERSION: u8 = 1;

const BLOCKS_PER_BATCH: u64 = 16_384;

/// A copy of a node's packs, of which every block was compared with its hash.
pub struct CheckedCopy {
    /// The number of intact blocks.
    pub blocks: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// The packs with damage, each with the number of bytes that are gone, or in no intact block.
    pub damaged: BTreeMap<PathBuf, u64>,
    files: Vec<PathBuf>,
    /// Has the [`Place`] of each intact block. There can be more of them than fit in memory.
    index: Arc<dyn Datastore>,
}

/// Where the bytes of a block are.
struct Place {
    /// Its position in [`CheckedCopy::files`].
    file: usize,
    offset: u64,
    length: usize,
    is_dag_pb_leaf: bool,
}

impl CheckedCopy {
    /// Reads the copy in `folder`, and calls `on_block` with the size of each block. `index` is an empty store. Blocks.
    ///
    /// # Errors
    /// The folder has no finished copy, or a file cannot be read.
    pub fn read(folder: &Path, index: Arc<dyn Datastore>, mut on_block: impl FnMut(u64)) -> Result<Self> {
        let packs = folder.join(PACKS_FOLDER);
        let mut numbers = pack_file::numbers(&packs).map_err(|error| file_failed(&packs, &error))?;
        numbers.sort_unstable();
        let mut copy = Self { blocks: 0, bytes: 0, damaged: lost_bytes(folder)?, files: Vec::new(), index };
        for path in numbers.into_iter().map(|number| pack_file::path(&packs, number)) {
            let damaged_bytes = copy.scan(&path, &mut on_block)?;
            if damaged_bytes > 0 {
                *copy.damaged.entry(path).or_default() += damaged_bytes;
            }
        }
        // Zeros fill the log, so damage there shows only in the pins that lack a block.
        let log = packs.join(put_log::NAME);
        if log.exists() {
            copy.scan(&log, &mut on_block)?;
        }
        Ok(copy)
    }

    /// Returns whether the copy has every block of a pin intact. Blocks.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub fn has_whole(&self, root: &Cid, depth: PinDepth) -> Result<bool> {
        let index = self.index.snapshot().map_err(failed)?;
        let mut walk = Walk::new(cid_format::lengthen(root), depth != PinDepth::DIRECT);
        while let Some(cid) = walk.next() {
            let followed = if let Some(inlined) = cid_format::inlined(&cid) {
                walk.follow(&cid, inlined)
            } else {
                let row = index.get(PLACES, &rows::key_of(&cid)).map_err(failed)?;
                let Some(place) = row.as_deref().and_then(Place::decode) else { return Ok(false) };
                if !walk.needs_bytes_of(&cid) || (cid.codec() == DAG_PB && place.is_dag_pb_leaf) {
                    continue;
                }
                walk.follow(&cid, &self.block_at(&place)?)
            };
            if followed.is_err() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Indexes the intact blocks of a file, and returns how many of its bytes are damaged.
    fn scan(&mut self, path: &Path, on_block: &mut impl FnMut(u64)) -> Result<u64> {
        let unreadable = |error| file_failed(path, &error);
        let length = path.metadata().map_err(unreadable)?.len();
        let mut scan = Scan::open(path, 0..length).map_err(unreadable)?;
        let file = self.files.len();
        self.files.push(path.to_owned());
        let mut batch = Batch::new();
        let mut mismatched_bytes = 0;
        while let Some(Record { offset, key, block }) = scan.next_record().map_err(unreadable)? {
            on_block(block.len() as u64);
            if !pack_scan::matches(key, block) {
                mismatched_bytes += pack_file::record_length(key, block.len() as u64);
                continue;
            }
            let offset = offset + (HEADER + key.len()) as u64;
            let place =
                Place { file, offset, length: block.len(), is_dag_pb_leaf: links::is_dag_pb_leaf(block) };
            batch.put(PLACES, key.to_vec(), place.encode());
            self.blocks += 1;
            self.bytes += block.len() as u64;
            if self.blocks.is_multiple_of(BLOCKS_PER_BATCH) {
                self.index.commit(std::mem::take(&mut batch), Durability::Lazy).map_err(failed)?;
            }
        }
        self.index.commit(batch, Durability::Lazy).map_err(failed)?;
        Ok(mismatched_bytes + scan.damaged_bytes().map_err(unreadable)?)
    }

    fn block_at(&self, place: &Place) -> Result<Vec<u8>> {
        let path = &self.files[place.file];
        let mut block = vec![0; place.length];
        let read = File::open(path).and_then(|file| file.read_exact_at(&mut block, place.offset));
        read.map(|()| block).map_err(|error| file_failed(path, &error))
    }
}

/// Finds the packs that are missing, or shorter than when they were copied. A copy of 0.6.0 has no list of them.
fn lost_bytes(folder: &Path) -> Result<BTreeMap<PathBuf, u64>> {
    let list = folder.join(pack_copy::LENGTHS);
    let lines = match fs::read_to_string(&list) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        read => read.map_err(|error| file_failed(&list, &error))?,
    };
    let loss_of = |line: &str| {
        let (name, length) = line.split_once(' ')?;
        let path = folder.join(PACKS_FOLDER).join(name);
        let found = path.metadata().map_or(0, |file| file.len());
        let lost = length.parse::<u64>().ok()?.saturating_sub(found);
        (lost > 0).then_some((path, lost))
    };
    Ok(lines.lines().filter_map(loss_of).collect())
}

impl Place {
    fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(VERSION).int(self.file as u64).int(self.offset).int(self.length as u64);
        row.byte(self.is_dag_pb_leaf.into()).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(row, VERSION)?;
        Some(Self {
            file: row.int()? as usize,
            offset: row.int()?,
            length: row.int()? as usize,
            is_dag_pb_leaf: row.byte()? == 1,
        })
    }
}
