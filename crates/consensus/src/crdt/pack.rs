//! Packing operations into deltas (internals/wire-protocol.md#writing).

use super::{
    Block, BlockId, CrdtBackend, CrdtOutput, Delta, Element, MAX_DELTA, PinHistory, Tombstone,
    rows::{ElementRow, MergedRow, OpenRemovalRow, PendingRow, Stamp, encode_height},
};
use cluster_core::{
    PinKey,
    pinset::{counters::Counter, mutation::Mutation, stored_pin},
    ports::datastore::{StoreError, Tree},
};
use std::collections::BTreeSet;

/// Maximum number of pending rows read for one delta.
const PENDING_PAGE: usize = 4096;

/// Upper bound on the encoding overhead of one element or tombstone in a delta, in bytes. Includes room for the delta's
/// fields `priority` and `run`.
const ENTRY_OVERHEAD: usize = 36;

/// A delta under construction, plus the data needed to update the store when it is written.
#[derive(Default)]
struct Draft {
    delta: Delta,
    /// A conservative estimate of the delta's encoded size, in bytes.
    size: usize,
    added: Vec<PinKey>,
    /// The delta's tombstones, each as the pin's key, and the ID and stamp of the block that added the removed element.
    removed: Vec<(PinKey, BlockId, Stamp)>,
    /// Old blocks being republished. The new block links to them in addition to the heads.
    links: BTreeSet<BlockId>,
}

impl Draft {
    fn fits(&self, more: usize) -> bool {
        self.size + more <= MAX_DELTA
    }

    fn is_empty(&self) -> bool {
        self.delta.elements.is_empty()
            && self.delta.tombstones.is_empty()
            && self.delta.sealed_rows.is_empty()
            && self.links.is_empty()
    }

    fn add(&mut self, key: &PinKey, value: Vec<u8>) {
        let text = key.to_datastore_key();
        self.size += text.len() + value.len() + ENTRY_OVERHEAD;
        self.delta.elements.push(Element { key: text, value });
        self.added.push(key.clone());
    }

    fn remove(&mut self, key: &PinKey, block: BlockId, stamp: Stamp) {
        self.repeat_removal(key, block);
        self.removed.push((key.clone(), block, stamp));
    }

    /// Adds a tombstone to the delta. Unlike [`Draft::remove`], this leaves the store's rows unchanged.
    fn repeat_removal(&mut self, key: &PinKey, block: BlockId) {
        let tombstone = Tombstone { key: key.to_datastore_key(), id: block.to_datastore_key() };
        self.size += tombstone.key.len() + tombstone.id.len() + ENTRY_OVERHEAD;
        self.delta.tombstones.push(tombstone);
    }
}

/// Returns an upper bound on the encoded size of a tombstone for `key`.
fn removal_size(key: &PinKey) -> usize {
    2 * key.as_bytes().len() + 2 * 34 + ENTRY_OVERHEAD
}

impl CrdtBackend {
    /// Packs operations into deltas, starting with the current batch's operations unless packing is deferred.
    /// Operations queued in `Tree::Pending` follow if [`CrdtInput::Pack`](super::CrdtInput::Pack) was received or
    /// packing is no longer deferred. To keep the batch small, at most one delta's worth of queued operations is
    /// packed.
    pub(super) fn pack(&mut self, mutation: &mut Mutation<'_>) -> Result<(), StoreError> {
        let mut draft = Draft::default();
        for (key, row) in std::mem::take(&mut self.open) {
            draft = self.draft_one(mutation, draft, &key, &row)?;
        }
        let pack_now = std::mem::take(&mut self.pack_now) && !self.is_held();
        if self.pending_rows > 0 && (pack_now || !self.defers()) {
            for (key, row) in mutation.staged.range(Tree::Pending, &[], PENDING_PAGE)? {
                if !draft.is_empty() && !draft.fits(MAX_DELTA / 2) {
                    break;
                }
                mutation.staged.delete(Tree::Pending, key.clone());
                self.count_pending(mutation, -1);
                if let (Ok(key), Some(row)) = (PinKey::from_bytes(&key), PendingRow::decode(&row)) {
                    draft = self.draft_one(mutation, draft, &key, &row)?;
                }
            }
        }
        // Republish only after the initial fetch of the DAG: a new delta must exceed the highest priority in the DAG,
        // which is unknown until then.
        if !self.is_held() {
            let PinHistory { blocks, removed } = std::mem::take(&mut self.republish);
            for (key, block) in removed {
                draft = self.make_room(mutation, draft, removal_size(&key));
                draft.repeat_removal(&key, block);
            }
            draft.links = blocks;
        }
        self.write_block(mutation, draft);
        Ok(())
    }

