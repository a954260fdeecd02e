//! Divides the configured memory among the engine's caches and buffers.

use super::layout::Space;

const MIB: u64 = 1024 * 1024;
/// Smallest useful block cache, in bytes.
const SMALLEST_CACHE: u64 = 4 * MIB;
/// Smallest write buffer (memtable), in bytes. Smaller ones produce tables faster than compaction can merge them.
const SMALLEST_MEMTABLE: u64 = MIB;

/// The memory that the engine may use.
///
/// One sixth goes to the block cache and one third to memtables. The rest is headroom for filters, table indexes,
/// compaction and memtable overhead: memtables use about twice the memory that fjall accounts for, and their number
/// briefly doubles during a flush.
///
/// A changed budget takes effect at the next start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBudget {
    bytes: u64,
}

impl MemoryBudget {
    /// Makes a budget of `bytes`.
    pub fn new(bytes: u64) -> Self {
        Self { bytes }
    }

    /// Returns the size of the block cache, in bytes.
    pub fn block_cache(self) -> u64 {
        (self.bytes / 6).max(SMALLEST_CACHE)
    }

    /// Returns the size in bytes at which the memtable of `space` is flushed.
    pub(super) fn memtable(self, space: Space) -> u64 {
        let share = match space {
            Space::Pins | Space::Tracker | Space::Indexes | Space::Elements => 5,
            Space::Blocks => 5,
            Space::Events => 3,
            Space::Small => 4,
        };
        (self.bytes / 3 * share / 32).max(SMALLEST_MEMTABLE)
    }
}
