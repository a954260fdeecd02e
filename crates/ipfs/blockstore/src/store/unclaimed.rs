//! Keeps track of the blocks that were found, and that nobody has given up (reference/embedded-node.md#unclaimed-blocks).
//!
//! A found block stays found while pins and uploads share it. That ends only with a pin whose root was found too, because
//! that is the pin which the block was stored for. Even then, it stays if other unclaimed content links to it.
//!
//! The caller makes sure that no other upkeep runs.

use super::{
    BlockStore, Cancel, Result,
    ledger::{self, Entry, Source, Use},
    marks::Marks,
    packs::Packs,
    rows::{self, Location, NodePin, Pack},
};
use cid::multihash::Multihash;
use cluster_core::ports::datastore::{Batch, Durability};
use cluster_runtime::delay_after;
use cluster_unixfs::{
    LongCid,
    cid_format::{DAG_CBOR, DAG_JOSE, DAG_JSON, DAG_PB},
    links,
};
use std::time::Duration;
use tokio::time::Instant;

/// Returns what a block links to in any codec. Packs do not say which one it has.
pub(super) fn possible_links(block: &[u8]) -> Vec<LongCid> {
    let in_codec = |codec| links::links(&LongCid::new_v1(codec, Multihash::default()), block).ok();
    [DAG_PB, DAG_CBOR, DAG_JSON, DAG_JOSE].into_iter().filter_map(in_codec).flatten().collect()
}

impl BlockStore {
    /// Returns whether the end of `pin` gives up the found blocks below it.
    pub(super) fn has_found_root(&self, pin: &NodePin) -> Result<bool> {
        let Some(root) = super::indexed_location(&*self.index, &rows::key_of(&pin.cid))? else {
            return Ok(false);
        };
        let entry = self.packs()?.entry(root.place())?;
        Ok(entry.is_some_and(|entry| entry.source != Source::Stored))
    }

    /// Makes all blocks in the chosen packs count as found, except those of counted pins.
    pub(super) fn doubt_garbage(&self, is_chosen: impl Fn(&Pack) -> bool) -> Result<()> {
        self.on_foreign_content();
        self.change_sources(is_chosen, &Cancel::default(), |entry| match (entry.used, entry.source) {
            (Use::Held | Use::Unpinned(_), Source::Stored) => Source::Found { may_link: true },
            (_, source) => source,
        })
    }

    /// Turns the unclaimed blocks into garbage, and returns their bytes.
    pub(crate) fn discard_unclaimed(&self, cancel: &Cancel) -> Result<u64> {
        self.check_pins_are_known()?;
        self.keep_wanted(cancel)?;
        self.update_counts(cancel)?;
        self.count_pins(cancel)?;
        self.follow_unclaimed(cancel)?;
        let bytes = self.figures().unclaimed_bytes;
        // The operator has not been told what a missing disk has.
        self.change_sources(|pack| self.disks.with_id(pack.disk).is_some(), cancel, |_| Source::Stored)?;
        tracing::info!(target: "node", bytes, "the operator has discarded the unclaimed blocks");
        Ok(bytes)
    }

    fn change_sources(
        &self,
        is_chosen: impl Fn(&Pack) -> bool,
        cancel: &Cancel,
        new: impl Fn(Entry) -> Source,
    ) -> Result<()> {
        for (number, _) in self.packs_where(is_chosen)? {
            cancel.check()?;
            let entries = ledger::of_pack(&*self.index, number)?;
            let mut packs = self.packs()?;
            packs.change_source(entries.into_iter().map(|(place, _)| place), &new)?;
            packs.commit(Batch::new(), Durability::Lazy)?;
        }
        self.commit(Batch::new(), Durability::Flushed)
    }

    /// Keeps the figure of unclaimed bytes right between collections, and notices when the store knows all content again.
    pub(super) fn settle_unclaimed(&self, cancel: &Cancel) -> Result<()> {
        let began = Instant::now();
        if began < *self.due.next_settling.lock() || self.has_unknown_pins()? {
            return Ok(());
        }
        self.follow_unclaimed(cancel)?;
        let has_unclaimed = self.figures().unclaimed_bytes > 0;
        match (has_unclaimed, self.has_foreign_content()) {
            (true, false) => self.on_foreign_content(),
            (false, true) if !self.disks.hides_packs() && self.are_all_pins_in_pinset(cancel)? => {
                self.on_all_content_known();
            }
            _ => {}
        }
        *self.due.next_settling.lock() = Instant::now() + delay_after(began, Duration::ZERO);
        Ok(())
    }

    /// Returns whether unclaimed blocks may link to blocks that pass for garbage.
    pub(super) fn must_follow_unclaimed(&self, packs: &Packs) -> bool {
        packs.have_finds_changed && self.disks.sum(|disk| disk.unclaimed_bytes) > 0
    }

    /// Makes everything below an unclaimed block count as found, if that is due.
    pub(super) fn follow_unclaimed(&self, cancel: &Cancel) -> Result<()> {
        let mut packs = self.packs()?;
        if !self.must_follow_unclaimed(&packs) {
            return Ok(());
        }
        packs.have_finds_changed = false;
        drop(packs);
        self.follow_all_links(cancel).inspect_err(|_| self.packs.lock().have_finds_changed = true)
    }

    fn follow_all_links(&self, cancel: &Cancel) -> Result<()> {
        // No pin counts the blocks of an MFS, so they would show as unclaimed.
        self.walk_roots(cancel, |blocks: Marks| {
            let mut packs = self.packs()?;
            packs.hold(blocks.iter())?;
            packs.commit(Batch::new(), Durability::Lazy)
        })?;
        for (number, _) in self.loose_packs()? {
            let mut entries = ledger::of_pack(&*self.index, number)?;
            entries.retain(|(_, entry)| has_links_to_follow(*entry));
            let mut parents = self.identify(number, &entries, cancel)?;
            while let Some((key, location)) = parents.pop() {
                cancel.check()?;
                parents.extend(self.follow_links(&key, location)?);
            }
        }
        Ok(())
    }

    /// Makes the children of a block count as found. Returns those whose own links must be followed now.
    fn follow_links(&self, key: &[u8], parent: Location) -> Result<Vec<(Vec<u8>, Location)>> {
        let Some(block) = self.read(key, parent)? else { return Ok(Vec::new()) };
        let children = possible_links(&block);
        let mut packs = self.packs()?;
        if children.is_empty() {
            packs.change_source([parent.place()].into_iter(), |_| Source::Found { may_link: false })?;
        }
        let mut to_follow = Vec::new();
        for child in children {
            let key = rows::key_of(&child);
            let Some(location) = super::indexed_location(&*self.index, &key)? else { continue };
            let Some(entry) = packs.entry(location.place())? else { continue };
            if entry.source != Source::Stored {
                continue;
            }
            let is_leaf = !links::may_link(&child) || (child.codec() == DAG_PB && location.is_leaf);
            let source = Source::Found { may_link: !is_leaf };
            packs.change_source([location.place()].into_iter(), |_| source)?;
            if has_links_to_follow(Entry { source, ..entry }) {
                to_follow.push((key, location));
            }
        }
        packs.commit(Batch::new(), Durability::Lazy)?;
        Ok(to_follow)
    }
}

/// What is below a pinned block is pinned too. Its turn comes when that pin ends.
fn has_links_to_follow(entry: Entry) -> bool {
    entry.source == Source::Found { may_link: true } && !matches!(entry.used, Use::Pins(_))
}
