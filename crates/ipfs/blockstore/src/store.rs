//! The node's files: *packs*, to which blocks are appended, and an *index*, which says where each block is. Every method
//! may block on the disk.
//!
//! Three rules make a crash harmless:
//! * A pack is synced before the index points into it.
//! * The index is synced before a pack that it pointed into is deleted.
//! * What the index does not know of is read from the packs at the next start.

mod adoption;
mod cached_reads;
mod cancel;
mod catch_up;
mod changes;
mod collect;
mod compact;
mod copy_check;
mod counts;
mod disk;
mod disk_admin;
mod disk_list;
mod disk_marker;
mod disks;
mod drain;
mod forecast;
mod keep;
mod ledger;
mod lost;
mod marks;
mod old_garbage;
mod open;
mod pack_copy;
mod pack_file;
mod pack_scan;
mod packs;
mod pending_upkeep;
mod pins;
mod prefetch;
mod presence;
mod put;
mod put_log;
mod quota;
mod resolve;
mod root_copies;
mod roots;
mod rows;
mod space;
mod stamp_file;
mod stamping;
mod survey;
mod unclaimed;
mod unshared;
mod upkeep;
mod uploads;
mod verification;
mod walk;
mod wanted;

pub(crate) use cancel::Cancel;
pub(crate) use changes::Change;
pub use copy_check::CheckedCopy;
pub use disk_list::{FoundDisks, find_disks};
pub use open::check_format;
pub use pack_copy::back_up;
pub(crate) use put::Put;
pub(crate) use rows::NodePin;
pub(crate) use space::Need;
pub use space::NodeFigures;
pub(crate) use uploads::Upload;
pub(crate) use wanted::LastCopyQuestion;

use crate::NodeConfig;
use bytes::Bytes;
use cluster_core::{
    ErrorChain,
    ports::{
        Datastore,
        datastore::{Batch, Cursor, Durability, MAX_PAGE, Row, StoreError, Tree},
        ipfs_connector::IpfsError,
    },
};
use cluster_unixfs::{LongCid, cid_format};
use collect::Collection;
use disk::Disk;
use disks::Disks;
use packs::Packs;
use parking_lot::{Mutex, MutexGuard};
use pending_upkeep::PendingUpkeep;
use pins::Pinning;
use put_log::PutLog;
use rows::Pack;
use rows::{LOCATIONS, Location, META};
use space::Space;
use std::{path::Path, sync::Arc};
use uploads::Uploads;

const PACKS_FOLDER: &str = "packs";
const INDEX: &str = "index";

pub(crate) type Result<T> = std::result::Result<T, IpfsError>;

pub(crate) struct BlockStore {
    pub(crate) config: NodeConfig,
    index: Arc<dyn Datastore>,
    pub(crate) disks: Arc<Disks>,
    /// Held by whoever writes to a pack or to the index.
    packs: Mutex<Packs>,
    log: PutLog,
    cached_reads: cached_reads::CachedReads,
    space: Arc<Space>,
    /// Also held by whoever changes a pin.
    pinning: Mutex<Pinning>,
    uploads: Uploads,
    /// The collection that is running, if any.
    collection: Mutex<Option<Arc<Collection>>>,
    due: PendingUpkeep,
    wanted: wanted::Wanted,
    stamping: stamping::Stamping,
}

impl BlockStore {
    pub(crate) fn close(&self) -> Result<()> {
        self.check_answers()?;
        self.close_log();
        self.close_stamps();
        // Only so that the next start need not list the packs.
        _ = self.commit(Batch::new(), Durability::Lazy);
        let _packs = self.packs.lock();
        self.index.close().map_err(index_failed)
    }

    /// Fails while the disk of the index hangs.
    pub(crate) fn check_answers(&self) -> Result<()> {
        let home = &self.disks.home;
        if *home.hangs.borrow() { Err(file_failed(&home.config.folder, &home.hang_error())) } else { Ok(()) }
    }

    pub(crate) fn epoch(&self) -> Option<u64> {
        self.check_answers().ok().map(|()| self.disks.epoch())
    }

    pub(crate) fn has(&self, cid: &LongCid) -> Result<bool> {
        let key = rows::key_of(cid);
        Ok(cid_format::inlined(cid).is_some() || self.log.get(&key).is_some() || self.locate(&key)?.is_some())
    }

    pub(crate) fn get(&self, cid: &LongCid) -> Result<Option<Bytes>> {
        Ok(self.find(cid)?.map(|(block, _)| block))
    }

