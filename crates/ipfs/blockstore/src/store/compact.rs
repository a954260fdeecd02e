//! Gives the space of removed blocks back: copies the other blocks of a pack to the newest pack of its disk, and deletes it.
//! A pack with lost blocks is kept, because they may become readable again.

use super::{
    BlockStore, Cancel, Result,
    ledger::{self, Entry},
    pack_file, pages,
    rows::{LOCATIONS, Location, Pack, Place},
};
use bytes::Bytes;
use cluster_core::ports::datastore::{Batch, Cursor, Durability, MAX_PAGE};

/// A pack is compacted if at least one byte in this many is garbage. Copying more to gain less is not worth it.
const GARBAGE_SHARE: u64 = 16;

/// Blocks are copied in steps of about this many bytes. Uploads wait for one step at most.
const STEP_BYTES: u64 = 4 << 20;

/// A step also ends after this many blocks.
const STEP_BLOCKS: usize = 4096;

/// So many keys are read in one operation of a disk. Each may cost a seek.
const STEP_KEYS: usize = 32;

impl BlockStore {
    pub(super) fn compact(&self, cancel: &Cancel) -> Result<()> {
        let wasteful = self.choose(|pack| pack.dead_bytes() * GARBAGE_SHARE >= pack.bytes)?;
        // At once, so that no block is copied to a pack that is compacted later.
        let mut packs = self.packs()?;
        wasteful.iter().for_each(|(number, _)| packs.seal(*number));
        drop(packs);
        wasteful.into_iter().try_for_each(|(number, pack)| self.rewrite(number, &mut Some(pack.disk), cancel))
    }

    /// Compacts packs however little that gives back, if it brings `shortfall` to zero, and until it does. Returns whether it did.
    pub(super) fn compact_for_room(
        &self,
        shortfall: &dyn Fn() -> Result<u64>,
        cancel: &Cancel,
    ) -> Result<bool> {
        let chosen = self.choose(|pack| pack.dead_bytes() > 0)?;
        let mut left: u64 = chosen.iter().map(|(_, pack)| pack.dead_bytes()).sum();
        for (number, pack) in chosen {
            let short = shortfall()?;
            if !(1..=left).contains(&short) {
                return Ok(short == 0);
            }
            self.packs()?.seal(number);
            self.rewrite(number, &mut Some(pack.disk), cancel)?;
            left -= pack.dead_bytes();
        }
        Ok(shortfall()? == 0)
    }

    /// Lists the packs to compact. The emptiest come first: they need the least room, and free some for the others.
    fn choose(&self, is_wanted: impl Fn(&Pack) -> bool) -> Result<Vec<(u64, Pack)>> {
        let damaged = self.packs_with_lost_blocks()?;
        let mut chosen =
            self.packs_where(|pack| is_wanted(pack) && self.disks.with_id(pack.disk).is_some())?;
        chosen.retain(|(number, _)| !damaged.contains(number));
        chosen.sort_by_key(|(_, pack)| pack.live_bytes * 1024 / pack.bytes.max(1));
        Ok(chosen)
    }

    /// Moves the blocks of a sealed pack to `disk`, or to another if that has no room.
    pub(super) fn rewrite(&self, number: u64, disk: &mut Option<u64>, cancel: &Cancel) -> Result<()> {
        let mut step = Vec::new();
        let mut bytes = 0;
        for (key, location) in self.blocks_in(number, cancel)? {
            cancel.check()?;
            bytes += location.length;
            step.extend(self.read(&key, location)?.map(|block| (key, location, block)));
            if bytes >= STEP_BYTES || step.len() >= STEP_BLOCKS {
                self.copy(std::mem::take(&mut step), disk)?;
                bytes = 0;
            }
        }
        self.copy(step, disk)?;
        if !self.packs_with_lost_blocks()?.contains(&number) {
            self.packs()?.delete_if_empty(number)?;
        }
        Ok(())
    }

    fn copy(&self, blocks: Vec<(Vec<u8>, Location, Bytes)>, disk: &mut Option<u64>) -> Result<()> {
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        for (key, location, block) in blocks {
            if let Some(Entry { used, source, .. }) = packs.entry(location.place())? {
                packs.remove(&key, location, &mut batch)?;
                packs.append(
                    (&key, pack_file::head(&key, &block), &block),
                    (used, source),
                    disk,
                    &mut batch,
                )?;
            }
        }
        packs.commit(batch, Durability::Lazy)
    }

    /// Lists the blocks in a pack that the index points to, in the order of the file.
    pub(super) fn blocks_in(&self, number: u64, cancel: &Cancel) -> Result<Vec<(Vec<u8>, Location)>> {
        self.identify(number, &ledger::of_pack(&*self.index, number)?, cancel)
    }

    /// Finds the key and the location of `entries`, which are of the pack `number` and in its order.
    pub(super) fn identify(
        &self,
        number: u64,
        entries: &[(Place, Entry)],
        cancel: &Cancel,
    ) -> Result<Vec<(Vec<u8>, Location)>> {
        let Some(disk) = self.disk_of(number)? else { return Ok(Vec::new()) };
        let mut keys = Vec::new();
        for step in entries.chunks(STEP_KEYS) {
            let offsets = Vec::from_iter(step.iter().map(|(_, entry)| entry.offset));
            keys.extend(super::survey::look_up(disk, move |folder| {
                Ok(pack_file::keys(folder, number, offsets.into_iter()))
            })?);
        }
        // Neighbours in the index share the blocks that it reads.
        keys.sort_unstable();
        keys.dedup();
        let is_wanted =
            |at: &Location| entries.binary_search_by_key(&at.place(), |(place, _)| *place).is_ok();
        let mut found = Vec::new();
        for key in keys {
            cancel.check()?;
            found.extend(self.locate(&key)?.filter(is_wanted).map(|location| (key, location)));
        }
        if found.len() < entries.len() {
            // The pack is damaged, and only the index knows what is in it.
            found.clear();
            for page in pages(&*self.index, Cursor::all(LOCATIONS), MAX_PAGE) {
                cancel.check()?;
                for (key, row) in page? {
                    found.extend(Some(Location::decode(&row)?).filter(is_wanted).map(|at| (key, at)));
                }
            }
        }
        found.sort_unstable_by_key(|(_, location)| *location);
        Ok(found)
    }
}
