//! Places in the key space of the DHT.

use cluster_core::PeerId;
use sha2::{Digest, Sha256};

/// The first half of a SHA-256 hash, which is enough to order anything by distance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key(pub(crate) u128);

impl Key {
    /// Returns the place of a multihash, or of the name of a record.
    pub(crate) fn of(bytes: &[u8]) -> Self {
        Self(Sha256::digest(bytes).first_chunk().copied().map_or(0, u128::from_be_bytes))
    }

    pub(crate) fn of_peer(peer: &PeerId) -> Self {
        Self::of(&peer.to_bytes())
    }

    pub(crate) fn distance(self, other: Self) -> u128 {
        self.0 ^ other.0
    }

    /// Returns how many leading bits the two have in common.
    pub(crate) fn shared_bits(self, other: Self) -> u32 {
        self.distance(other).leading_zeros()
    }

    /// Returns this key with one bit inverted. Bit 0 is the first.
    pub(crate) fn flipped(self, bit: u32) -> Self {
        Self(self.0 ^ (1 << (127 - bit)))
    }

    /// Finds a multihash whose place begins with the first `bits` of this key. Servers hash what they are asked for, so
    /// only this can aim a lookup. It takes 2^`bits` hashes.
    pub(crate) fn aim(self, bits: u32) -> Vec<u8> {
        let mut multihash = [[0x12, 32].as_slice(), &rand::random::<[u8; 32]>()].concat();
        for attempt in 0u64.. {
            if Self::of(&multihash).shared_bits(self) >= bits {
                break;
            }
            multihash[2..10].copy_from_slice(&attempt.to_le_bytes());
        }
        multihash
    }
}
