//! The *put log* takes small blocks that come one at a time (`docs/internals/adr/0028-write-ahead-log-for-small-blocks.md`).
//!
//! Such a block is durable after one sync of a file that does not grow. Until it moves to a pack, it is read from memory.

use super::disk::HOME;
use super::{
    BlockStore, Result, file_failed,
    ledger::{Source, Use},
    pack_file::{self, HEADER},
    pack_scan, put, rows,
    space::Need,
};
use bytes::Bytes;
use cluster_core::ports::{
    content::ContentBlock,
    datastore::{Batch, Durability},
};
use cluster_unixfs::cid_format;
use parking_lot::{Mutex, RwLock};
use rustix::fs::{Access, access};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

/// The log's file, in the folder of the packs. It has records as they do, and then zeros.
pub(super) const NAME: &str = "latest-puts";

/// With this size and this number of blocks, the reserve of space always has room for what the log holds.
const SIZE: usize = 256 << 10;
const MAX_BLOCKS: usize = 512;
const WHOLE_LOG: Need = Need { blocks: MAX_BLOCKS as u64, bytes: SIZE as u64, given: 0 };

/// For a larger block, writing it twice would cost more than it saves.
const MAX_BLOCK: usize = 32 << 10;

pub(super) struct PutLog {
    /// Held by whoever changes `blocks`. It is locked before the packs.
    file: Mutex<LogFile>,
    /// By their keys.
    blocks: RwLock<BTreeMap<Vec<u8>, Bytes>>,
}

struct LogFile {
    path: PathBuf,
    /// `None` before the first write, and after a failed one.
    open: Option<File>,
    /// Where the next record goes.
    end: usize,
}

impl PutLog {
    /// Reads what a crash has left in `folder`, and changes no file.
    pub(super) fn open(folder: &Path) -> Result<Self> {
        let path = folder.join(NAME);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(|error| file_failed(&path, &error))?,
        };
        let mut blocks = BTreeMap::new();
        let mut end = 0;
        let mut is_damaged = false;
        // No record begins with a zero.
        for (offset, byte) in bytes.iter().enumerate() {
            if offset < end || *byte == 0 {
                continue;
            }
            match pack_scan::parse(&bytes[offset..]).filter(|(key, block)| pack_scan::matches(key, block)) {
                Some((key, block)) => {
                    blocks.insert(key.to_vec(), Bytes::copy_from_slice(block));
                    end = offset + HEADER + key.len() + block.len();
                }
                None => is_damaged = true,
            }
        }
        if is_damaged {
            tracing::warn!(target: "node", file = %path.display(), "one of the latest puts is incomplete or damaged; the others are kept");
        }
        Ok(Self { file: Mutex::new(LogFile { path, open: None, end }), blocks: RwLock::new(blocks) })
    }

    pub(super) fn keys(&self) -> Vec<Vec<u8>> {
        self.blocks.read().keys().cloned().collect()
    }

    /// Ask this before the index: a block leaves the log only after it has entered that.
    pub(super) fn get(&self, key: &[u8]) -> Option<Bytes> {
        self.blocks.read().get(key).cloned()
    }
}

impl LogFile {
    /// Writes `bytes` after the last record, and syncs them.
    fn write(&mut self, bytes: &[u8]) -> Result<()> {
        let written = self.open.take().map_or_else(|| self.prepare(), Ok).and_then(|file| {
            file.write_all_at(bytes, self.end as u64)?;
            file.sync_data().map(|()| file)
        });
        self.open = Some(written.map_err(|error| file_failed(&self.path, &error))?);
        Ok(())
    }

    /// Fills the file up with zeros, so that later syncs need not record new space.
    fn prepare(&self) -> io::Result<File> {
        let file = File::options().write(true).create(true).truncate(false).open(&self.path)?;
        file.write_all_at(&vec![0; SIZE.saturating_sub(self.end)], self.end as u64)?;
        cluster_runtime::sync_parent(&self.path).map(|()| file)
    }
}

impl BlockStore {
    /// Verifies `block`, and stores it as an ended upload. Returns false, and stores nothing, if it is not for the log or the
    /// node is nearly full.
    pub(crate) fn put_in_log(&self, block: &ContentBlock) -> Result<bool> {
        self.check_folder()?;
        if block.data.len() > MAX_BLOCK
            || cid_format::inlined(&block.cid).is_some()
            || self.space.shortfall(&*self.index, WHOLE_LOG)? > 0
        {
            return Ok(false);
        }
        put::verify(std::slice::from_ref(block))?;
        let key = rows::key_of(&block.cid);
        let record = [&pack_file::head(&key, &block.data), &block.data[..]].concat();
        let mut file = self.log.file.lock();
        // What is written to a deleted file would not survive a crash.
        let is_deleted = access(&file.path, Access::EXISTS).is_err();
        if is_deleted {
            file.open = None;
            self.packs()?.change_folder(HOME, |folder| {
                File::options().append(true).create(true).open(folder.join(NAME)).map(drop)
            })?;
        }
        if is_deleted || file.end + record.len() > SIZE || self.log.blocks.read().len() >= MAX_BLOCKS {
            self.move_to_packs(&mut file)?;
        }
        file.write(&record)?;
        file.end += record.len();
        self.log.blocks.write().insert(key, block.data.clone());
        Ok(true)
    }

    /// Moves the log's blocks to the packs. If that fails, they stay in the log.
    pub(super) fn empty_log(&self) -> Result<()> {
        self.move_to_packs(&mut self.log.file.lock())
    }

    /// Makes sure that the index knows the block with `key`, if it is stored.
    pub(super) fn index_if_logged(&self, key: &[u8]) -> Result<()> {
        self.log.get(key).map_or(Ok(()), |_| self.empty_log())
    }

    /// Empties the log, and removes its file. If that fails, the next start reads it.
    pub(super) fn close_log(&self) {
        let mut file = self.log.file.lock();
        if self.move_to_packs(&mut file).is_ok() {
            _ = self.packs.lock().change_folder(HOME, |folder| fs::remove_file(folder.join(NAME)));
        }
    }

    fn move_to_packs(&self, file: &mut LogFile) -> Result<()> {
        let blocks = self.log.blocks.read();
        if blocks.is_empty() {
            return Ok(());
        }
        // A start cannot take in a half-written pack while the disk is full.
        if !self.space.fits_on_disk(WHOLE_LOG)? {
            return Err(self.no_space());
        }
        blocks.keys().try_for_each(|key| self.drop_if_damaged(key))?;
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        for (key, block) in &*blocks {
            self.add_upload_of(key, &mut batch);
            if self.locate_and_keep(key)?.is_none() {
                packs.append(
                    (key, pack_file::head(key, block), block),
                    (Use::Held, Source::Stored),
                    &mut None,
                    &mut batch,
                )?;
            }
        }
        packs.commit(batch, Durability::Flushed)?;
        drop((packs, blocks));
        self.log.blocks.write().clear();
        // Or else a start would bring back blocks that were collected since.
        let zeros = vec![0; std::mem::take(&mut file.end)];
        file.write(&zeros)
    }
}
