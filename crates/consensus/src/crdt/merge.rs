//! Merging a block of another peer (internals/wire-protocol.md#merging).

use super::{
    Block, BlockId, CrdtBackend, CrdtOutput, Delta,
    pending::elements,
    repairs::Base,
    rows::{ElementRow, MergedRow, OpenRemovalRow, PendingRow, Stamp, WalkRow},
    uploads,
};
use cluster_core::{
    Pin, PinKey, UnixMillis,
    claims::note_hidden_pin,
    pinset::{
        Staged,
        counters::Counter,
        mutation::{Before, Mutation},
    },
    ports::datastore::{StoreError, Tree},
};
use std::collections::BTreeMap;

/// An element that has arrived.
#[derive(Clone, Copy)]
pub(super) struct Added<'a> {
    /// The block that added it.
    pub(super) id: BlockId,
    pub(super) stamp: Stamp,
    pub(super) value: &'a [u8],
}

/// What a delta or a reconciliation changes of a single pin.
#[derive(Default)]
pub(super) struct KeyChange<'a> {
    /// The blocks whose elements are removed, with their stamps as far as they are known.
    pub(super) tombstones: Vec<(BlockId, Stamp)>,
    pub(super) elements: Vec<Added<'a>>,
}

impl CrdtBackend {
    /// Stores and merges a fetched block, unless it is already merged. Linked blocks that this peer lacks are recorded
    /// as missing.
    pub(super) fn take_block(
        &mut self,
        mutation: &mut Mutation<'_>,
        id: BlockId,
        bytes: Vec<u8>,
    ) -> Result<(), StoreError> {
        self.outputs.push(CrdtOutput::Taken(id));
        if !self.takes_blocks() {
            return Ok(());
        }
        if let Some(row) = mutation.staged.get(Tree::Merged, &id.0)? {
            let is_wanted = |row: &MergedRow| row.is_absent && !self.floor.prunes(row.stamp);
            if let Some(row) = MergedRow::decode(&row).filter(is_wanted) {
                row.remove(mutation, id)?;
                MergedRow::add(mutation, id, row.stamp, row.walk, Some(bytes));
            }
            return Ok(());
        }
        // Decoding should not fail, because the engine has already validated the block.
        let Ok(block) = Block::decode(&bytes) else { return Ok(()) };
        let stamp = Stamp { priority: block.delta.priority, run: block.delta.run };
        if self.floor.covers(stamp) {
            // It was pruned, so the pinset has its changes and those of its ancestors. It must not become a head.
            if mutation.staged.has(Tree::Frontier, &WalkRow::missing_key(&id))? {
                self.step_walk(mutation.staged, id, &[])?;
            }
            MergedRow::add(mutation, id, stamp, 0, None);
            return self.end_walks(mutation.staged);
        }
        let Some(walk) = self.step_walk(mutation.staged, id, &block.links)? else { return Ok(()) };
        MergedRow::add(mutation, id, stamp, walk, Some(bytes));
        self.on_arrived(mutation.staged, stamp);
        self.put_max_priority(mutation.staged, stamp.priority);
        // A delta with a `dag_name` belongs to another pinset, so skip it. Its block still remains part of this DAG.
        if block.delta.dag_name.is_empty() {
            for (key, change) in changes_of(&block.delta, id, stamp) {
                self.merge_key(mutation, Some(walk), &key, &change)?;
            }
            self.merge_sealed(mutation, &block.delta.sealed_rows)?;
        }
        self.end_walks(mutation.staged)
    }

