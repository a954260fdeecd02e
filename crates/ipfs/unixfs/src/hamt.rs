//! Maps entry names to their slots in a sharded folder, which is stored as a HAMT (hash array mapped trie).

use crate::Fanout;

/// The multihash code of `murmur3-x64-64` (the first 64 bits of murmur3-128), which is used to hash entry names.
pub const HASH_TYPE: u64 = 0x22;

/// Hashes the name of an entry.
pub fn name_hash(name: &[u8]) -> u64 {
    murmur3::murmur3_x64_128_of_slice(name, 0) as u64
}

/// Returns the slot that a name's `hash` selects in a shard at `depth`, or `None` if the hash bits are exhausted at
/// that depth.
pub fn slot(hash: u64, depth: u32, fanout: Fanout) -> Option<usize> {
    let rest = 64_u32.checked_sub((depth + 1) * fanout.bits())?;
    Some((hash >> rest) as usize & (fanout.get() - 1))
}

/// Formats `slot` as the hexadecimal prefix of a link name in a shard.
pub fn prefix(slot: usize, fanout: Fanout) -> String {
    format!("{slot:0width$X}", width = fanout.digits())
}
