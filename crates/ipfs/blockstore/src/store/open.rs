//! Opens the node's folder. The packs outrank the index: one that cannot be used is set aside, and built again
//! (reference/embedded-node.md#rebuilding-the-index).

use super::{
    BlockStore, INDEX, PACKS_FOLDER, Result, failed, file_failed, index_failed,
    ledger::{Entry, Ledger, Source, Use},
    pack_file,
    packs::Packs,
    pages,
    pending_upkeep::PendingUpkeep,
    put_log::PutLog,
    rows::{self, FORMAT, LEDGER, LOCATIONS, LOST, Location, META, PINS, RECOUNT, UNCOUNTED, UPLOADS},
    space::Space,
    stamping::Stamping,
    uploads::Uploads,
};
use super::{catch_up::unless_disk_fails, disks::Disks};
use crate::NodeConfig;
use cluster_core::ports::{
    Datastore,
    datastore::{Batch, Cursor, Durability, MAX_PAGE, StoreError},
    ipfs_connector::IpfsError,
};
use cluster_runtime::Sorter;
use parking_lot::Mutex;
use std::sync::atomic::Ordering::SeqCst;
use std::{fs, io, path::Path, sync::Arc};

/// The number of the format of the node's files (reference/embedded-node.md#files).
const FORMAT_NUMBER: u8 = 5;

/// Where an index that was set aside stays until the pins are known.
const OLD_INDEX: &str = "index.old";

/// A file in the index's folder that says why the index must not be used again.
const CONDEMNED: &str = "CONDEMNED";

/// So many rows of each tree are read at the start.
const SAMPLE: usize = 256;

impl BlockStore {
    pub(crate) fn open<E: Into<StoreError>>(
        config: NodeConfig,
        open_index: impl Fn(&Path) -> std::result::Result<Arc<dyn Datastore>, E>,
    ) -> Result<Self> {
        let index = config.folder.join(INDEX);
        let old = config.folder.join(OLD_INDEX);
        let open_once = || Self::open_with(config.clone(), || open_index(&index).map_err(Into::into));
        // On a full disk, the new index needs the room of the old one.
        let open = || match open_once() {
            Err(_) if old.exists() => remove_old_index(&config.folder).and_then(|()| open_once()),
            opened => opened,
        };
        let opened = open();
        let Some(why) = fs::read_to_string(index.join(CONDEMNED)).ok().filter(|_| opened.is_err()) else {
            return opened;
        };
        tracing::warn!(target: "node", why, moved_to = %old.display(), "cannot use the index of the blocks; building it again from the packs");
        remove_old_index(&config.folder)?;
        let moved = fs::rename(&index, &old).and_then(|()| cluster_runtime::sync_parent(&index));
        moved.map_err(|error| file_failed(&index, &error))?;
        open()
    }

    fn open_with(
        config: NodeConfig,
        open_index: impl FnOnce() -> std::result::Result<Arc<dyn Datastore>, StoreError>,
    ) -> Result<Self> {
        let folder = config.folder.join(PACKS_FOLDER);
        let index_folder = config.folder.join(INDEX);
        cluster_runtime::make_private_folder(&folder).map_err(|error| file_failed(&folder, &error))?;
        let index = open_index().map_err(index_failed)?;
        let format = index.snapshot().and_then(|view| view.get(META, FORMAT)).map_err(index_failed)?;
        check_format(&*index, &config.folder)?;
        if let Ok(cause) = fs::read_to_string(index_folder.join(CONDEMNED)) {
            return Err(IpfsError::Storage { cause });
        }
        read_sample(&*index).map_err(index_failed)?;
        let is_converted = format.as_deref() != Some(&[FORMAT_NUMBER]);
        if is_converted {
            let mut batch = Batch::new();
            if format.as_deref() == Some(&[1]) {
                write_ledger(&*index, &config.folder)?;
            }
            // The counts of format 2 leave out what a dag-jose block signs. An unpin would subtract it all the same.
            if matches!(format.as_deref(), Some([1 | 2])) {
                batch.put(META, RECOUNT, []);
            }
            // The totals have got another field, and are added up anew.
            batch.delete(META, rows::DISKS);
            batch.put(META, FORMAT, [FORMAT_NUMBER]);
            index.commit(batch, Durability::Flushed).map_err(index_failed)?;
        }
        let disks = Disks::open(&config)?;
        let space = Arc::new(Space::new(&config, disks.clone(), &*index)?);
        let packs = Mutex::new(Packs::open(disks.clone(), index.clone(), space.clone())?);
        let uploads = Uploads::open(&*index)?;
        let due = PendingUpkeep::new(super::meta_number(&*index, super::rows::OLD_GARBAGE)?.unwrap_or(0));
        let (pinning, collection, wanted) = Default::default();
        let log = PutLog::open(&folder)?;
        let stamping = Stamping::open(&*index, config.store_runs.clone())?;
        let store = Self {
            config,
            index,
            disks,
            packs,
            log,
            cached_reads: Default::default(),
            space,
            pinning,
            uploads,
            collection,
            due,
            wanted,
            stamping,
        };
        store.note_other_file("the node's index", &index_folder);
        let surveys = store
            .disks
            .in_service()
            .filter_map(|(id, disk)| unless_disk_fails(disk, store.survey(id, disk)).transpose());
        let mut surveys = surveys.collect::<Result<Vec<_>>>()?;
        store.note_origins(&surveys);
        if is_converted {
            store.prove_by_old_index(&mut surveys)?;
        }
        // A disk that is no longer configured has not failed, but its blocks are missing all the same.
        store.disks.shared.outages.fetch_add(store.disks.hides_packs().into(), SeqCst);
        // A full disk must not keep the content from being read. Each write tries the index again.
        if let Some(error) = store.packs().err()
            && surveys.iter().all(|survey| survey.unknown.is_empty())
            && !store.has_unknown_pins()?
            && !index_folder.join(CONDEMNED).exists()
        {
            tracing::warn!(target: "node", %error, "can read content, but not store any");
            surveys.iter().for_each(|survey| store.on_synced(survey));
            return Ok(store);
        }
        if store.is_outdated(&surveys)? {
            return Err(condemn_index(
                &index_folder,
                "its index and its packs were copied at different times",
            ));
        }
        store.doubt_earlier_rebuild(&surveys)?;
        store.doubt_older_index(&surveys)?;
        store.catch_up(surveys, true).map(|()| store)
    }
}

