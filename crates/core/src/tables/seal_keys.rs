//! The keys with which a peer seals rows into blocks, which followers get too (internals/tables.md#rows-and-a-pin-in-one-change).

use super::Row;

/// The newest key of a peer, and the one before: blocks that were sealed with that may still be on their way.
pub struct SealKeys(pub [[u8; 32]; 2]);

impl SealKeys {
    /// Puts `key` in front of the `old` keys.
    pub fn rotated(old: Option<Self>, key: [u8; 32]) -> Self {
        Self([key, old.map_or(key, |old| old.0[0])])
    }
}

impl std::fmt::Debug for SealKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SealKeys")
    }
}

impl Row for SealKeys {
    fn encode(&self) -> Vec<u8> {
        self.0.concat()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        Some(Self(bytes.as_chunks().0.try_into().ok()?))
    }
}
