//! Finds the blocks and tombstones to republish when a Go peer has missed changes to some pins.

use super::{BlockId, rows::ElementRow};
use cluster_core::{
    PinKey,
    ports::datastore::{Snapshot, StoreError, Tree},
};
use std::collections::BTreeSet;

/// Maximum number of live elements read per pin; the same limit applies to tombstones. Re-adding a pin keeps its
/// earlier elements, so a pin can exceed the limit. The excess is ignored.
const MAX_ELEMENTS: usize = 1024;

/// The history needed to reproduce the current state of some pins: the blocks that added them and the tombstones for
/// their earlier versions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PinHistory {
    /// The blocks that added the current values of the pins.
    pub blocks: BTreeSet<BlockId>,
    /// The tombstones, each as the pin's key and the ID of the block that added the removed element.
    pub removed: Vec<(PinKey, BlockId)>,
}

impl PinHistory {
    /// Collects the blocks and tombstones for `pins`, skipping the remaining pins once at least `limit` are collected.
    /// An add that is not yet packed into a block contributes nothing.
    ///
    /// # Errors
    /// When the store fails.
    pub(crate) fn of(view: &dyn Snapshot, pins: &[PinKey], limit: usize) -> Result<Self, StoreError> {
        let mut pin_history = Self::default();
        for pin in pins {
            if pin_history.len() >= limit {
                break;
            }
            let rows_of = |tree| -> Result<Vec<_>, StoreError> {
                let mut rows = view.prefix(tree, pin.as_bytes(), MAX_ELEMENTS)?;
                rows.retain(|(key, _)| ElementRow::pin_of(key).as_ref() == Some(pin));
                Ok(rows)
            };
            // The winning element is the one with `value: None`, because its value is stored in `Tree::Pins` instead.
            let wins = |row: &[u8]| ElementRow::decode(row).is_some_and(|row| row.value.is_none());
            let live = rows_of(Tree::Elements)?;
            let winners = live.iter().filter(|(_, row)| wins(row));
            pin_history.blocks.extend(winners.filter_map(|(key, _)| ElementRow::block_of(key)));
            let gone = rows_of(Tree::Tombstones)?;
            let gone = gone.iter().filter_map(|(key, _)| ElementRow::block_of(key));
            pin_history.removed.extend(gone.map(|block| (pin.clone(), block)));
        }
        Ok(pin_history)
    }

    pub(crate) fn len(&self) -> usize {
        self.blocks.len() + self.removed.len()
    }
}
