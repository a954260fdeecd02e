//! Takes the steps of a [`Cleanup`].

use super::{
    BlockId, CrdtBackend,
    cleanup::{Cleanup, KEY, Phase},
    rows::{ElementRow, MergedRow, Stamp},
};
use cluster_core::{
    pinset::{Staged, counters::Counter, mutation::Mutation},
    ports::{
        datastore::{StoreError, Tree},
        history::UNFINISHED_KEY,
    },
};
use prost::Message;

/// Number of rows that one step looks at.
const STEP_ROWS: usize = 2048;

/// A step also ends when it has deleted this many bytes of blocks, because it reads them.
const STEP_BYTES: u64 = 16 * 1024 * 1024;

impl CrdtBackend {
    pub(super) fn set_cleanup(&mut self, staged: &mut Staged, cleanup: Option<Cleanup>) {
        match &cleanup {
            Some(cleanup) => staged.put(Tree::Meta, KEY.to_vec(), cleanup.encode_to_vec()),
            None => staged.delete(Tree::Meta, KEY.to_vec()),
        }
        self.cleanup = cleanup;
    }

    /// Takes the next step of the cleanup.
    pub(super) fn step_cleanup(&mut self, mutation: &mut Mutation<'_>) -> Result<(), StoreError> {
        let Some(mut cleanup) = self.cleanup.take() else { return Ok(()) };
        let rows = cleanup.tree().map(|tree| mutation.staged.range_from(tree, &[], &cleanup.from, STEP_ROWS));
        let rows = rows.transpose()?.unwrap_or_default();
        let least_bytes = mutation.counters.get(Counter::BlockBytes).saturating_sub(STEP_BYTES);
        for (key, row) in &rows {
            match cleanup.phase() {
                Phase::MissingBlocks if key != UNFINISHED_KEY => {
                    mutation.staged.delete(Tree::Frontier, key.clone())
                }
                Phase::Elements => {
                    mutation.staged.delete(Tree::Elements, key.clone());
                    if let Some((pin, block)) = ElementRow::pin_of(key).zip(ElementRow::block_of(key)) {
                        mutation.counters.sub(Counter::Elements, 1);
                        mutation.fingerprint.remove_element(&pin, &block.0);
                    }
                }
                Phase::Tombstones => self.prune_tombstone(mutation, &cleanup, key, row)?,
                Phase::FetchedBlocks | Phase::Blocks => {
                    if let Some((id, row)) = BlockId::from_slice(key).zip(MergedRow::decode(row)) {
                        self.delete_block(mutation, &cleanup, id, row)?;
                    }
                }
                Phase::MissingBlocks | Phase::Shrink | Phase::Tidy => {}
            }
            cleanup.from = [key.as_slice(), &[0]].concat();
            if mutation.counters.get(Counter::BlockBytes) < least_bytes {
                break;
            }
        }
        self.set_cleanup(mutation.staged, if rows.is_empty() { cleanup.next_phase() } else { Some(cleanup) });
        Ok(())
    }

    fn is_pruned(&self, row: &MergedRow) -> bool {
        self.floor.prunes(row.stamp) && !self.walks.contains_key(&row.walk)
    }

    /// Deletes a tombstone if the block of its element is below the floor. That block is never merged again.
    fn prune_tombstone(
        &self,
        mutation: &mut Mutation<'_>,
        cleanup: &Cleanup,
        key: &[u8],
        row: &[u8],
    ) -> Result<(), StoreError> {
        let Some((pin, block)) = ElementRow::pin_of(key).zip(ElementRow::block_of(key)) else {
            return Ok(());
        };
        let is_needless = cleanup.is_reset || self.floor.covers(Stamp::of_tombstone(row)) || {
            let merged = mutation.staged.get(Tree::Merged, &block.0)?;
            merged.as_deref().and_then(MergedRow::decode).is_some_and(|row| self.is_pruned(&row))
        };
        if is_needless {
            mutation.staged.delete(Tree::Tombstones, key.to_vec());
            mutation.counters.sub(Counter::Tombstones, 1);
            mutation.fingerprint.remove_tombstone(&pin, &block.0);
        }
        Ok(())
    }

    fn delete_block(
        &self,
        mutation: &mut Mutation<'_>,
        cleanup: &Cleanup,
        id: BlockId,
        row: MergedRow,
    ) -> Result<(), StoreError> {
        if cleanup.drops_walks() {
            return if cleanup.is_reset || cleanup.walks.binary_search(&row.walk).is_ok() {
                row.remove(mutation, id)
            } else {
                Ok(())
            };
        }
        let keeps_row = row.stamp.run.is_none();
        if self.is_pruned(&row) && !self.head_heights.contains_key(&id) && !(keeps_row && row.is_absent) {
            row.remove(mutation, id)?;
            if keeps_row {
                MergedRow::add(mutation, id, row.stamp, row.walk, None);
            }
        }
        Ok(())
    }
}
