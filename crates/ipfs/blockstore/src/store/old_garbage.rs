//! Finds out ahead of time which garbage may go while a failed disk hides links, and so which blocks a pin or an MFS needs. A node is
//! usually full of garbage, and needs room to fetch what that disk had.
//!
//! Nothing needed a block whose stamp is below [`OLD_GARBAGE`] when that was written. Whatever has used the block since has changed its
//! entry in the ledger.

use super::{
    BlockStore, Cancel, Result,
    ledger::{self, Use},
    marks::Marks,
    meta_number,
    rows::{self, META, OLD_GARBAGE},
    uploads::ABORTED,
};
use cluster_core::ports::datastore::{Batch, Durability};
use cluster_unixfs::LongCid;
use std::{ops::Range, time::Instant};

/// The search walks each MFS, so it rests this many times as long as it has taken.
const REST_FACTOR: u32 = 100;

impl BlockStore {
    /// Returns the stamps of the old garbage. An aborted upload may leave blocks that others need, so those count only after a search.
    pub(super) fn old_garbage(&self) -> Result<Option<Range<u64>>> {
        Ok(meta_number(&*self.index, OLD_GARBAGE)?.map(|limit| ABORTED + 1..limit))
    }

    /// Returns whether a block that counts as missing was old garbage when its disk failed. What it links to may be so too.
    pub(super) fn is_hidden_old_garbage(&self, missing: &LongCid) -> Result<bool> {
        let Some(location) = super::indexed_location(&*self.index, &rows::key_of(missing))? else {
            return Ok(false);
        };
        let Some(Use::Unpinned(stamp)) = self.packs()?.use_of(location.place())? else { return Ok(false) };
        Ok(self.old_garbage()?.is_some_and(|old| old.contains(&stamp)))
    }

    /// The caller makes sure that no other upkeep runs.
    pub(super) fn find_old_garbage_if_due(&self, cancel: &Cancel) -> Result<()> {
        let began = Instant::now();
        if self.disks.is_single()
            || self.disks.is_incomplete()
            || began < *self.due.next_garbage_search.lock()
            || self.old_garbage()?.is_some_and(|stamps| stamps.end == self.due.last_stamp())
            || self.has_unknown_pins()?
        {
            return Ok(());
        }
        let found = self.find_old_garbage(cancel);
        *self.due.next_garbage_search.lock() = began + began.elapsed() * REST_FACTOR;
        found
    }

    fn find_old_garbage(&self, cancel: &Cancel) -> Result<()> {
        let faults = |packs: &super::Packs| (packs.reloads(), self.disks.outages());
        let before = faults(&*self.packs()?);
        let limit = {
            // Each unpin with a lower stamp is stored by now.
            let _changing = self.pinning.lock();
            self.due.stamp()
        };
        self.update_counts(cancel)?;
        let mut aborted = Marks::default();
        for (number, _) in self.packs_where(|pack| pack.unpinned_bytes > 0)? {
            cancel.check()?;
            let entries = ledger::of_pack(&*self.index, number)?.into_iter();
            entries
                .filter(|(_, entry)| entry.used == Use::Unpinned(ABORTED))
                .for_each(|(place, _)| _ = aborted.insert(place));
        }
        let are_links_known = self.count_pins(cancel)?.are_links_known()
            && self
                .walk_roots(cancel, |blocks| {
                    let mut packs = self.packs()?;
                    packs.change(blocks.iter(), |used| match used {
                        Use::Unpinned(stamp) => Use::Unpinned(stamp.max(limit)),
                        other => other,
                    })?;
                    packs.commit(Batch::new(), Durability::Lazy)
                })?
                .are_links_known();
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        if are_links_known && faults(&packs) == before {
            packs.change(aborted.iter(), |used| {
                if used == Use::Unpinned(ABORTED) { Use::Unpinned(ABORTED + 1) } else { used }
            })?;
            batch.put(META, OLD_GARBAGE, rows::number_row(limit));
        }
        packs.commit(batch, Durability::Lazy)
    }
}
