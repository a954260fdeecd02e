//! Merging a block of another peer (reference/wire-protocol.md#merging).

use super::{
    Block, BlockId, CrdtBackend, CrdtOutput, Delta,
    pending::elements,
    repairs::base_of,
    rows::{ElementRow, MergedRow, OpenRemovalRow, PendingRow},
};
use cluster_core::{
    Pin, PinKey, UnixMillis,
    pinset::{
        Staged,
        counters::Counter,
        mutation::{Before, Mutation},
    },
    ports::datastore::{StoreError, Tree},
};
use std::collections::BTreeMap;

/// The block that is being merged.
#[derive(Clone, Copy)]
struct Found {
    id: BlockId,
    /// The walk that fetched the block.
    walk: u64,
    priority: u64,
}

/// A delta's changes to a single pin.
#[derive(Default)]
struct KeyChange<'a> {
    tombstones: Vec<BlockId>,
    element: Option<&'a [u8]>,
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
        if mutation.staged.has(Tree::Merged, &id.0)? {
            return Ok(());
        }
        // Decoding should not fail, because the engine has already validated the block.
        let Ok(block) = Block::decode(&bytes) else { return Ok(()) };
        let Some(walk) = self.step_walk(mutation.staged, id, &block.links)? else { return Ok(()) };
        let priority = block.delta.priority;
        mutation.staged.put(Tree::Merged, id.0.to_vec(), MergedRow { priority, walk }.encode());
        mutation.staged.put(Tree::Blocks, id.0.to_vec(), bytes);
        mutation.counters.add(Counter::Merged, 1);
        self.put_max_priority(mutation.staged, priority);
        // A delta with a `dag_name` belongs to another pinset, so skip it. Its block still remains part of this DAG.
        if block.delta.dag_name.is_empty() {
            self.merge_delta(mutation, id, walk, &block.delta)?;
        }
        self.end_walks(mutation.staged)
    }

    fn merge_delta(
        &mut self,
        mutation: &mut Mutation<'_>,
        id: BlockId,
        walk: u64,
        delta: &Delta,
    ) -> Result<(), StoreError> {
        let mut changes: BTreeMap<PinKey, KeyChange<'_>> = BTreeMap::new();
        for tombstone in &delta.tombstones {
            // Like Go peers, ignore a tombstone with a malformed key or block ID.
            let names =
                (PinKey::from_datastore_key(&tombstone.key), BlockId::from_datastore_key(&tombstone.id));
            if let (Ok(key), Ok(block)) = names {
                changes.entry(key).or_default().tombstones.push(block);
            }
        }
        for element in &delta.elements {
            if let Ok(key) = PinKey::from_datastore_key(&element.key) {
                // If a delta has several elements for one key, the bytewise greatest value wins, regardless of their
                // order.
                let greatest = &mut changes.entry(key).or_default().element;
                *greatest = (*greatest).max(Some(&element.value));
            }
        }
        for (key, change) in changes {
            self.merge_key(mutation, Found { id, walk, priority: delta.priority }, &key, &change)?;
        }
        Ok(())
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

    fn merge_key(
        &mut self,
        mutation: &mut Mutation<'_>,
        found: Found,
        key: &PinKey,
        change: &KeyChange<'_>,
    ) -> Result<(), StoreError> {
        let Found { id, walk, priority } = found;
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

        for block in &change.tombstones {
            let row_key = ElementRow::key(key, block);
            if mutation.staged.has(Tree::Tombstones, &row_key)? {
                continue;
            }
            mutation.staged.put(Tree::Tombstones, row_key.clone(), Vec::new());
            mutation.counters.add(Counter::Tombstones, 1);
            mutation.fingerprint.add_tombstone(key, &block.0);
            if let Some(index) = live.iter().position(|(b, _)| b == block) {
                live.remove(index);
                mutation.staged.delete(Tree::Elements, row_key);
                mutation.counters.sub(Counter::Elements, 1);
                mutation.fingerprint.remove_element(key, &block.0);
            }
        }
        if let Some(value) = change.element
            && !mutation.staged.has(Tree::Tombstones, &ElementRow::key(key, &id))?
            // Avoid adding the element twice: a block that was lost and refetched is merged a second time.
            && !live.iter().any(|(block, _)| *block == id)
        {
            live.push((id, ElementRow { priority, value: Some(value.to_vec()) }));
            mutation.counters.add(Counter::Elements, 1);
            mutation.fingerprint.add_element(key, &id.0);
            self.extend_removal(mutation.staged, &mut waiting, key, id, walk)?;
        }

        let hidden: &[BlockId] = match &waiting {
            Some(PendingRow::Remove { observed, .. }) => observed,
            Some(PendingRow::Add { .. }) | None => &[],
        };
        let pending_add = matches!(waiting, Some(PendingRow::Add { .. }));
        // The greatest priority wins, and on a tie the bytewise greatest value (reference/wire-protocol.md#merging).
        // The block decides between equal values, so the order in which elements arrive never matters.
        let best = live
            .iter()
            .filter(|(block, _)| !pending_add && !hidden.contains(block))
            .map(|(block, row)| (row.priority, row.value.as_deref().unwrap_or_default(), *block))
            .max()
            .map(|(_, value, block)| (value.to_vec(), block));

        // Store each value only once: the winning element's in `Tree::Pins`, the others in `Tree::Elements`.
        let best_block = best.as_ref().map(|(_, block)| *block);
        for (block, row) in &mut live {
            let is_best = Some(*block) == best_block;
            if is_best {
                row.value = None;
            }
            if is_best != (Some(*block) == winner) || *block == id {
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
        match shown.and_then(base_of) {
            Some(base) if !self.is_follower => self.overrule_repair(mutation, key, base),
            _ => Ok(()),
        }
    }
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
