//! Compares the packs on a disk with the index. A folder with many packs is listed only if its version says that files have come
//! or gone (reference/embedded-node.md#when-files-vanish).

use super::{
    BlockStore, Result,
    disk::{Disk, Io},
    file_failed, ledger, pack_file, packs,
    rows::Pack,
};
use cluster_core::{
    garbage::BlockOrigin,
    ports::datastore::{Batch, Durability},
};
use std::{collections::BTreeMap, io, ops::Range, path::Path, sync::Arc};

/// So many packs are cheap to look at, also on a spinning disk.
pub(super) const FEW_PACKS: usize = 128;

/// How a disk differs from the index.
pub(super) struct Survey {
    pub(super) id: u64,
    pub(super) disk: Arc<Disk>,
    pub(super) version: u64,
    /// The packs that the index does not know to their end, and the bytes that it lacks of each.
    pub(super) unknown: Vec<(u64, Range<u64>)>,
    /// The packs that are missing or too short, with their lengths.
    pub(super) short: Vec<(u64, u64)>,
    /// The bytes that the index knows on the disk, and those that it does not.
    pub(super) bytes: u64,
    /// The origin of the blocks that the index does not know.
    pub(super) origin: BlockOrigin,
}

pub(super) fn look_up<T: Send + 'static>(
    disk: &Arc<Disk>,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T> {
    // On an empty mount point, every pack would seem to be deleted.
    let found = disk.run(Io::Lookup, |disk| work(&disk.packs).and_then(|found| disk.probe().map(|()| found)));
    found.map_err(|error| file_failed(&disk.packs, &error))
}

pub(super) fn lengths(disk: &Arc<Disk>, numbers: &[u64]) -> Result<BTreeMap<u64, u64>> {
    let mut all = BTreeMap::new();
    for numbers in numbers.chunks(FEW_PACKS).map(<[u64]>::to_vec) {
        all.extend(look_up(disk, |folder| Ok(pack_file::lengths(folder, numbers)))?);
    }
    Ok(all)
}

impl BlockStore {
    /// Nothing may write to the disk meanwhile. Notes the packs that the operator has moved here from another disk.
    pub(super) fn survey(&self, id: u64, disk: &Arc<Disk>) -> Result<Survey> {
        let totals = self.disks.totals_of(id);
        let version = look_up(disk, pack_file::folder_version)?;
        let is_unchanged = totals.packs > FEW_PACKS as u64 && totals.version == version && !totals.is_dirty;
        let found = lengths(
            disk,
            &if is_unchanged { vec![totals.last] } else { look_up(disk, pack_file::numbers)? },
        )?;
        let mut unknown = Vec::new();
        let mut short = Vec::new();
        let mut known = 0;
        for (&number, &length) in &found {
            self.packs.lock().reserve_number(number);
            match packs::stored(&*self.index, number)? {
                Some(pack) if pack.disk == id => {
                    known += 1;
                    unknown.extend((pack.bytes < length).then_some((number, pack.bytes..length)));
                    short.extend((length < pack.bytes).then_some((number, length)));
                }
                Some(pack) if pack.bytes == length && self.has_moved(number, pack, disk)? => {
                    let mut packs = self.packs()?;
                    let moved = packs.get(number)?.map(|pack| Pack { disk: id, ..pack });
                    packs.set(number, moved).and_then(|()| packs.commit(Batch::new(), Durability::Lazy))?;
                }
                _ => unknown.push((number, 0..length)),
            }
        }
        if !is_unchanged && known < totals.packs {
            let own = self.packs_where(|pack| pack.disk == id)?.into_iter();
            short
                .extend(own.filter(|(number, _)| !found.contains_key(number)).map(|(number, _)| (number, 0)));
        }
        let unknown_bytes: u64 = unknown.iter().map(|(_, part)| part.end - part.start).sum();
        let bytes = self.disks.totals_of(id).bytes + unknown_bytes;
        let origin = self.origin_on(disk, bytes, found.keys().next_back().copied().unwrap_or(0))?;
        Ok(Survey { id, disk: disk.clone(), version, unknown, short, bytes, origin })
    }

    /// Returns whether the file on `to` is the pack that the index knows, and its old disk no longer offers it.
    fn has_moved(&self, number: u64, pack: Pack, to: &Arc<Disk>) -> Result<bool> {
        if let Some(old) = self.disks.with_id(pack.disk)
            && !lengths(old, &[number])?.is_empty()
        {
            return Ok(false);
        }
        let Some((place, entry)) = ledger::of_pack(&*self.index, number)?.pop() else { return Ok(false) };
        let key =
            look_up(to, move |folder| Ok(pack_file::keys(folder, number, [entry.offset].into_iter()).pop()))?;
        let location = key.map(|key| super::indexed_location(&*self.index, &key)).transpose()?.flatten();
        Ok(location.is_some_and(|location| location.place() == place))
    }

    /// Returns whether the index both points to bytes that are not there, and lacks bytes that are. Packs were then
    /// compacted between the two, and what the index says of blocks and pins is of another time.
    pub(super) fn is_outdated(&self, surveys: &[Survey]) -> Result<bool> {
        for survey in surveys.iter().filter(|_| surveys.iter().any(|any| !any.unknown.is_empty())) {
            for &(number, length) in &survey.short {
                if packs::stored(&*self.index, number)?.is_some_and(|pack| pack.disk == survey.id)
                    && ledger::of_pack(&*self.index, number)?
                        .iter()
                        .any(|(_, entry)| entry.offset + entry.size > length)
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
