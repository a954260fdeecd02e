//! On-disk keys. Their first byte tells the tree, so that several trees can share a keyspace.
//!
//! Keys have two forms, and a user needs both. Stores of format 4, sled's stores and the embedded node's index have whole
//! keys; fjall's stores of later formats have short ones. Without either form, a peer would have to rewrite its store
//! before it starts, which takes minutes for ten million pins. The tests `old_stores::` open stores of both forms. Short
//! keys also save about 5 % of the CPU time per pin.

use cluster_core::ports::datastore::Tree;
use std::ops::Bound;

/// A range of keys in their on-disk form.
pub(crate) type StoredRange = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// Lists how the usual CIDs begin, after each of the given bytes: version 1 with the codecs raw, dag-pb and dag-cbor, and
/// version 0, all with SHA-256.
macro_rules! cid_starts {
    ($([$($before:literal)?]),+) => {
        &[$(
            &[$($before,)? 0x01, 0x55, 0x12, 0x20],
            &[$($before,)? 0x01, 0x70, 0x12, 0x20],
            &[$($before,)? 0x01, 0x71, 0x12, 0x20],
            &[$($before,)? 0x12, 0x20],
        )+]
    };
}

/// How keys are stored (internals/state.md#files-of-the-engines). Both forms keep the order of a tree's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyForm {
    /// The number of the tree, then the key.
    Whole,
    /// Like `Whole`, except in the trees that are sorted by CID. There the first byte also stands for the beginning
    /// that most CIDs share. fjall holds the first four bytes of a key beside the pointer to it, and need not follow the
    /// pointer if these differ, which halves the cache misses of a search.
    Short,
}

/// The first bytes of one tree's stored keys. They count up from `first`, and stand in turn for the keys before
/// `starts[0]`, the keys that begin with `starts[0]`, the keys between these and `starts[1]`, and so on.
struct Codes {
    first: u8,
    /// Sorted. None is the beginning of another.
    starts: &'static [&'static [u8]],
}

impl KeyForm {
    /// Part of the on-disk format: must never change.
    fn codes(self, tree: Tree) -> Codes {
        match (self, tree) {
            (Self::Short, Tree::Pins) => Codes { first: 32, starts: cid_starts!([]) },
            (Self::Short, Tree::Tracker) => Codes { first: 48, starts: cid_starts!([]) },
            (Self::Short, Tree::Elements) => Codes { first: 64, starts: cid_starts!([]) },
            (Self::Short, Tree::Tombstones) => Codes { first: 80, starts: cid_starts!([]) },
            // The states that most pins pass through: queued with and without priority, pinned, remote.
            (Self::Short, Tree::ByStatus) => Codes { first: 96, starts: cid_starts!([1], [2], [3], [7]) },
            _ => Codes { first: tree.number(), starts: &[] },
        }
    }

    /// Returns the trees whose keys differ between the two forms. No stored key of these is valid in both.
    pub(crate) fn differing_trees() -> impl Iterator<Item = Tree> {
        Tree::ALL.into_iter().filter(|tree| Self::Short.codes(*tree).first != tree.number())
    }

    /// Returns the on-disk form of `key`.
    pub(crate) fn key(self, tree: Tree, key: &[u8]) -> Vec<u8> {
        let mut stored = Vec::with_capacity(key.len() + 1);
        self.write_key(tree, key, &mut stored);
        stored
    }

    /// Like [`KeyForm::key`], but replaces the content of `stored`.
    pub(crate) fn write_key(self, tree: Tree, key: &[u8], stored: &mut Vec<u8>) {
        let Codes { first, starts } = self.codes(tree);
        let passed = starts.partition_point(|start| *start <= key);
        let rest = starts[..passed].last().and_then(|start| key.strip_prefix(*start));
        stored.clear();
        stored.push(first + 2 * passed as u8 - u8::from(rest.is_some()));
        stored.extend_from_slice(rest.unwrap_or(key));
    }

