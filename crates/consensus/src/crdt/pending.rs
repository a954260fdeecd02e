//! Pending operations: pins and unpins that are applied locally but not yet packed into a delta.

use super::{
    BlockId,
    backend::CrdtBackend,
    rows::{ElementRow, PendingRow},
};
use cluster_core::{
    PinKey,
    pinset::{Staged, backend::Accepted, counters::Counter, mutation::Mutation},
    ports::datastore::{StoreError, Tree},
};

/// Reads the live (not tombstoned) elements of `key`, sorted by block ID.
pub(super) fn elements(staged: &Staged, key: &PinKey) -> Result<Vec<(BlockId, ElementRow)>, StoreError> {
    let rows = staged.prefix(Tree::Elements, key.as_bytes())?;
    let decode = |(k, v): (Vec<u8>, Vec<u8>)| Some((ElementRow::block_of(&k)?, ElementRow::decode(&v)?));
    Ok(rows.into_iter().filter_map(decode).collect())
}

/// Saves a pin's current value in the winning element's row, before the value in `Tree::Pins` is overwritten.
pub(super) fn park_value(
    staged: &mut Staged,
    key: &PinKey,
    elements: &mut [(BlockId, ElementRow)],
    value: &[u8],
) {
    if let Some((block, row)) = elements.iter_mut().find(|(_, row)| row.value.is_none()) {
        row.value = Some(value.to_vec());
        staged.put(Tree::Elements, ElementRow::key(key, block), row.encode());
    }
}

impl CrdtBackend {
    pub(super) fn pending(&self, staged: &Staged, key: &PinKey) -> Result<Option<PendingRow>, StoreError> {
        if let Some(open) = self.open.get(key) {
            return Ok(Some(open.clone()));
        }
        // Without batching, there are usually no pending rows, so most changes need no read of the store here.
        if self.pending_rows == 0 {
            return Ok(None);
        }
        Ok(staged.get(Tree::Pending, key.as_bytes())?.as_deref().and_then(PendingRow::decode))
    }

    pub(super) fn set_pending(
        &mut self,
        mutation: &mut Mutation<'_>,
        key: &PinKey,
        row: Option<PendingRow>,
    ) -> Result<(), StoreError> {
        if row.is_none() {
            self.take_sealed(mutation.staged, key)?;
        }
        let stored = self.pending_rows > 0 && mutation.staged.has(Tree::Pending, key.as_bytes())?;
        match row {
            Some(row) if self.defers() => {
                // Drop any earlier operation on this key from `self.open`. There can be one if packing switched to
                // deferred in the middle of this batch.
                self.open.remove(key);
                mutation.staged.put(Tree::Pending, key.as_bytes().to_vec(), row.encode());
                if !stored {
                    self.count_pending(mutation, 1);
                }
            }
            row => {
                if stored {
                    mutation.staged.delete(Tree::Pending, key.as_bytes().to_vec());
                    self.count_pending(mutation, -1);
                }
                match row {
                    Some(row) => self.open.insert(key.clone(), row),
                    None => self.open.remove(key),
                };
            }
        }
        Ok(())
    }

    pub(super) fn count_pending(&mut self, mutation: &mut Mutation<'_>, by: i64) {
        let step = by.unsigned_abs();
        if by > 0 {
            self.pending_rows += step;
            mutation.counters.add(Counter::Pending, step);
        } else {
            self.pending_rows = self.pending_rows.saturating_sub(step);
            mutation.counters.sub(Counter::Pending, step);
        }
    }

    /// Queues an accepted operation for the next delta, replacing any earlier operation on the same key. A delta
    /// therefore either adds a key once or removes it, never both.
    pub(super) fn add_pending(
        &mut self,
        mutation: &mut Mutation<'_>,
        change: Accepted<'_>,
    ) -> Result<(), StoreError> {
        let Accepted { key, value, previous } = change;
        let waiting = self.pending(mutation.staged, key)?;
        let since = waiting.as_ref().map_or(mutation.now, PendingRow::since);
        if value.is_some() {
            match (&waiting, previous) {
                // Nothing to save: there is no previous value, or it was never published in a block.
                (Some(PendingRow::Add { .. }), _) | (_, None) => {}
                (Some(PendingRow::Remove { .. }) | None, Some(previous)) => {
                    let mut elements = elements(mutation.staged, key)?;
                    park_value(mutation.staged, key, &mut elements, previous);
                }
            }
            return self.set_pending(mutation, key, Some(PendingRow::Add { since }));
        }
        let mut elements = elements(mutation.staged, key)?;
        if !matches!(waiting, Some(PendingRow::Add { .. }))
            && let Some(previous) = previous
        {
            park_value(mutation.staged, key, &mut elements, previous);
        }
        let observed: Vec<BlockId> = elements.into_iter().map(|(block, _)| block).collect();
        let row = (!observed.is_empty()).then(|| {
            // Include the heads whose ancestors are still being fetched. These heads were announced before the removal,
            // so the removal must also apply to any version of the pin that turns up in their ancestors.
            let roots = self.walks.values().filter_map(|walk| walk.root);
            let mut heads: Vec<BlockId> = self.heads().into_iter().chain(roots).collect();
            heads.sort_unstable();
            heads.dedup();
            PendingRow::Remove { since, observed, heads }
        });
        self.set_pending(mutation, key, row)
    }
}
