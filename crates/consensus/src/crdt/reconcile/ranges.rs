//! Reads ranges of rows and their digests. Both sides of a reconciliation do so in the same way.

use super::messages::{Entry, Part, Range};
use crate::crdt::{
    Cut,
    rows::{ElementRow, MergedRow, Stamp},
};
use cluster_core::{
    pinset::{
        fingerprint::member,
        ranges::{self, RangeDigest},
    },
    ports::datastore::{Cursor, MAX_PAGE, Snapshot, StoreError, Tree},
};
use std::collections::BTreeMap;

/// About how many rows are read for one question. A range that needs more is compared part by part.
pub(super) const MAX_READ: usize = 100_000;

/// Number of rows read at a time where they may hold pins, which can be large.
pub(super) const PAGE: usize = 256;

/// The digests of a range's parts that have rows, by the byte that follows its prefix.
pub(super) type Parts = BTreeMap<u8, RangeDigest>;

pub(super) fn total(parts: &Parts) -> RangeDigest {
    let mut total = RangeDigest::default();
    parts.values().for_each(|part| total.add(*part));
    total
}

/// One part of the state of a store.
pub(super) struct Rows<'a> {
    pub(super) view: &'a dyn Snapshot,
    pub(super) part: Part,
    /// Blocks outside this cut are left out.
    pub(super) cut: Option<&'a Cut>,
    /// Number of rows that were read.
    pub(super) read: usize,
}

impl Rows<'_> {
    pub(super) fn cursor(&self, range: &Range) -> Cursor {
        let cursor = Cursor::prefix(self.part.tree(), &range.prefix);
        if range.after > range.prefix { cursor.after(range.after.clone()) } else { cursor }
    }

    /// Turns a row into an entry without a value; `None` if the row is left out.
    pub(super) fn entry(&self, key: Vec<u8>, row: &[u8]) -> Option<Entry> {
        let stamp = match self.part {
            Part::Elements => ElementRow::decode(row)?.stamp,
            Part::Tombstones => Stamp::of_tombstone(row),
            Part::Blocks => {
                MergedRow::decode(row).filter(|row| self.cut.is_none_or(|cut| cut.includes(row)))?.stamp
            }
        };
        Some(Entry::new(key, stamp))
    }

    /// Returns the digests of the parts of the range `prefix`; `None` if that takes too many reads.
    pub(super) fn parts(&mut self, prefix: &[u8]) -> Result<Option<Parts>, StoreError> {
        let mut parts = Parts::new();
        let limit = self.read + MAX_READ;
        let mut add = |key: &[u8], digest: RangeDigest| {
            if let Some(name) = key.get(prefix.len()).filter(|_| digest.count > 0) {
                parts.entry(*name).or_default().add(digest);
            }
        };
        // The store keeps the digests of wide ranges. Only narrower ones need their rows.
        let first = self.view.prefix(Tree::Ranges, prefix, 1)?.pop();
        let is_wide = self.part != Part::Blocks && first.is_some_and(|(key, _)| key.len() > prefix.len());
        let mut cursor = Cursor::prefix(if is_wide { Tree::Ranges } else { self.part.tree() }, prefix);
        while !cursor.is_done() {
            if self.read > limit {
                return Ok(None);
            }
            let rows = cursor.next_page_of(self.view, if is_wide { MAX_PAGE } else { PAGE })?;
            self.read += rows.len() + 1;
            for (key, row) in rows {
                if is_wide {
                    add(&key, ranges::decode(&row).unwrap_or_default()[self.part as usize]);
                } else if let Some(entry) = self.entry(key, &row) {
                    add(&entry.key, RangeDigest { count: 1, sum: self.hash(&entry) });
                }
            }
        }
        Ok(Some(parts))
    }

    fn hash(&self, entry: &Entry) -> u64 {
        match (self.part, entry.key.split_last_chunk::<32>()) {
            (Part::Blocks, _) | (_, None) => entry.block().map_or(0, |id| id.short()),
            (_, Some((pin, block))) => member(self.part.tree(), pin, block) as u64,
        }
    }
}