    /// If `draft` has no room for `more` additional bytes, writes it as a block and returns an empty draft.
    fn make_room(&mut self, mutation: &mut Mutation<'_>, draft: Draft, more: usize) -> Draft {
        if draft.fits(more) {
            return draft;
        }
        self.write_block(mutation, draft);
        Draft::default()
    }

    /// Adds one operation to the delta under construction.
    fn draft_one(
        &mut self,
        mutation: &mut Mutation<'_>,
        mut draft: Draft,
        key: &PinKey,
        row: &PendingRow,
    ) -> Result<Draft, StoreError> {
        // Rows go into the same block as their pin.
        let sealed = self.take_sealed(mutation.staged, key)?;
        let sealed_size = sealed.iter().map(|rows| rows.len() + ENTRY_OVERHEAD).sum::<usize>();
        match row {
            PendingRow::Add { .. } => {
                let Some(stored) = mutation.staged.get(Tree::Pins, key.as_bytes())? else { return Ok(draft) };
                let value = stored_pin::value(&stored).to_vec();
                let size = value.len() + 2 * key.as_bytes().len() + ENTRY_OVERHEAD;
                draft = self.make_room(mutation, draft, size + sealed_size);
                draft.add(key, value);
            }
            PendingRow::Remove { observed, heads, .. } => {
                if self.walks.keys().any(|walk| self.finds_below(*walk, heads)) {
                    let row = OpenRemovalRow { heads: heads.clone() };
                    mutation.staged.put(Tree::Frontier, OpenRemovalRow::key(key), row.encode());
                    self.open_removals = true;
                }
                draft = self.make_room(mutation, draft, observed.len() * removal_size(key) + sealed_size);
                for block in observed {
                    // Another peer may have removed the element meanwhile; one tombstone is enough.
                    let row = mutation.staged.get(Tree::Elements, &ElementRow::key(key, block))?;
                    let Some(element) = row.as_deref().and_then(ElementRow::decode) else { continue };
                    draft = self.make_room(mutation, draft, removal_size(key));
                    draft.remove(key, *block, element.stamp);
                }
            }
        }
        draft.size += sealed_size;
        draft.delta.sealed_rows.extend(sealed);
        Ok(draft)
    }

    /// Writes the draft as a block of this peer. The block links to all heads and becomes the only head.
    fn write_block(&mut self, mutation: &mut Mutation<'_>, draft: Draft) {
        if draft.is_empty() {
            return;
        }
        self.packed = true;
        let priority = self.max_priority.saturating_add(1);
        let stamp = Stamp { priority, run: self.run };
        let delta = Delta { priority, run: self.run, ..draft.delta };
        let mut links = self.heads();
        links.extend(draft.links);
        links.sort_unstable();
        links.dedup();
        let bytes = Block { links, delta }.encode();
        let id = BlockId::of(&bytes);
        self.put_max_priority(mutation.staged, priority);
        self.on_written(mutation.staged, stamp);
        for key in &draft.added {
            let row = ElementRow { stamp, value: None };
            mutation.staged.put(Tree::Elements, ElementRow::key(key, &id), row.encode());
            mutation.fingerprint.add_element(key, &id.0);
        }
        mutation.counters.add(Counter::Elements, draft.added.len() as u64);
        for (key, block, of_element) in &draft.removed {
            let row_key = ElementRow::key(key, block);
            mutation.staged.delete(Tree::Elements, row_key.clone());
            mutation.staged.put(Tree::Tombstones, row_key, of_element.to_tombstone());
            mutation.fingerprint.remove_element(key, &block.0);
            mutation.fingerprint.add_tombstone(key, &block.0);
        }
        mutation.counters.sub(Counter::Elements, draft.removed.len() as u64);
        mutation.counters.add(Counter::Tombstones, draft.removed.len() as u64);
        MergedRow::add(mutation, id, stamp, 0, Some(bytes));
        for head in std::mem::take(&mut self.head_heights).into_keys() {
            mutation.staged.delete(Tree::Heads, head.0.to_vec());
        }
        self.head_heights.insert(id, priority);
        mutation.staged.put(Tree::Heads, id.0.to_vec(), encode_height(priority));
        self.outputs.push(CrdtOutput::Announce(id));
    }
}
