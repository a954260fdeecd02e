//! A set of stored blocks.

use super::rows::Location;
use std::collections::HashMap;

/// A set of stored blocks, as one bit for each place in a pack. Ten million blocks take about 7 MiB.
#[derive(Debug, Default)]
pub(super) struct Marks(HashMap<(u64, u64), u64>);

impl Marks {
    /// Adds a block. Returns whether it is new.
    pub(super) fn insert(&mut self, location: Location) -> bool {
        let (word, bit) = place(location);
        let word = self.0.entry(word).or_default();
        std::mem::replace(word, *word | bit) & bit == 0
    }

    pub(super) fn has(&self, location: Location) -> bool {
        let (word, bit) = place(location);
        self.0.get(&word).is_some_and(|word| word & bit != 0)
    }

    pub(super) fn add_all(&mut self, other: Self) {
        for (place, bits) in other.0 {
            *self.0.entry(place).or_default() |= bits;
        }
    }
}

fn place(location: Location) -> ((u64, u64), u64) {
    ((location.pack, location.ordinal / 64), 1 << (location.ordinal % 64))
}
