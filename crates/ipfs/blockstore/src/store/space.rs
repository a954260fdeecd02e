//! How much space the node uses, and how much more it may use (reference/embedded-node.md#space).

use super::disks::Disks;
use super::{BlockStore, Result, index_failed};
use crate::NodeConfig;
use cluster_core::disk::DiskStatus;
use cluster_core::ports::{
    Datastore,
    ipfs_connector::{IpfsError, RepoStat},
};
use std::sync::Arc;
use std::sync::atomic::{
    AtomicU64,
    Ordering::{Relaxed, SeqCst},
};

const MIB: u64 = 1 << 20;

/// What a row may take in the index at most, while it is both in the journal and in tables.
const ROW_BYTES: u64 = 256;

/// How much the node stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeFigures {
    /// Number of blocks.
    pub blocks: u64,
    /// Bytes of packs and index.
    pub bytes: u64,
    /// Bytes of the blocks that were found, and that nothing needs. They are neither garbage nor free space.
    pub unclaimed_bytes: u64,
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
    disks: Arc<Disks>,
    pub(super) limit: u64,
    /// The size of the index when it was last measured, and an estimate of what was added since.
    index_bytes: AtomicU64,
    index_growth: AtomicU64,
    damaged_blocks: AtomicU64,
}

impl Space {
    pub(super) fn new(config: &NodeConfig, disks: Arc<Disks>, index: &dyn Datastore) -> Result<Self> {
        let space = Self {
            disks,
            limit: config.storage_max.unwrap_or(u64::MAX),
            index_bytes: AtomicU64::default(),
            index_growth: AtomicU64::default(),
            damaged_blocks: AtomicU64::default(),
        };
        space.measure_index(index)?;
        Ok(space)
    }

    /// Compaction needs room for a copy of one pack, so a small store has small packs.
    pub(super) fn pack_size(&self) -> u64 {
        (self.limit.min(self.disks.largest()) / 64).clamp(4 * MIB, 256 * MIB)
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
        _ = self.index_growth.try_update(Relaxed, Relaxed, |now| Some(now.saturating_sub(growth)));
        Ok(())
    }

    fn used(&self) -> u64 {
        self.disks.sum(|disk| disk.bytes) + self.index_bytes.load(Relaxed) + self.index_growth.load(Relaxed)
    }

    /// Returns what is used, and what uploads may use at most.
    pub(super) fn used_and_limit(&self) -> Result<(u64, u64)> {
        let used = self.used();
        let room = self.disks.room()?;
        Ok((used, self.limit.min(used + room).saturating_sub(self.reserve())))
    }

    /// Returns how many more bytes `storage_max` allows. Touches no disk.
    pub(super) fn left_below_limit(&self) -> u64 {
        self.limit.saturating_sub(self.reserve() + self.used())
    }

    /// A collection must always be able to copy one pack, and to write its changes to the index.
    fn reserve(&self) -> u64 {
        let largest_pack = self.disks.totals.lock().values().map(|disk| disk.largest).max().unwrap_or(0);
        largest_pack.max(self.pack_size()) + self.pack_size()
    }

    /// Returns how many bytes must be freed before there is room for `need`.
    pub(super) fn shortfall(&self, index: &dyn Datastore, need: Need) -> Result<u64> {
        if self.index_growth.load(Relaxed) > self.pack_size() / 4 {
            self.measure_index(index)?;
        }
        let (used, limit) = self.used_and_limit()?;
        // Content that is stored already needs only rows, and may take a little of the reserve for them.
        let of_reserve = if need.bytes == 0 { self.pack_size() / 2 } else { 0 };
        Ok((used + need.bytes + need.blocks * ROW_BYTES).saturating_sub(limit + of_reserve))
    }

    /// Like [`Space::shortfall`], but estimates nothing, because content is deleted for it.
    pub(super) fn measured_shortfall(&self, index: &dyn Datastore, need: Need) -> Result<u64> {
        self.measure_index(index).and_then(|()| self.shortfall(index, need))
    }

    /// Returns whether the disk has room for `need`, if that may take all reserves.
    pub(super) fn fits_on_disk(&self, need: Need) -> Result<bool> {
        self.disks.measure_home().map(|available| available >= need.bytes + need.blocks * ROW_BYTES)
    }

    /// Returns whether half of the reserve is gone, as when the limit was lowered or others have filled the disk.
    pub(super) fn is_overdrawn(&self) -> Result<bool> {
        self.used_and_limit().map(|(used, limit)| used > limit + self.pack_size())
    }
}

impl BlockStore {
    pub(crate) fn figures(&self) -> NodeFigures {
        let space = &self.space;
        NodeFigures {
            blocks: self.disks.sum(|disk| disk.live_blocks),
            bytes: space.used(),
            unclaimed_bytes: self.disks.sum(|disk| disk.unclaimed_bytes),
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
        let garbage = self.collectable_bytes()?;
        let (used, limit) = self.space.used_and_limit()?;
        let repo_size = used.saturating_sub(garbage);
        Ok(RepoStat { repo_size, storage_max: limit.max(repo_size) })
    }

    /// Returns about how many bytes a collection would free now.
    pub(super) fn collectable_bytes(&self) -> Result<u64> {
        if self.due.is_blocked.load(SeqCst) || self.needs_recount()? || self.has_unknown_pins()? {
            return Ok(0);
        }
        Ok(self.disks.targets().map(|disk| self.disks.totals_of(disk.id).garbage_bytes).sum())
    }

    /// Returns the error for a batch that has no room.
    pub(crate) fn no_space(&self) -> IpfsError {
        if !self.disks.is_single() && self.disks.targets().next().is_none() {
            return IpfsError::NoSpaceWithFailedDisk;
        }
        let unclaimed = self.figures().unclaimed_bytes;
        self.space.used_and_limit().map_or_else(
            |error| error,
            |(used, limit)| self.unless_disk_failed(IpfsError::NoSpace { used, limit, unclaimed }),
        )
    }

    /// Replaces an `error` that advises unpinning, if a disk is over its quota or has failed.
    pub(super) fn unless_disk_failed(&self, error: IpfsError) -> IpfsError {
        if let Some(cause) = self
            .disks
            .in_service()
            .find_map(|(_, disk)| Some(disk.state.lock().quota.as_ref()?.cause.clone()))
        {
            return IpfsError::DiskFull { cause };
        }
        let has_failed = self.disk_reports().iter().any(|disk| disk.status == DiskStatus::Failed);
        if has_failed { IpfsError::NoSpaceWithFailedDisk } else { error }
    }
}
