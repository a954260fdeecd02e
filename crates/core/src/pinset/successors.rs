//! Records which pins replace a pin, so that its content can be kept until they are complete
//! (reference/copies.md#replaced-pins).
//!
//! A *successor* names the pin that it replaces in its option `pin_update`. The list of a pin's successors lives as long
//! as that pin's tracker row. A peer that was away may have missed that version, so a pin also succeeds those that come before
//! it in its [`Lineage`]. Each tracked pin that may have such successors has a list, if only an empty one. That spares the
//! removal of any other pin the search.

use super::{
    lineages,
    mutation::Mutation,
    row_codec::{RowReader, RowWriter},
    tracker_row::{TrackedState, TrackerRow},
};
use crate::{
    Pin, PinKey,
    pin::Lineage,
    ports::datastore::{Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;

const PREFIX: &[u8] = b"successors/";

/// How many successors of one pin are remembered. The oldest is forgotten first.
const MAX_SUCCESSORS: usize = 16;

fn row_key(key: &PinKey) -> Vec<u8> {
    [PREFIX, key.as_bytes()].concat()
}

fn decode(row: Option<Vec<u8>>) -> Vec<PinKey> {
    let Some(mut reader) = row.as_deref().and_then(|row| RowReader::new(row, VERSION)) else {
        return Vec::new();
    };
    std::iter::from_fn(|| PinKey::from_bytes(reader.bytes()?).ok()).collect()
}

/// Returns the pins in the pinset that replace `key`. A successor that was replaced in turn stands for its own successors.
///
/// # Errors
/// When the store fails.
pub fn living(view: &dyn Snapshot, key: &PinKey) -> Result<Vec<Pin>, StoreError> {
    let mut seen = vec![key.clone()];
    let mut replaced = vec![key.clone()];
    let mut living = Vec::new();
    while let Some(key) = replaced.pop() {
        for successor in decode(view.get(Tree::Meta, &row_key(&key))?) {
            if seen.contains(&successor) {
                continue;
            }
            seen.push(successor.clone());
            match super::read::untagged_pin(view, &successor)? {
                Some(pin) => living.push(pin),
                None => replaced.push(successor),
            }
        }
    }
    for successor in lineages::successors(view, key)? {
        if !seen.contains(&successor) {
            living.extend(super::read::untagged_pin(view, &successor)?);
        }
    }
    Ok(living)
}

impl Mutation<'_> {
    fn successors(&self, key: &PinKey) -> Result<Vec<PinKey>, StoreError> {
        Ok(decode(self.staged.get(Tree::Meta, &row_key(key))?))
    }

    /// Records that `successor` replaces `key`.
    pub(super) fn add_successor(&mut self, key: &PinKey, successor: &PinKey) -> Result<(), StoreError> {
        let Some(old) = self.tracker_row(key)? else { return Ok(()) };
        let mut all = self.successors(key)?;
        if all.contains(successor) || key == successor {
            return Ok(());
        }
        all.push(successor.clone());
        let newest = all.iter().skip(all.len().saturating_sub(MAX_SUCCESSORS));
        let row = newest.fold(RowWriter::new(VERSION), |row, key| row.bytes(key.as_bytes()));
        self.staged.put(Tree::Meta, row_key(key), row.finish());
        // A peer that catches up gets the newest changes first, so it may learn of the removal before the successor.
        if old.state.is_removed() {
            self.keep_for(successor, key, Some(&old));
        }
        Ok(())
    }

    /// Makes the pins that come before `successor` in its `lineage` wait for it, also those that are removed already.
    pub(super) fn succeed_in_lineage(
        &mut self,
        successor: &PinKey,
        lineage: &Lineage,
    ) -> Result<(), StoreError> {
        for descent in lineage.descents() {
            let mut earlier = self.removed_before(descent)?;
            earlier.push(descent.first.clone());
            for key in earlier.iter().filter(|key| *key != successor) {
                let Some(old) = self.tracker_row(key)? else { continue };
                self.ensure_list(key)?;
                if old.state.is_removed() {
                    self.keep_for(successor, key, Some(&old));
                }
            }
        }
        Ok(())
    }

    fn ensure_list(&mut self, key: &PinKey) -> Result<(), StoreError> {
        if !self.staged.has(Tree::Meta, &row_key(key))? {
            self.staged.put(Tree::Meta, row_key(key), RowWriter::new(VERSION).finish());
        }
        Ok(())
    }

    /// Returns a pin that comes next in the lineage of `key`, and is not complete on this peer.
    fn unfinished_in_lineage(&self, key: &PinKey, lineage: &Lineage) -> Result<Option<PinKey>, StoreError> {
        for successor in self.next_in_lineage(key, lineage)? {
            if self.tracker_row(&successor)?.is_none_or(|row| row.state != TrackedState::Pinned) {
                return Ok(Some(successor));
            }
        }
        Ok(None)
    }

    /// Keeps the content of the removed pin `key` if it has a successor, and returns whether it does so.
    pub(super) fn keep_if_replaced(
        &mut self,
        key: &PinKey,
        pin: &Pin,
        old: &TrackerRow,
    ) -> Result<bool, StoreError> {
        if old.state.may_hold() && !pin.lineage.is_empty() {
            self.ensure_list(key)?;
            self.note_removed_lineage(key, &pin.lineage)?;
        }
        let Some(list) = self.staged.get(Tree::Meta, &row_key(key))? else { return Ok(false) };
        let successor = match decode(Some(list)).pop() {
            None if old.state.may_hold() => self.unfinished_in_lineage(key, &pin.lineage)?,
            listed => listed,
        };
        let Some(successor) = successor else { return Ok(false) };
        // A pin that is not held here may still be the link between a pin that is, and that pin's newest successor.
        let predecessor = pin.options.pin_update.map(|from| self.tracker_row(&PinKey::from_cid(&from)));
        let is_kept = predecessor.transpose()?.flatten().iter().chain([old]).any(|row| row.state.may_hold());
        if is_kept {
            self.keep_for(&successor, key, Some(old));
        }
        Ok(is_kept)
    }

    /// Queues a pin to be unpinned that was removed while the store did not know of its copy, unless it has a successor.
    pub(super) fn track_removed(&mut self, key: &PinKey, lineage: &Lineage) -> Result<(), StoreError> {
        self.ensure_list(key)?;
        self.note_removed_lineage(key, lineage)?;
        match self.unfinished_in_lineage(key, lineage)? {
            Some(successor) => self.keep_for(&successor, key, None),
            None => {
                let row = TrackerRow::new(self.next_revision(), TrackedState::UnpinQueued, self.now);
                self.put_tracker(key, row, None);
            }
        }
        Ok(())
    }

    fn keep_for(&mut self, successor: &PinKey, key: &PinKey, old: Option<&TrackerRow>) {
        let mut row = TrackerRow::new(self.next_revision(), TrackedState::Replaced, self.now);
        row.size = old.map_or(0, |old| old.size);
        row.error = format!("kept until {successor}, which replaces it, is complete");
        self.put_tracker(key, row, old);
    }

    pub(super) fn forget_successors(&mut self, key: &PinKey) -> Result<(), StoreError> {
        if self.staged.has(Tree::Meta, &row_key(key))? {
            self.staged.delete(Tree::Meta, row_key(key));
            self.forget_removed_lineage(key)?;
        }
        Ok(())
    }
}
