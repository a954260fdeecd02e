//! Lets the pinset's writer drive the Merkle-CRDT's backend.

use super::{
    BlockId, CrdtBackend, CrdtInput, CrdtOutput, Floor, Mark, PinHistory, Undelivered,
    cleanup::Cleanup,
    pending::elements,
    reconcile::Unfinished,
    rows::{ElementRow, OpenRemovalRow, PendingRow, WalkRow, decode_height, max_priority, next_walk},
    sealed_rows,
};
use cluster_core::{
    PeerId, Pin, PinKey,
    pinset::{
        Backend, Staged,
        backend::Accepted,
        counters::{Counter, Counters},
        mutation::Mutation,
    },
    ports::datastore::{StoreError, Tree},
    tables::Rows,
};

impl Backend for CrdtBackend {
    type Input = CrdtInput;
    type Output = CrdtOutput;

    fn reload(&mut self, staged: &Staged, counters: &Counters) -> Result<(), StoreError> {
        self.open.clear();
        self.outputs.clear();
        self.urgent = false;
        self.pack_now = false;
        self.republish = PinHistory::default();
        self.open_removals = !staged.range(Tree::Frontier, OpenRemovalRow::PREFIX, 1)?.is_empty();
        self.pending_rows = counters.get(Counter::Pending);
        self.may_have_sealed = !staged.range(Tree::Meta, sealed_rows::WAITING, 1)?.is_empty();
        self.has_stored_sealed = self.may_have_sealed;
        self.reported_waiting = self.pending_rows > 0;
        let view = staged.committed();
        (self.max_priority, self.next_walk) = (max_priority(view)?, next_walk(view)?);
        (self.floor, self.cleanup, self.unfinished) =
            (Floor::read(view)?, Cleanup::read(view)?, Unfinished::read(view)?);
        self.undelivered = Undelivered::read(view)?;
        self.last_written = self.max_priority;
        self.is_reconciling = false;
        let heads = staged.prefix(Tree::Heads, &[])?;
        self.head_heights =
            heads.iter().filter_map(|(k, v)| Some((BlockId::from_slice(k)?, decode_height(v)?))).collect();
        let walks = staged.prefix(Tree::Frontier, WalkRow::PREFIX)?;
        self.walks = walks
            .iter()
            .filter_map(|(k, v)| {
                Some((u64::from_be_bytes(k.get(1..)?.try_into().ok()?), WalkRow::decode(v)?))
            })
            .collect();
        self.has_stored_walks = !walks.is_empty();
        self.had_missing_blocks = !staged.range(Tree::Frontier, WalkRow::MISSING_PREFIX, 1)?.is_empty();
        Ok(())
    }

    fn hidden_versions(&self, staged: &Staged, key: &PinKey) -> Result<Vec<Vec<u8>>, StoreError> {
        Ok(elements(staged, key)?.into_iter().filter_map(|(_, row)| row.value).collect())
    }

    fn has_unsent_removal(&self, staged: &Staged, key: &PinKey) -> Result<bool, StoreError> {
        Ok(matches!(self.pending(staged, key)?, Some(PendingRow::Remove { .. })))
    }

    fn mark_repair(
        &self,
        staged: &Staged,
        key: &PinKey,
        previous: &[u8],
        value: &mut Vec<u8>,
    ) -> Result<(), StoreError> {
        super::repairs::mark(staged, key, previous, value)
    }

    fn mark_derived(&self, pin: &Pin, value: &mut Vec<u8>) {
        if pin.needs_derived_mark() {
            *value = pin.encode_marked();
        }
    }

    fn mark_upload(&self, local: &PeerId, value: &mut Vec<u8>) {
        super::uploads::mark(local, value);
    }

    fn accept(&mut self, mutation: &mut Mutation<'_>, change: Accepted<'_>) -> Result<(), StoreError> {
        self.add_pending(mutation, change)
    }

    fn accept_rows(
        &mut self,
        mutation: &mut Mutation<'_>,
        key: &PinKey,
        rows: &Rows,
    ) -> Result<(), StoreError> {
        self.add_sealed(mutation, key, rows)
    }

    fn apply(&mut self, mutation: &mut Mutation<'_>, input: CrdtInput) -> Result<(), StoreError> {
        match input {
            CrdtInput::FetchMissing { lost, holes } => self.fetch_missing(mutation, &lost, &holes),
            CrdtInput::ClearMark => {
                Mark::clear(mutation.staged);
                Ok(())
            }
            CrdtInput::Block { id, bytes } => self.take_block(mutation, id, bytes),
            CrdtInput::History(number, input) => {
                self.take_history(mutation, *input)?;
                self.urgent = true;
                self.outputs.push(CrdtOutput::History { number, is_reconciling: self.is_reconciling });
                Ok(())
            }
            CrdtInput::PublishAgain(elements) => {
                elements.iter().try_for_each(|element| self.publish_again(mutation, element))
            }
            CrdtInput::Delivered(priority) => {
                self.on_delivered(mutation.staged, priority);
                Ok(())
            }
            CrdtInput::Pack => {
                self.pack_now = true;
                Ok(())
            }
            CrdtInput::Tables(change) => {
                change.stage(mutation.staged).map(|feed| mutation.changes.extend(feed))
            }
            CrdtInput::Republish(pin_history) => {
                for id in pin_history.blocks {
                    if mutation.staged.has(Tree::Merged, &id.0)? {
                        self.republish.blocks.insert(id);
                    }
                }
                for (key, block) in pin_history.removed {
                    if mutation.staged.has(Tree::Tombstones, &ElementRow::key(&key, &block))? {
                        self.republish.removed.push((key, block));
                    }
                }
                Ok(())
            }
            CrdtInput::SetPacking(packing) => {
                self.configured = packing;
                Ok(())
            }
            CrdtInput::WalkStalled => {
                self.walk_stalled = true;
                Ok(())
            }
        }
    }

    fn is_urgent(&self) -> bool {
        self.urgent || self.pack_now || self.republish.len() > 0
    }

    fn seal(&mut self, mutation: &mut Mutation<'_>) -> Result<Vec<CrdtOutput>, StoreError> {
        self.urgent = false;
        self.packed = false;
        self.has_stored_walks = !self.walks.is_empty();
        self.pack(mutation)?;
        self.may_have_sealed &= self.pending_rows > 0;
        self.has_stored_sealed = self.may_have_sealed;
        if self.pending_rows > 0 || self.reported_waiting {
            self.reported_waiting = self.pending_rows > 0;
            let held = self.is_held();
            self.outputs.push(CrdtOutput::Waiting { operations: self.pending_rows, held });
        }
        Ok(std::mem::take(&mut self.outputs))
    }

    fn sealed_own(&self) -> bool {
        self.packed
    }
}
