//! Keeps the ledger's counts equal to the pins. The caller makes sure that no other upkeep runs, so no block moves.
//!
//! A pin is *counted* if each of its blocks has it in its count. Only a pin with all its blocks can be, because the unpin
//! must find the same blocks again. The other pins are listed, and each collection walks them. A lost block takes its
//! count with it, so after damage everything is counted anew.

use super::{
    BlockStore, Cancel, Result, failed,
    ledger::{self, Source, Use},
    pages,
    pins::{PAGE, add_pin},
    rows::{self, Health, META, NodePin, RECOUNT, UNCOUNTED, UNPINS},
    walk::Visit,
};
use cid::Cid;
use cluster_core::ports::datastore::{Batch, Cursor, Durability};
use cluster_unixfs::LongCid;
use std::sync::atomic::Ordering::SeqCst;

/// Which blocks are missing from pins or file systems that once had them.
pub(super) enum MissingBlocks {
    Nothing,
    Leaves,
    /// It is not known which blocks belong below `missing`.
    Links {
        root: Box<Cid>,
        missing: Box<LongCid>,
        /// Whether they may be among the old garbage, because the pin has brought such garbage back.
        was_garbage: bool,
    },
}

impl MissingBlocks {
    pub(super) fn add(&mut self, root: Cid, block: LongCid, may_link: bool) {
        match self {
            Self::Links { .. } => {}
            _ if may_link => {
                *self = Self::Links { root: root.into(), missing: block.into(), was_garbage: false }
            }
            _ => *self = Self::Leaves,
        }
    }

    pub(super) fn are_links_known(&self) -> bool {
        !matches!(self, Self::Links { .. })
    }
}

impl BlockStore {
    pub(super) fn needs_recount(&self) -> Result<bool> {
        Ok(self.row(META, RECOUNT)?.is_some())
    }

    /// Asks for a recount, which finds the pins that a failed disk has broken.
    pub(super) fn on_outage(&self) -> Result<()> {
        let mut batch = Batch::new();
        batch.put(META, RECOUNT, []);
        self.commit(batch, Durability::Lazy)
    }

    /// Takes the removed pins out of the counts, and counts anew if that is due.
    pub(super) fn update_counts(&self, cancel: &Cancel) -> Result<()> {
        loop {
            while self.needs_recount()? {
                self.recount(cancel)?;
            }
            self.subtract_unpins(cancel)?;
            if !self.needs_recount()? {
                return Ok(());
            }
        }
    }

    pub(super) fn subtract_unpins(&self, cancel: &Cancel) -> Result<()> {
        for page in pages(&*self.index, Cursor::all(UNPINS), PAGE) {
            for (key, row) in page? {
                let stamp = rows::number_in(&key)?;
                let pin = NodePin::decode(&key[size_of::<u64>()..], &row)?;
                let blocks = self.walk(&pin, cancel, |_| Ok(()))?;
                let gives_up_finds = self.has_found_root(&pin)?;
                let mut packs = self.packs()?;
                let mut batch = Batch::new();
                // A failed write may have undone the row, and with it the removal of the pin.
                if self.row(UNPINS, &key)?.is_none() {
                    continue;
                }
                packs.change(blocks.iter(), |used| match used {
                    Use::Pins(_) if !pin.is_counted => used,
                    Use::Pins(count @ 2..) => Use::Pins(count - 1),
                    _ => Use::Unpinned(stamp),
                })?;
                if gives_up_finds {
                    packs.change_source(blocks.iter(), |_| Source::Stored)?;
                }
                batch.delete(UNPINS, key);
                packs.commit(batch, Durability::Lazy)?;
            }
        }
        Ok(())
    }

    /// Walks the pins that are not counted. Counts those that have all their blocks, and notes those that have lost one.
    pub(super) fn count_pins(&self, cancel: &Cancel) -> Result<MissingBlocks> {
        let mut missing = MissingBlocks::Nothing;
        for page in pages(&*self.index, Cursor::all(UNCOUNTED), PAGE) {
            for (key, _) in page? {
                if let Some(pin) = self.stored_pin(&Cid::try_from(key).map_err(failed)?)? {
                    self.count_pin(pin, &mut missing, cancel)?;
                }
            }
        }
        self.due.is_blocked.store(!missing.are_links_known(), SeqCst);
        self.due.has_reported.store(true, SeqCst);
        Ok(missing)
    }

