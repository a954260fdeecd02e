//! A digest of this peer's CRDT elements and tombstones, split into 4,096 buckets. Peers with the same CRDT state have
//! the same digest. Whatever changes it also changes the digests of the [ranges](super::ranges).

use super::{
    ranges::RangeChanges,
    row_codec::{RowReader, RowWriter},
    staged::Staged,
};
use crate::{
    PinKey,
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// Number of hash buckets into which the fingerprint divides the pin keys.
pub const BUCKETS: usize = 4096;

const VERSION: u8 = 1;

/// Digest of a set: the number of its members, and the sum modulo 2^128 of the first 16 bytes of each member's SHA-256.
/// Members can be added and removed in any order. A sum is used instead of XOR, because with XOR a member that is added
/// twice would cancel itself out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SetDigest {
    sum: u128,
    count: u64,
}

impl SetDigest {
    /// Adds a member, or takes it out if `sign` is -1.
    fn change(&mut self, hash: u128, sign: i64) {
        self.sum = self.sum.wrapping_add(hash.wrapping_mul(i128::from(sign).cast_unsigned()));
        self.count = self.count.wrapping_add_signed(sign);
    }
}

/// Digests of the CRDT elements and tombstones whose pin keys hash to one bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Bucket {
    /// Digest of the live CRDT elements (pin versions), each identified by its pin key and the block that added it.
    pub elements: SetDigest,
    /// Digest of the tombstones, each identified by the pin key and block ID of the element it removes.
    pub tombstones: SetDigest,
}

impl Bucket {
    fn encode(&self) -> Vec<u8> {
        RowWriter::new(VERSION)
            .int(self.elements.count)
            .int(self.tombstones.count)
            .raw(&self.elements.sum.to_be_bytes())
            .raw(&self.tombstones.sum.to_be_bytes())
            .finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let elements = reader.int()?;
        let tombstones = reader.int()?;
        let mut sum = || Some(u128::from_be_bytes(reader.fixed(16)?.try_into().ok()?));
        Some(Self {
            elements: SetDigest { count: elements, sum: sum()? },
            tombstones: SetDigest { count: tombstones, sum: sum()? },
        })
    }
}

/// A digest of the pinset's CRDT state. Excludes local operations not yet packed into a delta.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fingerprint {
    buckets: Vec<Bucket>,
    changed: BTreeSet<u16>,
    pub(super) ranges: RangeChanges,
}

impl Default for Fingerprint {
    fn default() -> Self {
        Self {
            buckets: vec![Bucket::default(); BUCKETS],
            changed: BTreeSet::new(),
            ranges: RangeChanges::default(),
        }
    }
}