    /// Returns the key of which `stored` is the on-disk form. Uses `room` if the key has to be put together.
    pub(crate) fn read_key<'a>(self, tree: Tree, stored: &'a [u8], room: &'a mut Vec<u8>) -> &'a [u8] {
        let Some((code, rest)) = stored.split_first() else { return stored };
        let Codes { first, starts } = self.codes(tree);
        let place = usize::from(code.wrapping_sub(first));
        let Some(start) = starts.get(place / 2).filter(|_| place % 2 == 1) else { return rest };
        room.clear();
        room.extend_from_slice(start);
        room.extend_from_slice(rest);
        room
    }

    /// Returns the on-disk form of a key range in `tree`, or `None` if the range is empty.
    pub(crate) fn range(self, tree: Tree, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Option<StoredRange> {
        if is_empty_range(from, to) {
            return None;
        }
        let Codes { first, starts } = self.codes(tree);
        let stored = |bound: Bound<&[u8]>, if_unbounded| match bound {
            Bound::Unbounded => if_unbounded,
            bound => bound.map(|key| self.key(tree, key)),
        };
        let end = first + 2 * starts.len() as u8 + 1;
        Some((stored(from, Bound::Included(vec![first])), stored(to, Bound::Excluded(vec![end]))))
    }
}

/// Returns whether the bounds describe an empty or inverted range. Some engines reject such ranges, but a `Datastore`
/// must return an empty result.
pub(crate) fn is_empty_range(from: Bound<&[u8]>, to: Bound<&[u8]>) -> bool {
    match (from, to) {
        (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (Bound::Included(from) | Bound::Excluded(from), Bound::Included(to) | Bound::Excluded(to)) => {
            from >= to
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeSet, ops::RangeBounds};

    /// Returns keys at, just before, just after and inside every beginning that is left out, in key order.
    fn keys_at_the_edges() -> BTreeSet<Vec<u8>> {
        let starts = [Tree::Pins, Tree::ByStatus].map(|tree| KeyForm::Short.codes(tree).starts).concat();
        let mut keys = BTreeSet::from([Vec::new(), vec![0xff; 9]]);
        for start in starts {
            for (at, byte) in start.iter().enumerate() {
                for last in [byte - 1, *byte, byte + 1] {
                    keys.extend([&[][..], &[0], &[0xff, 7]].map(|end| [&start[..at], &[last], end].concat()));
                }
            }
        }
        keys
    }

    #[test]
    fn stored_keys_keep_their_order_stay_in_their_tree_and_can_be_read_again() {
        let keys = keys_at_the_edges();
        let all = |form: KeyForm, tree| form.range(tree, Bound::Unbounded, Bound::Unbounded).unwrap();
        let whole = Tree::ALL.map(|tree| (KeyForm::Whole, tree));
        let short = KeyForm::differing_trees().map(|tree| (KeyForm::Short, tree));
        let trees: Vec<_> = whole.into_iter().chain(short).collect();
        for (form, tree) in trees.iter().copied() {
            let stored: Vec<_> = keys.iter().map(|key| form.key(tree, key)).collect();
            assert!(stored.is_sorted_by(|a, b| a < b), "{form:?} {tree:?}");
            for (key, stored) in keys.iter().zip(&stored) {
                assert_eq!(form.read_key(tree, stored, &mut Vec::new()), key);
                let holders = trees.iter().filter(|(form, tree)| all(*form, *tree).contains(stored));
                assert_eq!(Vec::from_iter(holders), [&(form, tree)]);
            }
        }
    }

    #[test]
    fn the_stored_forms_are_fixed() {
        let short = |tree, key: &[u8]| KeyForm::Short.key(tree, key);
        assert_eq!(short(Tree::Pins, &[0x01, 0x55, 0x12, 0x20, 9]), [33, 9]);
        assert_eq!(short(Tree::Tracker, &[0x01, 0x70, 0x12, 0x20, 9]), [51, 9]);
        assert_eq!(short(Tree::Elements, &[0x01, 0x71, 0x12, 0x20, 9]), [69, 9]);
        assert_eq!(short(Tree::Tombstones, &[0x01, 0x70, 0x1e]), [84, 0x01, 0x70, 0x1e]);
        assert_eq!(short(Tree::ByStatus, &[7, 0x12, 0x20, 9]), [127, 9]);
        // An older release must find this row, or it would take the store for an empty one.
        assert_eq!(short(Tree::Meta, b"format"), b"\0format");
    }
}
