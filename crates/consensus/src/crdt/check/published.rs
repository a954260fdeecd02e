//! Checks that blocks, element rows and pins agree.

use super::{Checker, PAGE};
use crate::crdt::reconcile::was_reset;
use crate::crdt::{
    Block, BlockId,
    rows::{ElementRow, PendingRow, Stamp},
};
use cluster_core::{
    PinKey,
    pinset::stored_pin,
    ports::datastore::{Cursor, StoreError, Tree},
};
use std::collections::BTreeMap;

type Elements = Vec<(BlockId, ElementRow)>;

impl Checker<'_> {
    /// Checks that the store has the rows that merging each block should have created. Returns the total number of live
    /// (not tombstoned) elements in the blocks.
    pub(super) fn check_blocks(&mut self) -> Result<u64, StoreError> {
        let mut live = 0;
        self.each(Tree::Blocks, |c, key, bytes| {
            let (Some(id), Ok(block)) = (BlockId::from_slice(key), Block::decode(bytes)) else {
                c.report.add(Tree::Blocks, key, "the row cannot be read");
                return Ok(());
            };
            if BlockId::of(bytes) != id {
                c.report.add(Tree::Blocks, key, "the bytes do not match the block's hash");
            }
            let Some(merged) = c.merged(key)? else {
                c.report.add(Tree::Blocks, key, "the block is stored, but not merged");
                return Ok(());
            };
            if merged.stamp != (Stamp { priority: block.delta.priority, run: block.delta.run }) {
                c.report.add(Tree::Merged, key, "the priority or the run differs from the block's");
            }
            if c.has_all_blocks {
                c.check_links(&id, merged.walk, &block.links)?;
            }
            if !block.delta.dag_name.is_empty() {
                return Ok(());
            }
            for tombstone in &block.delta.tombstones {
                let names =
                    (PinKey::from_datastore_key(&tombstone.key), BlockId::from_datastore_key(&tombstone.id));
                if let (Ok(pin), Ok(removed)) = names {
                    let row = ElementRow::key(&pin, &removed);
                    let may_be_pruned = !c.has_all_blocks && !c.has(Tree::Elements, &row)?;
                    if !may_be_pruned && !c.has(Tree::Tombstones, &row)? {
                        c.report.add(Tree::Tombstones, &row, "the tombstone of a merged block is missing");
                    }
                }
            }
            let mut values: BTreeMap<PinKey, &[u8]> = BTreeMap::new();
            for element in &block.delta.elements {
                if let Ok(pin) = PinKey::from_datastore_key(&element.key) {
                    let value = values.entry(pin).or_default();
                    *value = (*value).max(&element.value);
                }
            }
            for (pin, value) in values {
                live += u64::from(c.check_element(&pin, &id, merged.stamp, value)?);
            }
            Ok(())
        })?;
        Ok(live)
    }

    /// Checks that the stored [`ElementRow`] for `pin` matches the `stamp` and `value` found in block `id`. Returns
    /// `false`, without checking, if the element has a tombstone.
    fn check_element(
        &mut self,
        pin: &PinKey,
        id: &BlockId,
        stamp: Stamp,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        let key = ElementRow::key(pin, id);
        if self.has(Tree::Tombstones, &key)? {
            return Ok(false);
        }
        let row = self.snapshot.get(Tree::Elements, &key)?;
        let fits = match row.as_deref().and_then(ElementRow::decode) {
            None => !self.has_all_blocks,
            Some(row) if row.stamp != stamp => false,
            Some(ElementRow { value: Some(kept), .. }) => kept == value,
            Some(ElementRow { value: None, .. }) => {
                let shown = self.snapshot.get(Tree::Pins, pin.as_bytes())?;
                shown.is_some_and(|row| stored_pin::value(&row) == value)
            }
        };
        if !fits {
            self.report.add(Tree::Elements, &key, "the element is missing, or differs from its block");
        }
        Ok(true)
    }

    /// Checks the rows of every pin key: first the keys that have CRDT elements, then the keys that appear only in
    /// `Tree::Pins` or `Tree::Pending`.
    pub(super) fn check_keys(&mut self, in_blocks: u64) -> Result<(), StoreError> {
        let mut rows = 0u64;
        let mut current: Option<(PinKey, Elements)> = None;
        self.each(Tree::Elements, |c, row_key, row| {
            rows += 1;
            let names = (ElementRow::pin_of(row_key), ElementRow::block_of(row_key), ElementRow::decode(row));
            let (Some(pin), Some(block), Some(element)) = names else {
                c.report.add(Tree::Elements, row_key, "the row cannot be read");
                return Ok(());
            };
            if c.has(Tree::Tombstones, row_key)? {
                c.report.add(Tree::Elements, row_key, "the element has a tombstone, but still exists");
            }
            match &mut current {
                Some((same, elements)) if *same == pin => elements.push((block, element)),
                _ => {
                    if let Some((done, elements)) = current.take() {
                        c.check_key(&done, &elements)?;
                    }
                    current = Some((pin, vec![(block, element)]));
                }
            }
            Ok(())
        })?;
        if let Some((done, elements)) = current {
            self.check_key(&done, &elements)?;
        }
        if self.has_all_blocks && rows != in_blocks {
            self.report.add(
                Tree::Elements,
                &[],
                &format!("there are {rows} elements, but the blocks hold {in_blocks} live ones"),
            );
        }
        // Also check keys that have a pin or a pending operation but no CRDT element. A pin may lack an element only
        // while its add operation is waiting to be packed; `check_key` reports any other case.
        let may_lack_elements = was_reset(self.snapshot)?;
        for tree in
            [Tree::Pins, Tree::Pending].into_iter().filter(|tree| *tree != Tree::Pins || !may_lack_elements)
        {
            self.each(tree, |c, key, row| {
                if tree == Tree::Pending && PendingRow::decode(row).is_none() {
                    c.report.add(tree, key, "the row cannot be read");
                }
                let mut first = Cursor::prefix(Tree::Elements, key);
                if first.next_page_of(c.snapshot, 1)?.is_empty()
                    && let Ok(pin) = PinKey::from_bytes(key)
                {
                    c.check_key(&pin, &Vec::new())?;
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Checks that the stored pin is consistent with its CRDT elements and any pending operation.
    fn check_key(&mut self, pin: &PinKey, elements: &Elements) -> Result<(), StoreError> {
        let key = pin.as_bytes();
        let row = self.snapshot.get(Tree::Pins, key)?;
        let shown = row.as_deref().map(stored_pin::value);
        let bare: Vec<BlockId> =
            elements.iter().filter(|(_, row)| row.value.is_none()).map(|(block, _)| *block).collect();
        let hidden = match self.pending(key)? {
            Some(PendingRow::Add { .. }) => {
                if shown.is_none() {
                    self.report.add(Tree::Pins, key, "an add is pending, but there is no pin");
                }
                if !bare.is_empty() {
                    self.report.add(
                        Tree::Elements,
                        key,
                        "an add is pending, but an element has no value of its own",
                    );
                }
                return Ok(());
            }
            Some(PendingRow::Remove { observed, .. }) => {
                for block in &observed {
                    let row_key = ElementRow::key(pin, block);
                    let is_known =
                        self.has(Tree::Elements, &row_key)? || self.has(Tree::Tombstones, &row_key)?;
                    if !is_known && !self.floor.exists() {
                        self.report.add(
                            Tree::Pending,
                            key,
                            "the removal names an element that never existed",
                        );
                    }
                }
                observed
            }
            None => Vec::new(),
        };
        let mut best: Option<(u64, &[u8], BlockId)> = None;
        for (block, row) in elements.iter().filter(|(block, _)| !hidden.contains(block)) {
            let value = row.value.as_deref().or(shown).unwrap_or_default();
            best = best.max(Some((row.stamp.priority, value, *block)));
        }
        match (best, shown) {
            (None, None) if bare.is_empty() => {}
            (Some((_, value, block)), Some(shown)) if bare == [block] && value == shown => {}
            (None, Some(_)) => self.report.add(Tree::Pins, key, "there is a pin, but no element for it"),
            (Some(_), None) => self.report.add(Tree::Pins, key, "there is an element, but no pin"),
            _ => self.report.add(
                Tree::Pins,
                key,
                "the pin is not the winning element, or values are in the wrong rows",
            ),
        }
        Ok(())
    }

    /// Checks that the key of every tombstone row consists of a pin key and a block ID.
    pub(super) fn check_tombstones(&mut self) -> Result<(), StoreError> {
        let mut cursor = Cursor::all(Tree::Tombstones);
        while !cursor.is_done() {
            for (key, _) in cursor.next_page_of(self.snapshot, PAGE)? {
                if ElementRow::pin_of(&key).is_none() || ElementRow::block_of(&key).is_none() {
                    self.report.add(Tree::Tombstones, &key, "the tombstone does not name a pin and a block");
                }
            }
        }
        Ok(())
    }
}