impl Fingerprint {
    /// Loads the stored fingerprint from `snapshot`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn load(snapshot: &dyn Snapshot) -> Result<Self, StoreError> {
        let mut fingerprint = Self::default();
        let mut cursor = Cursor::all(Tree::Fingerprint);
        while !cursor.is_done() {
            for (key, row) in cursor.next_page_of(snapshot, 4096)? {
                let index = <[u8; 2]>::try_from(key.as_slice()).map(u16::from_be_bytes).map(usize::from);
                if let (Ok(index), Some(bucket)) = (index, Bucket::decode(&row))
                    && index < BUCKETS
                {
                    fingerprint.buckets[index] = bucket;
                }
            }
        }
        Ok(fingerprint)
    }

    /// Returns the bucket index for `key`: 12 bits derived from its FNV-1a hash. This mapping must never change,
    /// because buckets are persisted and compared between peers.
    pub fn bucket_of(key: &[u8]) -> u16 {
        let hash = key
            .iter()
            .fold(0xcbf2_9ce4_8422_2325u64, |h, b| (h ^ u64::from(*b)).wrapping_mul(0x0100_0000_01b3));
        ((hash ^ (hash >> 24) ^ (hash >> 48)) & 0xfff) as u16
    }

    fn change(&mut self, tree: Tree, key: &PinKey, block: &[u8; 32], sign: i64) {
        let index = Self::bucket_of(key.as_bytes());
        self.changed.insert(index);
        let bucket = &mut self.buckets[usize::from(index)];
        let hash = member(tree, key.as_bytes(), block);
        let is_tombstone = tree == Tree::Tombstones;
        (if is_tombstone { &mut bucket.tombstones } else { &mut bucket.elements }).change(hash, sign);
        self.ranges.note(key, usize::from(is_tombstone), hash as u64, sign);
    }

    /// Adds a CRDT element (the version of pin `key` written by `block`) to the fingerprint.
    pub fn add_element(&mut self, key: &PinKey, block: &[u8; 32]) {
        self.change(Tree::Elements, key, block, 1);
    }

    /// Removes a CRDT element (a pin version) from the fingerprint once it has been tombstoned.
    pub fn remove_element(&mut self, key: &PinKey, block: &[u8; 32]) {
        self.change(Tree::Elements, key, block, -1);
    }

    /// Adds a tombstone.
    pub fn add_tombstone(&mut self, key: &PinKey, block: &[u8; 32]) {
        self.change(Tree::Tombstones, key, block, 1);
    }

    /// Removes a tombstone that was pruned.
    pub fn remove_tombstone(&mut self, key: &PinKey, block: &[u8; 32]) {
        self.change(Tree::Tombstones, key, block, -1);
    }

    /// Adds the row of `tree`, which is that of the elements or that of the tombstones. Returns whether its key is valid.
    pub(super) fn add_row(&mut self, tree: Tree, row_key: &[u8]) -> bool {
        let parts =
            row_key.split_last_chunk().and_then(|(key, block)| Some((PinKey::from_bytes(key).ok()?, block)));
        parts.map(|(key, block)| self.change(tree, &key, block, 1)).is_some()
    }

    /// Returns all buckets, ordered by index.
    pub fn buckets(&self) -> &[Bucket] {
        &self.buckets
    }

    /// Hashes all buckets into a single digest. Peers with the same CRDT state get the same digest.
    pub fn digest(&self) -> [u8; 16] {
        let mut hash = Sha256::new();
        for bucket in &self.buckets {
            hash.update(bucket.encode());
        }
        first_16(&hash.finalize())
    }

    /// Like [`Fingerprint::digest`], without the tombstones. After a pruning, peers keep different ones.
    pub fn digest_of_elements(mut self) -> [u8; 16] {
        self.buckets.iter_mut().for_each(|bucket| bucket.tombstones = SetDigest::default());
        self.digest()
    }

    /// Writes the changed buckets and ranges to `staged`, to be persisted by the next commit.
    ///
    /// # Errors
    /// When the store fails.
    pub fn stage(&mut self, staged: &mut Staged) -> Result<(), StoreError> {
        for index in std::mem::take(&mut self.changed) {
            let row = self.buckets[usize::from(index)].encode();
            staged.put(Tree::Fingerprint, index.to_be_bytes().to_vec(), row);
        }
        self.ranges.stage(staged)
    }
}

/// Returns the hash of the element of the pin `key` that `block` added, or that of its tombstone.
pub fn member(tree: Tree, key: &[u8], block: &[u8]) -> u128 {
    let tag = if tree == Tree::Tombstones { b't' } else { b'e' };
    let digest = Sha256::new().chain_update([tag]).chain_update(block).chain_update(key).finalize();
    u128::from_be_bytes(first_16(&digest))
}

fn first_16(digest: &[u8]) -> [u8; 16] {
    let mut first = [0; 16];
    first.copy_from_slice(&digest[..16]);
    first
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_does_not_matter_and_removal_undoes_addition() {
        let keys: Vec<PinKey> = ["bafkqaaa", "bafkqaalb", "bafkqabdunb4gk"]
            .iter()
            .map(|c| PinKey::from_cid(&c.parse().unwrap()))
            .collect();
        let mut left = Fingerprint::default();
        let mut right = Fingerprint::default();
        keys.iter().for_each(|k| left.add_element(k, &[1; 32]));
        keys.iter().rev().for_each(|k| right.add_element(k, &[1; 32]));
        assert_eq!(left.digest(), right.digest());
        left.add_element(&keys[0], &[2; 32]);
        assert_ne!(left.digest(), right.digest());
        left.remove_element(&keys[0], &[2; 32]);
        assert_eq!(left.digest(), right.digest());
        left.add_tombstone(&keys[0], &[2; 32]);
        assert_ne!(left.digest(), right.digest());
    }

    #[test]
    fn buckets_round_trip() {
        let mut fingerprint = Fingerprint::default();
        let key = PinKey::from_cid(&"bafkqaaa".parse().unwrap());
        fingerprint.add_element(&key, &[7; 32]);
        fingerprint.add_tombstone(&key, &[8; 32]);
        let bucket = fingerprint.buckets()[usize::from(Fingerprint::bucket_of(key.as_bytes()))];
        assert_eq!(Bucket::decode(&bucket.encode()), Some(bucket));
    }
}
