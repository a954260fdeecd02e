//! Merges what a reconciliation brings into the pinset, and moves the floor.

use super::{
    HistoryInput,
    messages::{Entry, Part},
    unfinished::{RECONCILED_KEY, RESET_KEY, Unfinished},
};
use crate::crdt::{
    BlockId, CrdtBackend, Floor, MAX_PRIORITY,
    cleanup::Cleanup,
    merge::{Added, KeyChange},
    rows::{ElementRow, MergedRow, WalkRow, encode_height},
};
use cluster_core::{
    PinKey,
    pinset::{Staged, mutation::Mutation},
    ports::{
        datastore::{StoreError, Tree},
        history::{Progress, UNFINISHED_KEY},
    },
};
use prost::Message;
use std::collections::BTreeMap;

impl CrdtBackend {
    pub(in crate::crdt) fn take_history(
        &mut self,
        mutation: &mut Mutation<'_>,
        input: HistoryInput,
    ) -> Result<(), StoreError> {
        match input {
            HistoryInput::Begin { heads, max_priority, total } if self.cleanup.is_none() => {
                self.is_reconciling = true;
                self.begin_holding(mutation.staged, &heads)?;
                self.drop_walks(mutation.staged);
                self.put_max_priority(mutation.staged, max_priority.min(MAX_PRIORITY));
                let heads = heads.into_iter().map(|head| head.key).collect();
                self.set_unfinished(mutation.staged, Some(Unfinished { heads, done: 0, total }));
            }
            HistoryInput::Rows { part, arrived, removed, forked, progress: Progress { done, total } }
                if self.is_reconciling =>
            {
                forked.iter().try_for_each(|element| self.publish_again(mutation, element))?;
                match part {
                    Part::Elements => {
                        let removed = self.hold_removals(mutation.staged, removed, &forked)?;
                        self.take_changes(mutation, &arrived, &removed)?;
                    }
                    Part::Tombstones => {
                        let removed = self.hold_removals(mutation.staged, arrived, &[])?;
                        self.take_changes(mutation, &[], &removed)?;
                    }
                    Part::Blocks => {
                        self.take_block_ids(mutation, &arrived)?;
                        if !arrived.is_empty() {
                            self.merge_held_removals(mutation)?;
                        }
                    }
                }
                let unfinished = self.unfinished.take().map(|old| Unfinished { done, total, ..old });
                self.set_unfinished(mutation.staged, unfinished);
            }
            HistoryInput::Finish { floor, heads, known_heads } if self.is_reconciling => {
                self.is_reconciling = false;
                self.take_heads(mutation, &heads, &known_heads)?;
                self.merge_held_removals(mutation)?;
                self.raise_floor(mutation.staged, &floor);
                self.set_unfinished(mutation.staged, None);
            }
            HistoryInput::Reset { heads } if self.cleanup.is_none() && self.is_follower => {
                self.drop_walks(mutation.staged);
                self.heads().into_iter().for_each(|head| self.drop_head(mutation.staged, head));
                self.floor = Floor::default();
                self.floor.stage(mutation.staged);
                mutation.staged.put(Tree::Meta, RESET_KEY.to_vec(), Vec::new());
                self.set_cleanup(mutation.staged, Some(Cleanup::resetting()));
                let heads = heads.into_iter().map(|head| head.key).collect();
                self.set_unfinished(mutation.staged, Some(Unfinished { heads, done: 0, total: 0 }));
            }
            HistoryInput::Abort => self.is_reconciling = false,
            HistoryInput::GiveUp if self.cleanup.is_none() => self.drop_walks(mutation.staged),
            HistoryInput::Prune { floor, heads }
                if self.cleanup.is_none()
                    && self.unfinished.is_none()
                    && are_merged(mutation.staged, heads.iter().map(|head| &head.0[..]))? =>
            {
                self.raise_floor(mutation.staged, &floor);
            }
            HistoryInput::Step => self.step_cleanup(mutation)?,
            _ => {}
        }
        Ok(())
    }

    /// Ends an unfinished reconciliation if blocks have brought all that it was to bring, as from Go peers.
    pub(in crate::crdt) fn end_unfinished_by_blocks(
        &mut self,
        staged: &mut Staged,
    ) -> Result<(), StoreError> {
        if let Some(unfinished) = self.unfinished.as_ref().filter(|_| self.walks.is_empty())
            && are_merged(staged, unfinished.heads.iter().map(Vec::as_slice))?
        {
            self.set_unfinished(staged, None);
        }
        Ok(())
    }

    fn set_unfinished(&mut self, staged: &mut Staged, unfinished: Option<Unfinished>) {
        match &unfinished {
            Some(row) => staged.put(Tree::Frontier, UNFINISHED_KEY.to_vec(), row.encode_to_vec()),
            None => staged.delete(Tree::Frontier, UNFINISHED_KEY.to_vec()),
        }
        self.unfinished = unfinished;
    }

