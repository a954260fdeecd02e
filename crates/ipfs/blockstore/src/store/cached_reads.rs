//! Reads a small block on the caller's thread, if the node has read it before and the kernel's page cache still has it.
//! That saves the two switches of threads, which cost more than the read. Nothing here waits for a disk, so the index is
//! not asked: the locations are remembered.

use super::{
    BlockStore, Result, pack_file,
    rows::{self, Location},
};
use bytes::Bytes;
use cluster_unixfs::LongCid;
use parking_lot::RwLock;
use std::{collections::HashMap, path::Path, sync::Arc};

/// A larger block would hold up the other tasks of the thread.
const MAX_BLOCK: u64 = 256 << 10;

/// They take about 8 MiB. When there are more, all are forgotten.
const MAX_LOCATIONS: usize = 57_000;

#[derive(Default)]
pub(super) struct CachedReads(RwLock<Known>);

#[derive(Default)]
struct Known {
    /// The [epoch](crate::Node::epoch) in which the locations are valid.
    epoch: u64,
    locations: HashMap<Vec<u8>, Location>,
    /// `None` if a pack's file system cannot read without waiting. There, as with NFS or FUSE, even opening it may hang.
    packs: HashMap<u64, Option<Arc<Path>>>,
}

impl BlockStore {
    /// Never blocks. After `None`, the caller must use [`BlockStore::get_and_remember`], which also deals with damage.
    pub(crate) fn get_if_cached(&self, cid: &LongCid) -> Option<Bytes> {
        let key = rows::key_of(cid);
        let known = self.cached_reads.0.try_read()?;
        let location = *known.locations.get(&key).filter(|_| Some(known.epoch) == self.epoch())?;
        let path = known.packs.get(&location.pack)?.clone()?;
        drop(known);
        let length = pack_file::record_length(&key, location.length) as usize;
        pack_file::block_in(read_without_waiting(&path, location.offset, length)?, &key)
    }

    pub(crate) fn get_and_remember(&self, cid: &LongCid) -> Result<Option<Bytes>> {
        // First, so that a removal during the read outdates the location.
        let epoch = self.disks.epoch();
        let Some((block, location)) = self.find(cid)? else { return Ok(None) };
        if let Some(location) = location.filter(|location| location.length <= MAX_BLOCK) {
            self.remember(rows::key_of(cid), location, epoch);
        }
        Ok(Some(block))
    }

    fn remember(&self, key: Vec<u8>, location: Location, epoch: u64) {
        let known = self.cached_reads.0.read();
        // After an outage, the pack may be at another path.
        let tried = known.packs.get(&location.pack).filter(|_| known.epoch == epoch).cloned();
        drop(known);
        let path = tried.unwrap_or_else(|| {
            let path = pack_file::path(&self.disk_of(location.pack).ok()??.packs, location.pack);
            read_without_waiting(&path, location.offset, 1).map(|_| path.into())
        });
        let mut known = self.cached_reads.0.write();
        if known.epoch < epoch || known.locations.len() >= MAX_LOCATIONS {
            *known = Known { epoch, ..Known::default() };
        } else if known.epoch > epoch {
            return;
        }
        known.locations.extend(path.is_some().then_some((key, location)));
        known.packs.insert(location.pack, path);
    }
}

/// Fails unless the kernel has the whole path and all the bytes in memory. No file stays open, so that a disk can be unmounted.
#[cfg(target_os = "linux")]
fn read_without_waiting(path: &Path, offset: u64, length: usize) -> Option<Vec<u8>> {
    use rustix::{
        fs::{CWD, Mode, OFlags, ResolveFlags, openat2},
        io::{ReadWriteFlags, preadv2},
    };
    // Updating the time of access may wait for the journal.
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | OFlags::NOATIME;
    let file = openat2(CWD, path, flags, Mode::empty(), ResolveFlags::CACHED).ok()?;
    let mut bytes = vec![0; length];
    let read = preadv2(file, &mut [std::io::IoSliceMut::new(&mut bytes)], offset, ReadWriteFlags::NOWAIT);
    (read == Ok(length)).then_some(bytes)
}

#[cfg(not(target_os = "linux"))]
fn read_without_waiting(_: &Path, _: u64, _: usize) -> Option<Vec<u8>> {
    None
}