    /// Also returns where the index had the block, unless it is inlined or in the put log.
    fn find(&self, cid: &LongCid) -> Result<Option<(Bytes, Option<Location>)>> {
        if let Some(inlined) = cid_format::inlined(cid) {
            return Ok(Some((Bytes::copy_from_slice(inlined), None)));
        }
        let key = rows::key_of(cid);
        if let Some(logged) = self.log.get(&key) {
            return Ok(Some((logged, None)));
        }
        let Some(location) = self.locate(&key)? else { return Ok(None) };
        Ok(self.read(&key, location)?.map(|block| (block, Some(location))))
    }

    pub(crate) fn get_many(&self, cids: &[LongCid], bytes: usize) -> Result<Vec<Bytes>> {
        let mut blocks = Vec::new();
        let mut read = 0;
        for cid in cids {
            let Some(block) = self.get(cid)? else { break };
            read += block.len();
            blocks.push(block);
            if read >= bytes {
                break;
            }
        }
        Ok(blocks)
    }

    /// Returns whether a block is in the index, as a dag-pb node without links.
    pub(crate) fn has_leaf(&self, cid: &LongCid) -> Result<bool> {
        Ok(self.locate(&rows::key_of(cid))?.is_some_and(|location| location.is_leaf))
    }

    pub(crate) fn blocks_after(&self, last: Option<&cid::Cid>) -> Result<Vec<cid::Cid>> {
        let cursor = last.into_iter().fold(Cursor::all(LOCATIONS), |all, last| all.after(rows::key_of(last)));
        for page in pages(&*self.index, cursor, MAX_PAGE) {
            let short = |(key, _): &Row| cid_format::shorten(&rows::cid_of(key).ok()?);
            let cids: Vec<_> = page?.iter().filter_map(short).collect();
            if !cids.is_empty() {
                return Ok(cids);
            }
        }
        Ok(Vec::new())
    }

    /// A block on a disk that is out of service is hidden: it counts as missing, but stays in the index.
    fn locate(&self, key: &[u8]) -> Result<Option<Location>> {
        let location = indexed_location(&*self.index, key)?;
        let pack = location
            .filter(|_| self.disks.hides_packs())
            .map(|at| packs::stored(&*self.index, at.pack))
            .transpose()?
            .flatten();
        Ok(location.filter(|_| pack.is_none_or(|pack| self.disks.with_id(pack.disk).is_some())))
    }

    /// Returns whether a block that counts as missing is on a disk that is out of service.
    fn is_hidden(&self, missing: &LongCid) -> Result<bool> {
        Ok(self.disks.hides_packs() && indexed_location(&*self.index, &rows::key_of(missing))?.is_some())
    }

    /// Returns whether a block that counts as missing is on a disk that is expected back.
    fn is_late(&self, missing: &LongCid) -> Result<bool> {
        let late = self.disks.late();
        if !late.is_empty()
            && let Some(at) = indexed_location(&*self.index, &rows::key_of(missing))?
        {
            return Ok(packs::stored(&*self.index, at.pack)?.is_some_and(|pack| late.contains(&pack.disk)));
        }
        Ok(false)
    }

    /// Returns the disk of a pack, if it is in service.
    fn disk_of(&self, pack: u64) -> Result<Option<&Arc<Disk>>> {
        if self.disks.is_single() && !self.disks.hides_packs() {
            return Ok(Some(&self.disks.home));
        }
        Ok(packs::stored(&*self.index, pack)?.and_then(|pack| self.disks.with_id(pack.disk)))
    }

    pub(crate) fn disk_with(&self, cid: &LongCid) -> Result<Option<Arc<Disk>>> {
        self.locate(&rows::key_of(cid))?.map_or(Ok(None), |at| Ok(self.disk_of(at.pack)?.cloned()))
    }

    /// Lists committed packs, in the order of their numbers.
    fn packs_where(&self, is_wanted: impl Fn(&Pack) -> bool) -> Result<Vec<(u64, Pack)>> {
        packs::after(&*self.index, 0, MAX_PAGE)
            .filter(|found| found.as_ref().map_or(true, |(_, pack)| is_wanted(pack)))
            .collect()
    }

    /// Lists the packs in service that have blocks which no counted pin needs.
    fn loose_packs(&self) -> Result<Vec<(u64, Pack)>> {
        self.packs_where(|pack| {
            pack.live_blocks > pack.pinned_blocks && self.disks.with_id(pack.disk).is_some()
        })
    }

