//! Compact storage for the entries of one folder.

use hashbrown::HashTable;
use std::{collections::hash_map::RandomState, hash::BuildHasher, sync::LazyLock};

/// Approximate size of each buffer of entry records. A single large buffer would be copied as it grows, temporarily
/// needing memory for both copies.
const PIECE: usize = 256 << 10;

/// Randomly seeded to prevent hash flooding, since entry names are untrusted.
static HASHES: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A map from entry names to their targets, in insertion order.
#[derive(Debug, Default)]
pub(super) struct Entries {
    /// Packed records of name length, CID length, name, CID and an integer. For a file or symlink, the integer is the
    /// cumulative size. For a folder, which has no CID yet, it is the index in `Tree::folders`.
    pieces: Vec<Vec<u8>>,
    /// The start of each entry's record, as an index into `pieces` and a byte offset within that buffer.
    places: Vec<(u32, u32)>,
    by_name: HashTable<u32>,
}

/// The target of a folder entry.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Target<'a> {
    /// A file or symlink.
    Content { cid: &'a [u8], cumulative_size: u64 },
    /// A subfolder, identified by its index in `Tree::folders`.
    Folder(usize),
}

impl Entries {
    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    /// Adds an entry. Returns false if the name is taken.
    pub(super) fn add(&mut self, name: &[u8], target: Target<'_>) -> bool {
        if self.position(name).is_some() {
            return false;
        }
        let (cid, number) = match target {
            Target::Content { cid, cumulative_size } => (cid, cumulative_size),
            Target::Folder(folder) => (&[][..], folder as u64),
        };
        if self.pieces.last().is_none_or(|piece| piece.len() >= PIECE) {
            self.pieces.push(Vec::new());
        }
        let last = self.pieces.len() - 1;
        let piece = &mut self.pieces[last];
        let place = (last as u32, piece.len() as u32);
        piece.extend((name.len() as u32).to_le_bytes());
        piece.push(cid.len() as u8);
        piece.extend_from_slice(name);
        piece.extend_from_slice(cid);
        piece.extend(number.to_le_bytes());
        let entry = self.places.len() as u32;
        self.places.push(place);
        let pieces = &self.pieces;
        let places = &self.places;
        let hash_again = |entry: &u32| HASHES.hash_one(read(pieces, places[*entry as usize]).0);
        self.by_name.insert_unique(HASHES.hash_one(name), entry, hash_again);
        true
    }

    /// Looks up the entry called `name`, and returns its target.
    pub(super) fn find(&self, name: &[u8]) -> Option<Target<'_>> {
        self.position(name).map(|entry| self.get(entry).1)
    }

    fn position(&self, name: &[u8]) -> Option<usize> {
        let is_it = |entry: &u32| self.get(*entry as usize).0 == name;
        self.by_name.find(HASHES.hash_one(name), is_it).map(|entry| *entry as usize)
    }

    /// Returns the entry at the given index, in insertion order.
    pub(super) fn get(&self, entry: usize) -> (&[u8], Target<'_>) {
        read(&self.pieces, self.places[entry])
    }

    /// Frees the name lookup table. Afterwards, entries can only be accessed by index.
    pub(super) fn drop_index(&mut self) {
        self.by_name = HashTable::new();
    }
}

fn read(pieces: &[Vec<u8>], (piece, place): (u32, u32)) -> (&[u8], Target<'_>) {
    let record = &pieces[piece as usize][place as usize..];
    let number = |bytes: &[u8]| bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte));
    let (head, record) = record.split_at(5);
    let (name, record) = record.split_at(number(&head[..4]) as usize);
    let (cid, record) = record.split_at(head[4].into());
    let number = number(&record[..8]);
    let is_folder = cid.is_empty();
    (
        name,
        if is_folder {
            Target::Folder(number as usize)
        } else {
            Target::Content { cid, cumulative_size: number }
        },
    )
}
