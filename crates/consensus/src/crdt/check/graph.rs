//! Checks the DAG: heads, walks, merged and missing blocks.

use super::Checker;
use crate::crdt::{
    BlockId,
    cleanup::Cleanup,
    rows::{OpenRemovalRow, WalkRow, decode_height},
};
use cluster_core::{
    pinset::counters::{Counter, Counters},
    ports::{
        datastore::{StoreError, Tree},
        history::UNFINISHED_KEY,
    },
};
use std::collections::BTreeMap;

impl Checker<'_> {
    pub(super) fn read_walks(&mut self) -> Result<(), StoreError> {
        self.each(Tree::Frontier, |c, key, row| {
            let Some(number) = key.strip_prefix(WalkRow::PREFIX) else { return Ok(()) };
            match (number.try_into().map(u64::from_be_bytes), WalkRow::decode(row)) {
                (Ok(number), Some(walk)) => {
                    c.walks.insert(number, walk);
                }
                _ => c.report.add(Tree::Frontier, key, "the row cannot be read"),
            }
            Ok(())
        })
    }

    /// Checks that each head is merged and that the walk fetching its ancestors has finished.
    pub(super) fn check_heads(&mut self) -> Result<(), StoreError> {
        self.each(Tree::Heads, |c, key, row| {
            match (c.merged(key)?, decode_height(row)) {
                (None, _) => c.report.add(Tree::Heads, key, "the head is not merged"),
                (Some(_), None) => c.report.add(Tree::Heads, key, "the row cannot be read"),
                (Some(merged), Some(height)) => {
                    if merged.stamp.priority != height {
                        c.report.add(Tree::Heads, key, "the height differs from the block's priority");
                    }
                    if c.walks.contains_key(&merged.walk) {
                        c.report.add(Tree::Heads, key, "the head's walk has not ended");
                    }
                }
            }
            Ok(())
        })
    }

    /// Checks that each block recorded as missing is unmerged and is assigned to a walk (a DAG fetch) in progress.
    pub(super) fn check_frontier(&mut self) -> Result<(), StoreError> {
        if Cleanup::read(self.snapshot)?.is_some_and(|cleanup| cleanup.drops_walks()) {
            return Ok(());
        }
        let mut missing: BTreeMap<u64, u64> = BTreeMap::new();
        self.each(Tree::Frontier, |c, key, row| {
            let is_open_removal =
                key.starts_with(OpenRemovalRow::PREFIX) && c.walks.values().any(|walk| walk.first);
            match key.strip_prefix(WalkRow::MISSING_PREFIX) {
                Some(block) => {
                    let owner = WalkRow::decode_owner(row);
                    if !owner.is_some_and(|walk| c.walks.contains_key(&walk)) {
                        c.report.add(Tree::Frontier, key, "no open walk fetches this missing block");
                    }
                    if c.has(Tree::Merged, block)? {
                        c.report.add(Tree::Frontier, key, "the block counts as missing, but is merged");
                    }
                    *missing.entry(owner.unwrap_or(0)).or_default() += 1;
                }
                None if is_open_removal || key == UNFINISHED_KEY || key.starts_with(WalkRow::PREFIX) => {}
                None => c.report.add(Tree::Frontier, key, "the row is of an unknown kind"),
            }
            Ok(())
        })?;
        for (number, walk) in self.walks.clone() {
            let key = WalkRow::key(number);
            if walk.missing != missing.get(&number).copied().unwrap_or(0) {
                self.report.add(Tree::Frontier, &key, "the walk's count of missing blocks is wrong");
            }
            let stuck = walk.missing == 0 && !walk.waits_for.iter().any(|w| self.walks.contains_key(w));
            if stuck {
                self.report.add(Tree::Frontier, &key, "the walk misses nothing, but has not ended");
            }
            let Some(root) = walk.root else {
                self.report.add(Tree::Frontier, &key, "the walk has no root");
                continue;
            };
            if !self.has(Tree::Merged, &root.0)? && !self.has(Tree::Frontier, &WalkRow::missing_key(&root))? {
                self.report.add(
                    Tree::Frontier,
                    &key,
                    "the walk's root is neither merged nor recorded as missing",
                );
            }
        }
        Ok(())
    }

    /// Returns whether `walk` is filling a gap in the DAG rather than fetching a new head.
    fn fetches_missing(&self, walk: u64) -> bool {
        self.walks.get(&walk).is_some_and(|walk| walk.has_followers)
    }

    pub(super) fn check_merged(&mut self) -> Result<(), StoreError> {
        let mut highest: Option<(u64, Vec<u8>)> = None;
        let mut absent = 0;
        self.each(Tree::Merged, |c, key, _| {
            let merged = c.merged(key)?;
            match merged {
                None => c.report.add(Tree::Merged, key, "the row cannot be read"),
                Some(merged) if !c.walks.contains_key(&merged.walk) => {
                    highest = highest.take().max(Some((merged.stamp.priority, key.to_vec())));
                }
                Some(_) => {}
            }
            if merged.is_some_and(|merged| merged.is_absent) {
                absent += 1;
            } else if !c.has(Tree::Blocks, key)? {
                c.report.add(Tree::Merged, key, "the block is merged, but its bytes are missing");
            }
            Ok(())
        })?;
        if absent != Counters::read(self.snapshot, Counter::AbsentBlocks)? {
            self.report.add(Tree::Counters, &[], "the count of blocks without bytes is wrong");
        }
        // Links always point to blocks of lower priority, so the block with the highest priority must be a head.
        if let Some((_, block)) = highest.filter(|_| self.has_all_blocks)
            && !self.has(Tree::Heads, &block)?
        {
            self.report.add(Tree::Heads, &block, "the block has the greatest priority, but is not a head");
        }
        Ok(())
    }

    /// Checks the blocks that `id` links to. None may be a head, and each must be either merged or recorded as missing.
    /// A missing block must belong to the walk that fetched `id` or to a walk that repairs the DAG.
    pub(super) fn check_links(
        &mut self,
        id: &BlockId,
        walk: u64,
        links: &[BlockId],
    ) -> Result<(), StoreError> {
        let open = self.walks.contains_key(&walk);
        for link in links {
            let missed = self.snapshot.get(Tree::Frontier, &WalkRow::missing_key(link))?;
            let is_fetched =
                missed.as_deref().and_then(WalkRow::decode_owner).is_some_and(|w| self.fetches_missing(w));
            let known = self.has(Tree::Merged, &link.0)? || (open && missed.is_some()) || is_fetched;
            if !known {
                self.report.add(
                    Tree::Blocks,
                    &id.0,
                    &format!("the block links to {link}, which is neither merged nor recorded as missing"),
                );
            }
            if !open && self.has(Tree::Heads, &link.0)? {
                self.report.add(
                    Tree::Heads,
                    &link.0,
                    "the block is a head, although another block links to it",
                );
            }
            let below = self.merged(&link.0)?.map(|merged| merged.walk);
            let below_is_open =
                below.is_some_and(|walk| self.walks.contains_key(&walk) && !self.fetches_missing(walk));
            if !open && below_is_open {
                self.report.add(
                    Tree::Merged,
                    &id.0,
                    "the block's walk has ended, but the walk of a block below it has not",
                );
            }
        }
        Ok(())
    }
}
