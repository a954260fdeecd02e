//! How much space the node uses, and how much more it may use (reference/embedded-node.md#space).

use super::{BlockStore, Result, file_failed, index_failed, rows::Pack};
use crate::NodeConfig;
use cluster_core::ports::{
    Datastore,
    ipfs_connector::{IpfsError, RepoStat},
};
use std::{
    path::{Path, PathBuf},
    sync::atomic::{
        AtomicU64,
        Ordering::{Relaxed, SeqCst},
    },
};

const MIB: u64 = 1 << 20;

/// What a row may take in the index at most, while it is both in the journal and in tables.
const ROW_BYTES: u64 = 256;

/// Left free on the disk, beside the room for compaction: the pinset's store often shares the disk, and must go on.
const DISK_RESERVE: u64 = 64 * MIB;

/// How much the node stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeFigures {
    /// Number of blocks.
    pub blocks: u64,
    /// Bytes of packs and index.
    pub bytes: u64,
    /// Number of damaged blocks that were found since the start.
    pub damaged_blocks: u64,
}

/// The room that a batch of blocks needs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Need {
    pub(super) blocks: u64,
    /// Bytes of the blocks that are not stored yet.
    pub(super) bytes: u64,
    /// Bytes of all its blocks.
    pub(super) given: u64,
}

pub(super) struct Space {
    folder: PathBuf,
    limit: u64,
    pack_size: u64,
    /// Larger than `pack_size` if the limit was lowered.
    largest_pack: AtomicU64,
    blocks: AtomicU64,
    pack_bytes: AtomicU64,
    /// The size of the index when it was last measured, and an estimate of what was added since.
    index_bytes: AtomicU64,
    index_growth: AtomicU64,
    damaged_blocks: AtomicU64,
}

impl Space {
    pub(super) fn new(config: &NodeConfig, index: &dyn Datastore) -> Result<Self> {
        let (limit, (disk_size, _)) = (config.storage_max.unwrap_or(u64::MAX), disk(&config.folder)?);
        let space = Self {
            folder: config.folder.clone(),
            limit,
            // Compaction needs room for a copy of one pack, so a small store has small packs.
            pack_size: (limit.min(disk_size) / 64).clamp(4 * MIB, 256 * MIB),
            largest_pack: AtomicU64::default(),
            blocks: AtomicU64::default(),
            pack_bytes: AtomicU64::default(),
            index_bytes: AtomicU64::default(),
            index_growth: AtomicU64::default(),
            damaged_blocks: AtomicU64::default(),
        };
        space.measure_index(index)?;
        Ok(space)
    }

    pub(super) fn pack_size(&self) -> u64 {
        self.pack_size
    }

