//! Takes the records that the index does not know from the packs: a few after a crash, all of them if the index is new
//! (reference/embedded-node.md#when-the-index-is-built-again).
//!
//! Each pack is one commit, so a start that is interrupted goes on where it was.

use super::{
    BlockStore, Result, file_failed,
    ledger::{self, Use},
    meta_number, pack_file,
    pack_scan::{Record, Scan},
    packs::Packs,
    rows::{self, META, PINS_UNKNOWN, PINSET, READ_DAMAGE, RECOUNT},
};
use cluster_core::ports::datastore::{Batch, Durability};
use std::{
    collections::HashSet,
    ops::Range,
    time::{Duration, Instant},
};

const LOG_EVERY: Duration = Duration::from_secs(5);

impl BlockStore {
    /// Returns whether the index both points to bytes that are not there, and lacks bytes that are. Packs were then
    /// compacted between the two, and what the index says of blocks and pins is of another time.
    pub(super) fn is_outdated(&self) -> Result<bool> {
        let packs = self.packs()?;
        if self.unknown_parts(&packs)?.is_empty() {
            return Ok(false);
        }
        let lengths = pack_file::list(&self.folder)?;
        for number in packs.cut_short()? {
            let length = lengths.get(&number).copied().unwrap_or(0);
            if ledger::of_pack(&*self.index, number)?
                .iter()
                .any(|(_, entry)| entry.offset + entry.size > length)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn knows_all_packs(&self) -> Result<bool> {
        Ok(self.unknown_parts(&self.packs.lock())?.is_empty())
    }

    pub(super) fn catch_up(&self) -> Result<()> {
        let mut packs = self.packs()?;
        let parts = self.unknown_parts(&packs)?;
        if !parts.is_empty() {
            let bytes: u64 = parts.iter().map(|(_, part)| part.end - part.start).sum();
            tracing::info!(target: "node", packs = parts.len(), bytes, "reading the packs that the index does not know to their end");
            let (mut done, mut blocks, mut logged) = (0, 0, Instant::now());
            for (number, part) in parts {
                done += part.end - part.start;
                blocks += self.catch_up_with(&mut packs, number, part)?;
                if logged.elapsed() >= LOG_EVERY {
                    logged = Instant::now();
                    tracing::info!(target: "node", percent = done * 100 / bytes.max(1), blocks, "building the index from the packs");
                }
            }
            // A later failed write cuts the packs back to what the index knows.
            packs.commit(Batch::new(), Durability::Flushed)?;
            tracing::info!(target: "node", blocks, "built the index from the packs");
        }
        packs.resume();
        Ok(())
    }

    /// Returns the packs that the index does not know to their end, and the bytes that it lacks of each.
    fn unknown_parts(&self, packs: &Packs) -> Result<Vec<(u64, Range<u64>)>> {
        let part = |(number, length)| match packs.all().get(&number) {
            None => Some((number, 0..length)),
            Some(pack) => (pack.bytes < length).then_some((number, pack.bytes..length)),
        };
        Ok(pack_file::list(&self.folder)?.into_iter().filter_map(part).collect())
    }

    /// Returns the number of blocks that are new to the index.
    fn catch_up_with(&self, packs: &mut Packs, number: u64, part: Range<u64>) -> Result<usize> {
        let path = pack_file::path(&self.folder, number);
        let failed = |error| file_failed(&path, &error);
        let mut scan = Scan::open(&path, part).map_err(failed)?;
        let (mut batch, mut new, stamp) = (Batch::new(), HashSet::new(), self.due.stamp());
        while let Some(Record { offset, key, block }) = scan.next_record().map_err(failed)? {
            if new.contains(key) {
                continue;
            }
            if let Some(other) = self.locate(key)? {
                if pack_file::read(&self.folder, key, other)?.is_some() {
                    continue;
                }
                packs.remove(key, other, &mut batch)?;
                batch.put(META, RECOUNT, []);
            }
            new.insert(key.to_vec());
            packs.enter(key, block, (number, offset), Use::Unpinned(stamp), &mut batch)?;
        }
        let (length, is_damaged) = scan.finish().map_err(failed)?;
        packs.grow(number, length);
        // What a crash leaves after the end that the index knows was never part of a pin.
        if is_damaged && meta_number(&*self.index, PINSET)?.is_none() {
            batch.put(META, READ_DAMAGE, []);
        }
        if !new.is_empty() && self.unknown_pins()?.is_none() {
            batch.put(META, PINS_UNKNOWN, rows::number_row(cluster_runtime::now().0));
        }
        packs.commit(batch, Durability::Lazy).map(|()| new.len())
    }
}