    /// Applies an earlier unpin to an element just found by the initial fetch of the DAG. An unpin covers all ancestors
    /// of the heads known when it was accepted, including ancestors that had not been fetched yet.
    fn extend_removal(
        &mut self,
        staged: &mut Staged,
        waiting: &mut Option<PendingRow>,
        key: &PinKey,
        id: BlockId,
        walk: u64,
    ) -> Result<(), StoreError> {
        match waiting {
            Some(PendingRow::Remove { observed, heads, .. }) if self.finds_below(walk, heads) => {
                observed.push(id);
            }
            None if self.open_removals => {
                let row = staged.get(Tree::Frontier, &OpenRemovalRow::key(key))?;
                let row = row.as_deref().and_then(OpenRemovalRow::decode);
                let Some(OpenRemovalRow { heads }) = row.filter(|row| self.finds_below(walk, &row.heads))
                else {
                    return Ok(());
                };
                *waiting = Some(PendingRow::Remove { since: UnixMillis(0), observed: vec![id], heads });
            }
            _ => return Ok(()),
        }
        let Some(row) = waiting.clone() else { return Ok(()) };
        if staged.has(Tree::Pending, key.as_bytes())? {
            staged.put(Tree::Pending, key.as_bytes().to_vec(), row.encode());
        } else {
            self.open.insert(key.clone(), row);
        }
        Ok(())
    }

    /// Merges the changes of one pin. `walk` is the walk that fetched them.
    pub(super) fn merge_key(
        &mut self,
        mutation: &mut Mutation<'_>,
        walk: Option<u64>,
        key: &PinKey,
        change: &KeyChange<'_>,
    ) -> Result<(), StoreError> {
        let before = Before::read(mutation.staged, key)?;
        let mut waiting = self.pending(mutation.staged, key)?;
        // Skip reading the key's live elements if it has neither a pin nor a pending operation, because there cannot be
        // any. This is the common case during the initial fetch of the DAG.
        let mut live = match (&before, &waiting) {
            (None, None) => Vec::new(),
            _ => elements(mutation.staged, key)?,
        };
        // The winning element has `value: None`, because its value is stored in `Tree::Pins`. While an add is pending,
        // `Tree::Pins` holds the pending value instead, and no element has `value: None`.
        let winner = live.iter().position(|(_, row)| row.value.is_none());
        if let (Some(winner), Some(before)) = (winner, &before) {
            live[winner].1.value = Some(before.value().to_vec());
        }
        let winner = winner.map(|index| live[index].0);

        for (block, named) in &change.tombstones {
            let row_key = ElementRow::key(key, block);
            if mutation.staged.has(Tree::Tombstones, &row_key)? {
                continue;
            }
            let removed = live.iter().position(|(b, _)| b == block).map(|index| live.remove(index).1.stamp);
            mutation.staged.put(Tree::Tombstones, row_key.clone(), removed.unwrap_or(*named).to_tombstone());
            mutation.counters.add(Counter::Tombstones, 1);
            mutation.fingerprint.add_tombstone(key, &block.0);
            if removed.is_some() {
                mutation.staged.delete(Tree::Elements, row_key);
                mutation.counters.sub(Counter::Elements, 1);
                mutation.fingerprint.remove_element(key, &block.0);
            }
        }
        let old = live.len();
        for Added { id, stamp, value } in change.elements.iter().copied() {
            let row_key = ElementRow::key(key, &id);
            let is_removed = mutation.counters.get(Counter::Tombstones) > 0
                && mutation.staged.has(Tree::Tombstones, &row_key)?;
            if is_removed {
                if stamp.run.is_some() {
                    mutation.staged.put(Tree::Tombstones, row_key, stamp.to_tombstone());
                }
            // An element can come twice: by reconciliation and in its block, or in a block that was lost.
            } else if !live.iter().any(|(block, _)| *block == id) {
                live.push((id, ElementRow { stamp, value: Some(value.to_vec()) }));
                mutation.counters.add(Counter::Elements, 1);
                mutation.fingerprint.add_element(key, &id.0);
                if let Some(walk) = walk {
                    self.extend_removal(mutation.staged, &mut waiting, key, id, walk)?;
                }
            }
        }

        let hidden: &[BlockId] = match &waiting {
            Some(PendingRow::Remove { observed, .. }) => observed,
            Some(PendingRow::Add { .. }) | None => &[],
        };
        let pending_add = matches!(waiting, Some(PendingRow::Add { .. }));
        // The greatest priority wins, and on a tie the bytewise greatest value (internals/wire-protocol.md#merging).
        // The block decides between equal values, so the order in which elements arrive never matters.
        let best = live
            .iter()
            .filter(|(block, _)| !pending_add && !hidden.contains(block))
            .map(|(block, row)| (row.stamp.priority, row.value.as_deref().unwrap_or_default(), *block))
            .max()
            .map(|(_, value, block)| (value.to_vec(), block));

        // Store each value only once: the winning element's in `Tree::Pins`, the others in `Tree::Elements`.
        let best_block = best.as_ref().map(|(_, block)| *block);
        for (index, (block, row)) in live.iter_mut().enumerate() {
            let is_best = Some(*block) == best_block;
            if is_best {
                row.value = None;
            }
            if is_best != (Some(*block) == winner) || index >= old {
                mutation.staged.put(Tree::Elements, ElementRow::key(key, block), row.encode());
            }
        }
        let shown = if pending_add {
            before.as_ref().map(Before::value)
        } else {
            let value = best.as_ref().map(|(value, _)| value.as_slice());
            show(mutation, key, value, before.as_ref())?;
            value
        };
        let is_derived = |value| Pin::decode_lossy(key, value).is_claimed;
        if (before.is_some() || live.len() > 1) && !self.is_follower && shown.is_some_and(is_derived) {
            let lost = live.iter().filter_map(|(_, row)| Pin::decode(key, row.value.as_deref()?).ok());
            mutation.changes.extend(note_hidden_pin(mutation.staged, key, lost)?);
        }
        if self.is_follower {
            return Ok(());
        }
        if let Some(base) = shown.and_then(Base::of) {
            self.overrule_repair(mutation, key, base)?;
        }
        let has_new_version = before.is_some() && live.len() > old;
        let values = shown.into_iter().chain(live.iter().filter_map(|(_, row)| row.value.as_deref()));
        if has_new_version && hidden.is_empty() && uploads::has_own(&mutation.local, values) {
            self.undo_weakening(mutation, key)?;
        }
        Ok(())
    }
}

