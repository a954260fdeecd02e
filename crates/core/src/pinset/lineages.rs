//! Indexes pins by their [`Lineage`]. A peer that was away sees only that the pin which it holds is gone, and that another has
//! come. These rows connect the two, in whichever order they arrive.

use super::{
    mutation::Mutation,
    row_codec::{RowReader, RowWriter},
};
use crate::{
    PinKey,
    pin::{Descent, Lineage},
    ports::datastore::{Row, Snapshot, StoreError, Tree, prefix_end},
};
use std::ops::Bound;

const VERSION: u8 = 1;

/// The pins in the pinset, by chain and generation.
const LIVING: &[u8] = b"lineage/living/";
/// The removed pins whose content may still be here, likewise.
const REMOVED: &[u8] = b"lineage/removed/";
/// The lineage of each of those, by its key.
const OF_REMOVED: &[u8] = b"lineage/of/";

/// How many pins of one generation are read.
const MAX_SIBLINGS: usize = 16;

fn chain_prefix(index: &[u8], first: &PinKey) -> Vec<u8> {
    [index, &RowWriter::new(VERSION).bytes(first.as_bytes()).finish()].concat()
}

fn index_key(index: &[u8], descent: &Descent, key: &PinKey) -> Vec<u8> {
    [&chain_prefix(index, &descent.first), &descent.generation.to_be_bytes()[..], key.as_bytes()].concat()
}

fn lineage_key(key: &PinKey) -> Vec<u8> {
    [OF_REMOVED, key.as_bytes()].concat()
}

fn decode_lineage(row: Option<Vec<u8>>) -> Lineage {
    let Some(mut row) = row.as_deref().and_then(|row| RowReader::new(row, VERSION)) else {
        return Lineage::default();
    };
    let next = || {
        let first = PinKey::from_bytes(row.bytes()?).ok()?;
        Some(Descent { first, generation: u32::try_from(row.int()?).ok()? })
    };
    std::iter::from_fn(next).collect()
}

/// Returns the generation and the pin of a row of the chain with this `prefix`.
fn member(prefix: &[u8], (index, _): &Row) -> Option<(u32, PinKey)> {
    let (generation, key) = index.get(prefix.len()..)?.split_first_chunk()?;
    Some((u32::from_be_bytes(*generation), PinKey::from_bytes(key).ok()?))
}

/// Lists the pins of the next living generation after `key`. `read` returns the rows with a prefix, from a key on.
fn next_generation(
    key: &PinKey,
    lineage: &Lineage,
    read: impl Fn(&[u8], &[u8]) -> Result<Vec<Row>, StoreError>,
) -> Result<Vec<PinKey>, StoreError> {
    let own_chain = Descent { first: key.clone(), generation: 0 };
    let mut successors = Vec::new();
    for descent in Lineage::from_iter(lineage.descents().iter().cloned().chain([own_chain])).descents() {
        let prefix = chain_prefix(LIVING, &descent.first);
        let from = [&prefix[..], &descent.generation.saturating_add(1).to_be_bytes()].concat();
        let later = Vec::from_iter(read(&prefix, &from)?.iter().filter_map(|row| member(&prefix, row)));
        let next = later.first().map(|(generation, _)| *generation);
        successors.extend(later.into_iter().filter(|(it, _)| Some(*it) == next).map(|(_, key)| key));
    }
    Ok(successors)
}

/// Lists the pins in the pinset that come next after the removed pin `key`.
pub(super) fn successors(view: &dyn Snapshot, key: &PinKey) -> Result<Vec<PinKey>, StoreError> {
    let lineage = decode_lineage(view.get(Tree::Meta, &lineage_key(key))?);
    next_generation(key, &lineage, |prefix, from| {
        let end = prefix_end(prefix);
        let to = end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        view.page(Tree::Meta, Bound::Included(from), to, MAX_SIBLINGS)
    })
}

impl Mutation<'_> {
    pub(super) fn index_lineage(&mut self, key: &PinKey, lineage: &Lineage) {
        for descent in lineage.descents() {
            self.staged.put(Tree::Meta, index_key(LIVING, descent, key), Vec::new());
        }
    }

    pub(super) fn unindex_lineage(&mut self, key: &PinKey, lineage: &Lineage) {
        for descent in lineage.descents() {
            self.staged.delete(Tree::Meta, index_key(LIVING, descent, key));
        }
    }

    /// Lists the pins in the pinset that come next after `key`.
    pub(super) fn next_in_lineage(&self, key: &PinKey, lineage: &Lineage) -> Result<Vec<PinKey>, StoreError> {
        next_generation(key, lineage, |prefix, from| {
            self.staged.range_from(Tree::Meta, prefix, from, MAX_SIBLINGS)
        })
    }

    /// Lists the noted removals of the generations before `descent`.
    pub(super) fn removed_before(&self, descent: &Descent) -> Result<Vec<PinKey>, StoreError> {
        let prefix = chain_prefix(REMOVED, &descent.first);
        let rows = self.staged.prefix(Tree::Meta, &prefix)?;
        let members = rows.iter().filter_map(|row| member(&prefix, row));
        Ok(members.filter(|(generation, _)| *generation < descent.generation).map(|(_, key)| key).collect())
    }

    /// Remembers the lineage of a pin that is removed, until [`Mutation::forget_removed_lineage`].
    pub(super) fn note_removed_lineage(&mut self, key: &PinKey, lineage: &Lineage) -> Result<(), StoreError> {
        self.forget_removed_lineage(key)?;
        let mut row = RowWriter::new(VERSION);
        for descent in lineage.descents() {
            self.staged.put(Tree::Meta, index_key(REMOVED, descent, key), Vec::new());
            row = row.bytes(descent.first.as_bytes()).int(descent.generation.into());
        }
        self.staged.put(Tree::Meta, lineage_key(key), row.finish());
        Ok(())
    }

    pub(super) fn forget_removed_lineage(&mut self, key: &PinKey) -> Result<(), StoreError> {
        let Some(row) = self.staged.get(Tree::Meta, &lineage_key(key))? else { return Ok(()) };
        for descent in decode_lineage(Some(row)).descents() {
            self.staged.delete(Tree::Meta, index_key(REMOVED, descent, key));
        }
        self.staged.delete(Tree::Meta, lineage_key(key));
        Ok(())
    }
}
