//! Digests of the CRDT's elements and tombstones by ranges of keys. With them, two peers find the rows in which they
//! differ without reading the others.
//!
//! A range has the CIDs that agree up to the second byte of their hash. No range's name is the beginning of another's,
//! because the bytes before a hash tell its length.

use super::{RowReader, RowWriter, Staged};
use crate::{
    PinKey,
    ports::datastore::{StoreError, Tree},
};
use std::collections::BTreeMap;

const VERSION: u8 = 1;

/// Digest of a set of rows: their number, and the sum of their hashes modulo 2^64.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RangeDigest {
    /// Number of rows.
    pub count: u64,
    /// The sum of their hashes.
    pub sum: u64,
}

impl RangeDigest {
    /// Makes this the digest of the rows of both.
    pub fn add(&mut self, other: Self) {
        self.count = self.count.wrapping_add(other.count);
        self.sum = self.sum.wrapping_add(other.sum);
    }
}

/// The digests of one range: that of its elements, and that of its tombstones.
pub type Digests = [RangeDigest; 2];

/// Decodes a row of [`Tree::Ranges`]; `None` if it is malformed.
pub fn decode(row: &[u8]) -> Option<Digests> {
    let mut row = RowReader::new(row, VERSION)?;
    let mut next = || {
        let count = row.int()?;
        let sum = if count == 0 { 0 } else { u64::from_be_bytes(row.fixed(8)?.try_into().ok()?) };
        Some(RangeDigest { count, sum })
    };
    Some([next()?, next()?])
}

fn encode(digests: Digests) -> Vec<u8> {
    let add = |row: RowWriter, RangeDigest { count, sum }| match count {
        0 => row.int(0),
        _ => row.int(count).raw(&sum.to_be_bytes()),
    };
    digests.into_iter().fold(RowWriter::new(VERSION), add).finish()
}

/// What is to be added to the stored digests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct RangeChanges(pub(super) BTreeMap<Vec<u8>, Digests>);

impl RangeChanges {
    /// Adds a row with `hash` to the digest at `place` in the range of `key`. With `sign` -1, takes it out.
    pub(super) fn note(&mut self, key: &PinKey, place: usize, hash: u64, sign: i64) {
        let bytes = key.as_bytes();
        let sign = sign.cast_unsigned();
        let left_out = usize::from(key.cid().hash().size()).saturating_sub(2);
        let digests = self.0.entry(bytes[..bytes.len() - left_out].to_vec()).or_default();
        digests[place].add(RangeDigest { count: sign, sum: hash.wrapping_mul(sign) });
    }

    pub(super) fn stage(&mut self, staged: &mut Staged) -> Result<(), StoreError> {
        for (range, mut digests) in std::mem::take(&mut self.0) {
            let stored = staged.get(Tree::Ranges, &range)?.and_then(|row| decode(&row)).unwrap_or_default();
            digests.iter_mut().zip(stored).for_each(|(digest, stored)| digest.add(stored));
            if digests == Digests::default() {
                staged.delete(Tree::Ranges, range);
            } else {
                staged.put(Tree::Ranges, range, encode(digests));
            }
        }
        Ok(())
    }
}