    fn read_record(&self, key: &[u8], location: Location) -> Result<Option<Bytes>> {
        self.disk_of(location.pack)?
            .map_or(Ok(None), |disk| pack_file::read(disk, disk::Io::Read(location.pack), key, location))
            .inspect_err(|_| _ = self.due.unreadable.lock().insert(location.pack, key.to_vec()))
    }

    /// Reads the block that was at `location` a moment ago. A damaged block is dropped, and then counts as missing.
    fn read(&self, key: &[u8], mut location: Location) -> Result<Option<Bytes>> {
        loop {
            if let Some(block) = self.read_record(key, location)? {
                return Ok(Some(block));
            }
            let mut packs = self.packs()?;
            match self.locate(key)? {
                Some(now) if now == location => return self.lose(&mut packs, key, location).map(|()| None),
                // A collection has moved or removed it.
                Some(now) => location = now,
                None => return Ok(None),
            }
        }
    }

    /// Comes before a block is stored, so that adding content again repairs it.
    fn drop_if_damaged(&self, key: &[u8]) -> Result<()> {
        self.locate(key)?.map_or(Ok(()), |location| self.read(key, location).map(drop))
    }

    /// Locks the packs. After a failed write, first reloads their state from the index.
    fn packs(&self) -> Result<MutexGuard<'_, Packs>> {
        let mut packs = self.packs.lock();
        packs.recover()?;
        Ok(packs)
    }

    /// Commits rows other than those of packs and locations. This goes through the packs too, because any failed write
    /// may undo their last commits.
    fn commit(&self, batch: Batch, durability: Durability) -> Result<()> {
        self.packs()?.commit(batch, durability)
    }

    fn row(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.index.snapshot().and_then(|view| view.get(tree, key)).map_err(index_failed)
    }
}

/// Returns where the index says that a block is, also on a disk that is out of service.
fn indexed_location(index: &dyn Datastore, key: &[u8]) -> Result<Option<Location>> {
    let row = index.snapshot().and_then(|view| view.get(LOCATIONS, key)).map_err(index_failed)?;
    row.map(|row| Location::decode(&row)).transpose()
}

fn disk_failed() -> IpfsError {
    IpfsError::Storage {
        cause: "a disk has failed; the operator sees it in `cluster-ctl disks ls`".to_owned(),
    }
}

/// Reads the row of [`META`] with this `name`, whose value is a number.
fn meta_number(index: &dyn Datastore, name: &[u8]) -> Result<Option<u64>> {
    let row = index.snapshot().and_then(|view| view.get(META, name)).map_err(index_failed)?;
    row.map(|row| rows::decode(&row, |row| row.int())).transpose()
}

/// Reads the rows of `cursor`, `page` at a time. No snapshot is held between two pages.
fn pages(index: &dyn Datastore, mut cursor: Cursor, page: usize) -> impl Iterator<Item = Result<Vec<Row>>> {
    std::iter::from_fn(move || {
        (!cursor.is_done()).then(|| cursor.next_page(index, page).map_err(index_failed))
    })
}

/// Reads all rows of `cursor`. Use it only where these are few.
fn all_rows(index: &dyn Datastore, cursor: Cursor) -> Result<Vec<Row>> {
    Ok(pages(index, cursor, MAX_PAGE).collect::<Result<Vec<_>>>()?.concat())
}

pub(crate) fn failed(error: impl std::error::Error + 'static) -> IpfsError {
    IpfsError::Storage { cause: ErrorChain(&error).to_string() }
}

fn file_failed(path: &Path, error: &std::io::Error) -> IpfsError {
    IpfsError::Storage { cause: format!("{}: {error}", path.display()) }.unless_full(error)
}

/// Converts an error of the index. If that is damaged, also has the next start build it again.
fn index_failed(error: StoreError) -> IpfsError {
    match error {
        // The error's own advice is for the pinset's store.
        StoreError::Damaged { path, detail } => {
            let why = format!("its index is damaged at {} ({detail})", path.display());
            open::condemn_index(&path, &why)
        }
        StoreError::DiskFull { path } => {
            IpfsError::DiskFull { cause: format!("cannot write to {}", path.display()) }
        }
        StoreError::Io { action, path, source } => {
            IpfsError::Storage { cause: format!("cannot {action} {}: {source}", path.display()) }
                .unless_full(&source)
        }
        other => failed(other),
    }
}