/// Groups the changes in the delta of the block `id` by pin.
fn changes_of(delta: &Delta, id: BlockId, stamp: Stamp) -> BTreeMap<PinKey, KeyChange<'_>> {
    let mut changes: BTreeMap<PinKey, KeyChange<'_>> = BTreeMap::new();
    for tombstone in &delta.tombstones {
        // Like Go peers, ignore a tombstone with a malformed key or block ID.
        let names = (PinKey::from_datastore_key(&tombstone.key), BlockId::from_datastore_key(&tombstone.id));
        if let (Ok(key), Ok(block)) = names {
            changes.entry(key).or_default().tombstones.push((block, Stamp::default()));
        }
    }
    for element in &delta.elements {
        if let Ok(key) = PinKey::from_datastore_key(&element.key) {
            // If a delta has several elements for one key, the bytewise greatest value wins, regardless of their order.
            let elements = &mut changes.entry(key).or_default().elements;
            let value = elements.pop().map_or(&element.value[..], |other| other.value.max(&element.value));
            elements.push(Added { id, stamp, value });
        }
    }
    changes
}

/// Makes `value` the pin in the pinset, or removes the pin if there is no value.
fn show(
    mutation: &mut Mutation<'_>,
    key: &PinKey,
    value: Option<&[u8]>,
    before: Option<&Before>,
) -> Result<(), StoreError> {
    match (value, before) {
        (Some(value), Some(before)) if before.value() == value => Ok(()),
        (Some(value), before) => mutation.put_pin(key, &Pin::decode_lossy(key, value), value, before),
        (None, Some(before)) => mutation.remove_pin(key, before),
        (None, None) => Ok(()),
    }
}
