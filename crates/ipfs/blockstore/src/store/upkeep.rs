//! What the node does by itself: it verifies blocks, keeps the counts up to date, and finds the pins that lost a block
//! (reference/embedded-node.md#damaged-blocks).

use super::{BlockStore, Cancel, Result, space::Need};
use cid::Cid;
use std::{
    sync::atomic::{AtomicBool, Ordering::SeqCst},
    time::Instant,
};

impl BlockStore {
    /// Does one round. Returns the pins that were found to lack a block since the last one.
    pub(crate) fn upkeep(&self, cancel: &Cancel) -> Result<Vec<Cid>> {
        // Each step relies on what the earlier ones have found: which disks are there, which blocks, and which pins need them.
        self.check_disks()?;
        self.check_blocks(cancel)?;
        self.update_ledger(cancel)?;
        self.collect_if_overdrawn(cancel)?;
        self.drain_disks(cancel)?;
        // With no disk left this would fail, and the broken pins must be reported all the same.
        if !self.has_unreported_broken_pins() {
            self.catch_up_on_records(cancel)?;
        }
        // The lists of uncounted and of removed pins leave deletion markers behind. A failure shows at the next write.
        _ = self.index.tidy();
        Ok(std::mem::take(&mut *self.due.unreported_broken_pins.lock()))
    }

    fn check_disks(&self) -> Result<()> {
        self.check_folder()?;
        self.probe_quotas();
        self.reconcile_disks()
    }

    /// Finds the blocks that are damaged, and those that can be read again.
    fn check_blocks(&self, cancel: &Cancel) -> Result<()> {
        if self.due.measure_schedule.lock().due(Instant::now()).is_some() {
            self.look_for_short_packs()?;
        }
        self.verify_suspect_packs(cancel)?;
        self.verify_next_pack_if_due(cancel)?;
        if self.due.restore_schedule.lock().due(Instant::now()).is_some() {
            self.restore_lost(cancel)?;
        }
        Ok(())
    }

    /// Brings the ledger in line with the pins, the uploads and the blocks that are wanted.
    fn update_ledger(&self, cancel: &Cancel) -> Result<()> {
        self.release_aborted();
        // A collection tries this again, and fails with the cause.
        _ = self.keep_wanted(cancel);
        if self.needs_recount()? {
            self.due.on_unpin();
        }
        run_if(&self.due.has_unpins, || self.update_counts(cancel))?;
        run_if(&self.due.has_uncounted, || self.count_pins(cancel).map(drop))
    }

    /// Otherwise the next upload would have to wait for the collection, and the pinset may share the disk.
    fn collect_if_overdrawn(&self, cancel: &Cancel) -> Result<()> {
        let least_worth_collecting = self.space.pack_size() / 4;
        if !self.space.is_overdrawn()? || self.collectable_bytes()? < least_worth_collecting {
            return Ok(());
        }
        let collected = self.make_room(Need { blocks: 0, bytes: 0, given: 0 }, cancel);
        // The pins that were found broken must be reported first, because they may be why it fails.
        if !self.has_unreported_broken_pins() {
            collected?;
        }
        Ok(())
    }

    fn catch_up_on_records(&self, cancel: &Cancel) -> Result<()> {
        self.empty_log()?;
        self.find_old_garbage_if_due(cancel)?;
        self.settle_unclaimed(cancel)?;
        Ok(())
    }

    fn has_unreported_broken_pins(&self) -> bool {
        !self.due.unreported_broken_pins.lock().is_empty()
    }
}

/// Runs `work` if `is_due` is set, and clears that. If the work fails, it stays due.
fn run_if(is_due: &AtomicBool, work: impl FnOnce() -> Result<()>) -> Result<()> {
    if is_due.swap(false, SeqCst) { work().inspect_err(|_| is_due.store(true, SeqCst)) } else { Ok(()) }
}