    pub(super) fn set_packs<'a>(&self, packs: impl Iterator<Item = &'a Pack> + Clone) {
        self.blocks.store(packs.clone().map(|pack| pack.live_blocks).sum(), Relaxed);
        self.largest_pack.store(packs.clone().map(|pack| pack.bytes).max().unwrap_or(0), Relaxed);
        self.pack_bytes.store(packs.map(|pack| pack.bytes).sum(), Relaxed);
    }

    pub(super) fn add(&self, blocks: i64, pack_bytes: i64) {
        // Adding wraps around, so that a negative number subtracts.
        self.blocks.fetch_add(blocks.cast_unsigned(), Relaxed);
        self.pack_bytes.fetch_add(pack_bytes.cast_unsigned(), Relaxed);
    }

    pub(super) fn add_index_rows(&self, rows: usize) {
        self.index_growth.fetch_add(rows as u64 * ROW_BYTES, Relaxed);
    }

    pub(super) fn count_damage(&self) {
        self.damaged_blocks.fetch_add(1, Relaxed);
    }

    fn measure_index(&self, index: &dyn Datastore) -> Result<()> {
        let growth = self.index_growth.load(Relaxed);
        self.index_bytes.store(index.disk_usage().map_err(index_failed)?, Relaxed);
        _ = self.index_growth.fetch_update(Relaxed, Relaxed, |now| Some(now.saturating_sub(growth)));
        Ok(())
    }

    fn used(&self) -> u64 {
        [&self.pack_bytes, &self.index_bytes, &self.index_growth]
            .map(|bytes| bytes.load(Relaxed))
            .iter()
            .sum()
    }

    /// Returns what is used, and what uploads may use at most.
    pub(super) fn used_and_limit(&self) -> Result<(u64, u64)> {
        let (used, (_, available)) = (self.used(), disk(&self.folder)?);
        // A collection must always be able to copy one pack, and to write its changes to the index.
        let reserve = self.largest_pack.load(Relaxed).max(self.pack_size) + self.pack_size;
        Ok((used, self.limit.min(used + available.saturating_sub(DISK_RESERVE)).saturating_sub(reserve)))
    }

    /// Returns how many bytes must be freed before there is room for `need`.
    pub(super) fn shortfall(&self, index: &dyn Datastore, need: Need) -> Result<u64> {
        if self.index_growth.load(Relaxed) > self.pack_size / 4 {
            self.measure_index(index)?;
        }
        let (used, limit) = self.used_and_limit()?;
        // Content that is stored already needs only rows, and may take a little of the reserve for them.
        let of_reserve = if need.bytes == 0 { self.pack_size / 2 } else { 0 };
        Ok((used + need.bytes + need.blocks * ROW_BYTES).saturating_sub(limit + of_reserve))
    }

    /// Like [`Space::shortfall`], but estimates nothing, because content is deleted for it.
    pub(super) fn measured_shortfall(&self, index: &dyn Datastore, need: Need) -> Result<u64> {
        self.measure_index(index).and_then(|()| self.shortfall(index, need))
    }

    /// Returns whether the disk has room for `need`, if that may take all reserves.
    pub(super) fn fits_on_disk(&self, need: Need) -> Result<bool> {
        disk(&self.folder).map(|(_, available)| available >= need.bytes + need.blocks * ROW_BYTES)
    }

    /// Returns whether half of the reserve is gone, as when the limit was lowered or others have filled the disk.
    pub(super) fn is_overdrawn(&self) -> Result<bool> {
        self.used_and_limit().map(|(used, limit)| used > limit + self.pack_size)
    }
}

/// Returns the size of the disk that holds `folder`, and how many bytes are available on it.
fn disk(folder: &Path) -> Result<(u64, u64)> {
    let disk = rustix::fs::statvfs(folder).map_err(|error| file_failed(folder, &error.into()))?;
    let available =
        if disk.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY) { 0 } else { disk.f_bavail };
    Ok((disk.f_blocks.saturating_mul(disk.f_frsize), available.saturating_mul(disk.f_frsize)))
}

impl BlockStore {
    pub(crate) fn figures(&self) -> NodeFigures {
        let space = &self.space;
        NodeFigures {
            blocks: space.blocks.load(Relaxed),
            bytes: space.used(),
            damaged_blocks: space.damaged_blocks.load(Relaxed),
        }
    }

    /// Garbage counts as free: it goes as soon as somebody asks for its space, and nobody asks a full peer.
    pub(crate) fn repo_stat(&self) -> Result<RepoStat> {
        self.check_folder()?;
        // The upkeep reports a failure.
        _ = self.empty_log();
        self.release_aborted();
        self.space.measure_index(&*self.index)?;
        let (garbage, (used, limit)) = (self.collectable_bytes()?, self.space.used_and_limit()?);
        let repo_size = used.saturating_sub(garbage);
        Ok(RepoStat { repo_size, storage_max: limit.max(repo_size) })
    }

    /// Returns about how many bytes a collection would free now.
    pub(super) fn collectable_bytes(&self) -> Result<u64> {
        if self.due.is_blocked.load(SeqCst) || self.needs_recount()? || self.unknown_pins()?.is_some() {
            return Ok(0);
        }
        Ok(self.packs.lock().all().values().map(|pack| pack.unpinned_bytes + pack.dead_bytes()).sum())
    }

    /// Returns the error for a batch that has no room.
    pub(crate) fn no_space(&self) -> IpfsError {
        self.space
            .used_and_limit()
            .map_or_else(|error| error, |(used, limit)| IpfsError::NoSpace { used, limit })
    }
}
