//! Gives the space of removed blocks back: copies the other blocks of a pack to the newest pack, and deletes it.
//! A pack with lost blocks is kept, because they may become readable again.

use super::{
    BlockStore, Cancel, Result, pack_file, pages,
    rows::{LOCATIONS, Location},
};
use bytes::Bytes;
use cluster_core::ports::datastore::{Batch, Cursor, Durability, MAX_PAGE};

/// A pack is compacted if at least one byte in this many is garbage. Copying more to gain less is not worth it.
const GARBAGE_SHARE: u64 = 16;

/// Blocks are copied in steps of about this many bytes. Uploads wait for one step at most.
const STEP_BYTES: u64 = 4 << 20;

/// A step also ends after this many blocks.
const STEP_BLOCKS: usize = 4096;

impl BlockStore {
    pub(super) fn compact(&self, cancel: &Cancel) -> Result<()> {
        let damage_before = self.figures().damaged_blocks;
        let damaged = self.packs_with_lost_blocks()?;
        let mut packs = self.packs()?;
        let wasteful = packs
            .all()
            .iter()
            .filter(|(number, _)| !damaged.contains(number))
            .filter(|(_, pack)| (pack.bytes - pack.live_bytes) * GARBAGE_SHARE >= pack.bytes);
        let mut wasteful: Vec<_> = wasteful.map(|(number, pack)| (pack.live_bytes, *number)).collect();
        wasteful.iter().for_each(|(_, number)| packs.seal(*number));
        drop(packs);
        // The emptiest first: they need the least room, and free some for the others.
        wasteful.sort_unstable();
        for (_, number) in wasteful {
            let (mut step, mut bytes) = (Vec::new(), 0);
            for (key, location) in self.blocks_in(number, cancel)? {
                cancel.check()?;
                bytes += location.length;
                step.extend(self.read(&key, location)?.map(|block| (key, location, block)));
                if bytes >= STEP_BYTES || step.len() >= STEP_BLOCKS {
                    self.copy(std::mem::take(&mut step))?;
                    bytes = 0;
                }
            }
            self.copy(step)?;
            if self.figures().damaged_blocks == damage_before
                || !self.packs_with_lost_blocks()?.contains(&number)
            {
                self.packs()?.delete_if_empty(&*self.index, number)?;
            }
        }
        Ok(())
    }

    fn copy(&self, blocks: Vec<(Vec<u8>, Location, Bytes)>) -> Result<()> {
        let (mut packs, mut batch) = (self.packs()?, Batch::new());
        for (key, location, block) in blocks {
            if self.locate(&key)? == Some(location) {
                packs.remove(&key, location, &mut batch);
                packs.append(&key, &pack_file::head(&key, &block), &block, &mut batch)?;
            }
        }
        packs.commit(&*self.index, batch, Durability::Lazy)
    }

    /// Lists the blocks in a pack that the index points to, in the order of the file.
    pub(super) fn blocks_in(&self, number: u64, cancel: &Cancel) -> Result<Vec<(Vec<u8>, Location)>> {
        let Some(pack) = self.packs()?.all().get(&number).copied().filter(|pack| pack.live_blocks > 0) else {
            return Ok(Vec::new());
        };
        let mut found = Vec::new();
        for (ordinal, key) in (0..pack.blocks).zip(pack_file::keys(&self.folder, number)) {
            cancel.check()?;
            let location = self.locate(&key)?.filter(|at| (at.pack, at.ordinal) == (number, ordinal));
            found.extend(location.map(|location| (key, location)));
        }
        if (found.len() as u64) < pack.live_blocks {
            // The pack is damaged, and only the index knows what is in it.
            found.clear();
            for page in pages(&*self.index, Cursor::all(LOCATIONS), MAX_PAGE) {
                cancel.check()?;
                for (key, row) in page? {
                    found.extend(
                        Some(Location::decode(&row)?).filter(|at| at.pack == number).map(|at| (key, at)),
                    );
                }
            }
            found.sort_unstable_by_key(|(_, location)| *location);
        }
        Ok(found)
    }
}
