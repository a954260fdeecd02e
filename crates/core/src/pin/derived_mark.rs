//! Lets a derived pin stay derived when a Go peer pins it again by itself (internals/wire-protocol.md#the-mark-of-a-derived-pin).
//!
//! Such a repair drops our fields, and otherwise looks like a user's `pin add`. But it copies the shard size, which means
//! nothing for a data pin, and which a user's request replaces. So that option carries a mark.

use super::{Pin, PinOptions};
use sha2::{Digest, Sha256};

/// The upper half of every mark. No real shard is that large, and JavaScript still reads the number exactly.
const TAG: u64 = 0x0010_c1a1;

/// Returns whether a stored shard size is the mark of any pin.
pub(super) fn is_mark(shard_size: u64) -> bool {
    shard_size >> 32 == TAG
}

impl Pin {
    /// Returns whether this is a derived pin that a Go peer may pin again by itself. It does so only for the loss of a holder.
    pub fn needs_derived_mark(&self) -> bool {
        self.is_claimed && !self.is_everywhere()
    }

    /// Returns the mark. It fits only this CID with these options, so what a user copies to another CID with `pin update`, or
    /// sends back with a change, is the operator's.
    pub(super) fn derived_mark(&self) -> u64 {
        let options = PinOptions {
            replication: self.options.replication,
            name: self.options.name.clone(),
            expire_at: self.options.expire_at,
            metadata: self.options.metadata.clone(),
            ..PinOptions::default()
        };
        let covered = Self { depth: self.depth, options, ..Self::new(self.cid) };
        let digest = Sha256::digest(covered.encode());
        digest.iter().take(4).fold(TAG, |mark, byte| mark << 8 | u64::from(*byte))
    }
}
