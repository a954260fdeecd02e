//! On-disk keys, which are prefixed with the tree's number so that several trees can share a keyspace.

use cluster_core::ports::datastore::Tree;
use std::ops::Bound;

/// A range of keys in their on-disk form, that is, prefixed with the `Tree` number.
pub(crate) type StoredRange = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// Returns the on-disk form of `key`, which is prefixed with the one-byte number of `tree`.
pub(crate) fn stored_key(tree: Tree, key: &[u8]) -> Vec<u8> {
    let mut stored = Vec::with_capacity(key.len() + 1);
    write_stored_key(tree, key, &mut stored);
    stored
}

/// Like [`stored_key`], but replaces the content of `stored`.
pub(crate) fn write_stored_key(tree: Tree, key: &[u8], stored: &mut Vec<u8>) {
    stored.clear();
    stored.push(tree.number());
    stored.extend_from_slice(key);
}

/// Converts a key range in `tree` to a range of prefixed keys. Returns `None` if the range is empty.
pub(crate) fn stored_range(tree: Tree, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Option<StoredRange> {
    if is_empty_range(from, to) {
        return None;
    }
    let start = match from {
        Bound::Included(key) => Bound::Included(stored_key(tree, key)),
        Bound::Excluded(key) => Bound::Excluded(stored_key(tree, key)),
        Bound::Unbounded => Bound::Included(vec![tree.number()]),
    };
    let end = match to {
        Bound::Included(key) => Bound::Included(stored_key(tree, key)),
        Bound::Excluded(key) => Bound::Excluded(stored_key(tree, key)),
        Bound::Unbounded => Bound::Excluded(vec![tree.number() + 1]),
    };
    Some((start, end))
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