/// Checks the index of the node in `folder`. A damaged one passes, because it is built again.
///
/// # Errors
/// When a newer release wrote it.
pub fn check_format(index: &dyn Datastore, folder: &Path) -> Result<()> {
    let format = index.snapshot().and_then(|view| view.get(META, FORMAT)).unwrap_or_default();
    if format.as_deref().is_some_and(|format| !matches!(format, [1..=FORMAT_NUMBER])) {
        let cause = format!("a newer release wrote {}: install that release", folder.display());
        return Err(IpfsError::Storage { cause });
    }
    Ok(())
}

/// Finds damage to a small index now, which would otherwise show only when a row is needed.
fn read_sample(index: &dyn Datastore) -> std::result::Result<(), StoreError> {
    let view = index.snapshot()?;
    for tree in [LOCATIONS, LOST, LEDGER, PINS, UNCOUNTED, UPLOADS, META] {
        for (key, _) in Cursor::all(tree).next_page_of(&*view, SAMPLE)? {
            view.get(tree, &key)?;
        }
    }
    Ok(())
}

/// Writes the ledger for an index of format 1, which has none. It can be interrupted and begun again.
fn write_ledger(index: &dyn Datastore, scratch: &Path) -> Result<()> {
    tracing::info!(target: "node", "converting the index of the blocks to format {FORMAT_NUMBER}");
    let sort_failed = |error| file_failed(scratch, &error);
    let mut by_place = Sorter::<Vec<u8>>::new(scratch.to_owned());
    for page in pages(index, Cursor::all(LOCATIONS), MAX_PAGE) {
        for (key, row) in page? {
            let Location { pack, ordinal, length, .. } = Location::decode(&row)?;
            // The size is part of the key only to come along.
            let key = [pack, ordinal, pack_file::record_length(&key, length)].map(u64::to_be_bytes).concat();
            by_place.add((key, row)).map_err(sort_failed)?;
        }
    }
    let mut sorted = by_place.finish().map_err(sort_failed)?.peekable();
    while sorted.peek().is_some() {
        let mut ledger = Ledger::default();
        let mut batch = Batch::new();
        for row in sorted.by_ref().take(MAX_PAGE) {
            let (key, row) = row.map_err(failed)?;
            let location = Location::decode(&row)?;
            let size = rows::number_in(&key[2 * size_of::<u64>()..])?;
            ledger.set(
                index,
                location.place(),
                Some(Entry { offset: location.offset, size, used: Use::Held, source: Source::Stored }),
            )?;
        }
        ledger.write(&mut batch);
        index.commit(batch, Durability::Lazy).map_err(index_failed)?;
    }
    Ok(())
}

/// Has the next start set aside the index in which `path` is, and returns the error that says so.
pub(super) fn condemn_index(path: &Path, why: &str) -> IpfsError {
    let index = path.ancestors().find(|folder| folder.ends_with(INDEX));
    let advice = match index.map(|index| fs::write(index.join(CONDEMNED), why)) {
        Some(Ok(())) => "restart the peer, which then builds the index again from the packs",
        _ => {
            "stop the peer and move the folder of the index away. The next start builds it again from the packs"
        }
    };
    IpfsError::Storage { cause: format!("{why}: {advice}") }
}

pub(super) fn remove_old_index(folder: &Path) -> Result<()> {
    let old = folder.join(OLD_INDEX);
    match fs::remove_dir_all(&old) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_failed(&old, &error)),
        _ => Ok(()),
    }
}