    /// Drops the open walks, which may wait for blocks that nobody has any more.
    fn drop_walks(&mut self, staged: &mut Staged) {
        staged.put(Tree::Meta, RECONCILED_KEY.to_vec(), Vec::new());
        let walks = Vec::from_iter(std::mem::take(&mut self.walks).into_keys());
        self.walk_stalled = false;
        self.open_removals = false;
        walks.iter().for_each(|walk| staged.delete(Tree::Frontier, WalkRow::key(*walk)));
        if !walks.is_empty() {
            self.set_cleanup(staged, Some(Cleanup::dropping(walks)));
        }
    }

    pub(super) fn take_changes(
        &mut self,
        mutation: &mut Mutation<'_>,
        elements: &[Entry],
        tombstones: &[Entry],
    ) -> Result<(), StoreError> {
        let names = |entry: &Entry| ElementRow::pin_of(&entry.key).zip(entry.block());
        let mut changes: BTreeMap<PinKey, KeyChange<'_>> = BTreeMap::new();
        let mut last_unseen = None;
        for entry in elements.iter().filter(|entry| entry.priority <= MAX_PRIORITY) {
            let Some((key, id)) = names(entry) else { continue };
            // The source may be behind, and still have an element whose tombstone was pruned here.
            if last_unseen == Some(id) || !self.has_seen(mutation.staged, id, entry.stamp())? {
                last_unseen = Some(id);
                self.put_max_priority(mutation.staged, entry.priority);
                changes.entry(key).or_default().elements.push(Added {
                    id,
                    stamp: entry.stamp(),
                    value: &entry.value,
                });
            }
        }
        for entry in tombstones {
            let Some((key, id)) = names(entry) else { continue };
            if !self.floor.covers(entry.stamp()) || mutation.staged.has(Tree::Elements, &entry.key)? {
                changes.entry(key).or_default().tombstones.push((id, entry.stamp()));
            }
        }
        changes.iter().try_for_each(|(key, change)| self.merge_key(mutation, None, key, change))
    }

    fn take_block_ids(&mut self, mutation: &mut Mutation<'_>, blocks: &[Entry]) -> Result<(), StoreError> {
        // The number keeps these rows out of the cuts that other peers have got before.
        let walk = self.take_walk_number(mutation.staged);
        for block in blocks {
            if let Some(id) = block.block()
                && !self.has_seen(mutation.staged, id, block.stamp())?
            {
                self.add_block_id(mutation, id, block, walk);
            }
        }
        Ok(())
    }

    fn add_block_id(&mut self, mutation: &mut Mutation<'_>, id: BlockId, block: &Entry, walk: u64) {
        self.put_max_priority(mutation.staged, block.priority.min(MAX_PRIORITY));
        MergedRow::add(mutation, id, block.stamp(), walk, None);
        self.on_arrived(mutation.staged, block.stamp());
    }

    /// Replaces the heads that the source had, `known`, by its heads.
    fn take_heads(
        &mut self,
        mutation: &mut Mutation<'_>,
        heads: &[Entry],
        known: &[Entry],
    ) -> Result<(), StoreError> {
        let known = Vec::from_iter(known.iter().filter_map(Entry::block));
        // Another head of this peer may descend from the source's heads.
        let may_be_ahead = self.head_heights.keys().any(|head| !known.contains(head));
        let heads = BTreeMap::from_iter(heads.iter().filter_map(|head| Some((head.block()?, head))));
        for old in known {
            if !heads.contains_key(&old) && self.head_heights.contains_key(&old) {
                self.drop_head(mutation.staged, old);
            }
        }
        let walk = self.take_walk_number(mutation.staged);
        for (id, head) in heads {
            if may_be_ahead && self.has_seen(mutation.staged, id, head.stamp())? {
                continue;
            }
            if !mutation.staged.has(Tree::Merged, &id.0)? {
                self.add_block_id(mutation, id, head, walk);
            }
            self.head_heights.insert(id, head.priority);
            mutation.staged.put(Tree::Heads, id.0.to_vec(), encode_height(head.priority));
        }
        Ok(())
    }

    fn raise_floor(&mut self, staged: &mut Staged, floor: &Floor) {
        let before = self.floor.clone();
        self.floor.merge(floor);
        if self.floor != before {
            self.floor.stage(staged);
            self.set_cleanup(staged, Some(Cleanup::pruning()));
        }
    }
}

fn are_merged<'a>(staged: &Staged, mut ids: impl Iterator<Item = &'a [u8]>) -> Result<bool, StoreError> {
    ids.try_fold(true, |all, id| Ok(all && staged.has(Tree::Merged, id)?))
}
