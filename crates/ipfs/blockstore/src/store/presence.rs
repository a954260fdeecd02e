//! Checks that the files behind the index are still there. The index is open, and would go on answering without them
//! (reference/embedded-node.md#when-files-vanish).

use super::{
    BlockStore, INDEX, Result,
    disk::{Disk, Io},
    pack_file,
    packs::{self, Packs},
    rows::Pack,
    survey::{FEW_PACKS, lengths, look_up},
};
use cluster_core::ports::ipfs_connector::{IpfsError, IpfsPin};
use cluster_unixfs::cid_format::lengthen;
use std::sync::{Arc, atomic::Ordering::SeqCst};

impl BlockStore {
    /// Fails if the node's folder was deleted or unmounted.
    pub(crate) fn check_folder(&self) -> Result<()> {
        let home = &self.disks.home;
        let index = self.config.folder.join(INDEX);
        match home.timed(Io::Lookup, || [&home.packs, &index].into_iter().find(|path| !path.is_dir())) {
            None => Ok(()),
            Some(path) => Err(IpfsError::Storage {
                cause: format!(
                    "the folder {} is gone. Mount its disk again, or restart the peer, which then fetches what it lacks",
                    path.display()
                ),
            }),
        }
    }

    /// Returns those of `pins` whose root can be read, and that have lost no block as far as the node can tell.
    pub(crate) fn held(&self, pins: Vec<IpfsPin>) -> Result<Vec<IpfsPin>> {
        self.check_folder()?;
        // A failure takes the disk out of service, which shows below.
        self.disks.in_service().for_each(|(_, disk)| _ = disk.queue(Io::Lookup, Disk::probe_uncached));
        self.look_for_short_packs()?;
        // Any pin may need these packs.
        let unreadable = self.due.unreadable.lock().clone();
        for (pack, key) in unreadable {
            self.drop_if_damaged(&key)?;
            self.due.unreadable.lock().remove(&pack);
        }
        let mut held = Vec::new();
        for pin in pins {
            if self.pin_status(&pin.cid)? == pin.status && self.get(&lengthen(&pin.cid))?.is_some() {
                held.push(pin);
            }
        }
        if self.is_finding_broken_pins()? {
            let cause = "it is finding out which pins have lost blocks".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        Ok(held)
    }

    /// Until the upkeep has counted, a pin that has lost a block still passes for whole.
    pub(super) fn is_finding_broken_pins(&self) -> Result<bool> {
        Ok(self.due.known_outages.load(SeqCst) != self.disks.outages()
            || self.due.has_suspects()
            || self.needs_recount()?)
    }

    /// Has the upkeep verify the packs that have vanished, and those of the next few that have become shorter.
    pub(super) fn look_for_short_packs(&self) -> Result<()> {
        let last = self.due.last_measured.load(SeqCst);
        let wrapped = packs::after(&*self.index, 0, FEW_PACKS)
            .take_while(|found| !matches!(found, Ok((number, _)) if *number > last));
        let next = packs::after(&*self.index, last, FEW_PACKS)
            .chain(wrapped)
            .take(FEW_PACKS)
            .collect::<Result<Vec<_>>>()?;
        self.due.last_measured.store(next.last().map_or(0, |(number, _)| *number), SeqCst);
        for (id, disk) in self.disks.in_service() {
            self.look_at(id, disk, &next).or_else(|error| disk.id().map_or(Ok(()), |_| Err(error)))?;
        }
        Ok(())
    }

    fn look_at(&self, id: u64, disk: &Arc<Disk>, next: &[(u64, Pack)]) -> Result<()> {
        let changed = || {
            look_up(disk, pack_file::folder_version)
                .map(|version| (version != self.disks.totals_of(id).version).then_some(version))
        };
        let mut own = Vec::from_iter(next.iter().copied().filter(|(_, pack)| pack.disk == id));
        // Under the lock, a change is not one that the node is just making.
        let version = if changed()?.is_some() { self.packs().and_then(|_locked| changed())? } else { None };
        if version.is_some() {
            own = self.packs_where(|pack| pack.disk == id)?;
        }
        let found = lengths(disk, &Vec::from_iter(own.iter().map(|(number, _)| *number)))?;
        for (number, pack) in own {
            let length = found.get(&number).copied().unwrap_or(0);
            if length < pack.bytes {
                let mut packs = self.packs()?;
                if packs.get(number)?.is_some_and(|pack| length < pack.bytes) {
                    self.on_short_pack(&mut packs, number, length);
                }
            }
        }
        if let Some(version) = version {
            self.packs()?.edit_totals(id, |totals| (totals.version, totals.is_dirty) = (version, true));
        }
        Ok(())
    }

    pub(super) fn on_short_pack(&self, packs: &mut Packs, number: u64, length: u64) {
        packs.seal(number);
        if self.due.short_packs.lock().insert(number, length) != Some(length) {
            self.due.on_suspect(number);
        }
    }
}