    fn count_pin(&self, pin: NodePin, missing: &mut MissingBlocks, cancel: &Cancel) -> Result<()> {
        let mut is_whole = true;
        let was_whole = pin.health != Health::Unfinished;
        let blocks = self.walk(&pin, cancel, |visit| {
            is_whole &= matches!(visit, Visit::Stored(..));
            if let Visit::Missing { cid, may_link } = visit
                && (was_whole || (may_link && self.is_hidden(&cid)?))
            {
                if may_link && self.is_hidden_old_garbage(&cid)? {
                    *missing =
                        MissingBlocks::Links { root: pin.cid.into(), missing: cid.into(), was_garbage: true };
                } else {
                    missing.add(pin.cid, cid, may_link);
                }
            }
            Ok(())
        })?;
        // The tracker finishes the other pins, but never pins a surplus copy.
        let is_finished = is_whole && pin.health != Health::Whole && self.is_surplus(&pin.cid)?;
        let _changing = self.pinning.lock();
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        if pin.is_counted || self.stored_pin(&pin.cid)? != Some(pin) {
            return Ok(());
        }
        let is_counted = is_whole && packs.count(&blocks)?;
        if !is_counted {
            packs.hold(blocks.iter())?;
        }
        let is_broken = was_whole && !is_whole;
        let health = if is_finished && is_counted { Health::Whole } else { pin.health };
        let now = NodePin { is_counted, health: if is_broken { Health::Broken } else { health }, ..pin };
        if now != pin {
            add_pin(now, Some(pin), &mut batch);
        }
        packs.commit(batch, Durability::Lazy)?;
        if (is_broken && now != pin) || (now.health == Health::Broken && !self.due.has_reported.load(SeqCst))
        {
            self.due.on_broken(pin.cid);
        }
        Ok(())
    }

    /// Counts all pins from zero. If this is interrupted, or meets damage, it stays due.
    fn recount(&self, cancel: &Cancel) -> Result<()> {
        tracing::info!(target: "node", "counting the pins of each block; garbage is collected only afterwards");
        let before = (self.packs()?.reloads(), self.figures().damaged_blocks);
        self.pinning.lock().is_resetting = true;
        let reset = self.uncount_pins(cancel).and_then(|()| self.reset_counts(cancel));
        self.pinning.lock().is_resetting = false;
        reset?;
        self.count_pins(cancel)?;
        // Damage is noted under this lock.
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        if (packs.reloads(), self.figures().damaged_blocks) == before {
            batch.delete(META, RECOUNT);
            tracing::info!(target: "node", "the pins of each block are counted");
        }
        packs.commit(batch, Durability::Lazy)
    }

    fn uncount_pins(&self, cancel: &Cancel) -> Result<()> {
        let mut after = None;
        loop {
            cancel.check()?;
            let _changing = self.pinning.lock();
            let mut batch = Batch::new();
            let page = self.pins_after(after)?;
            let Some(last) = page.last() else { return Ok(()) };
            after = Some(last.cid);
            page.into_iter().for_each(|pin| add_pin(NodePin { is_counted: false, ..pin }, None, &mut batch));
            self.commit(batch, Durability::Lazy)?;
        }
    }

    /// Does the one part of an unpin that a recount does not.
    fn give_up_finds(&self, ended: &NodePin, cancel: &Cancel) -> Result<()> {
        if !self.has_found_root(ended)? {
            return Ok(());
        }
        let blocks = self.walk(ended, cancel, |_| Ok(()))?;
        let mut packs = self.packs()?;
        packs.change_source(blocks.iter(), |_| Source::Stored)?;
        packs.commit(Batch::new(), Durability::Lazy)
    }

    fn reset_counts(&self, cancel: &Cancel) -> Result<()> {
        for page in pages(&*self.index, Cursor::all(UNPINS), PAGE) {
            let mut batch = Batch::new();
            for (key, row) in page? {
                self.give_up_finds(&NodePin::decode(&key[size_of::<u64>()..], &row)?, cancel)?;
                batch.delete(UNPINS, key);
            }
            self.commit(batch, Durability::Lazy)?;
        }
        let stamp = self.due.stamp();
        for (number, _) in self.packs_where(|_| true)? {
            cancel.check()?;
            let places = ledger::of_pack(&*self.index, number)?.into_iter().map(|(place, _)| place);
            let mut packs = self.packs()?;
            packs.change(places, |used| {
                if matches!(used, Use::Unpinned(_)) { used } else { Use::Unpinned(stamp) }
            })?;
            packs.commit(Batch::new(), Durability::Lazy)?;
        }
        Ok(())
    }
}
