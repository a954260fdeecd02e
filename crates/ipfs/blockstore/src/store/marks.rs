//! A set of stored blocks.

use super::rows::Place;
use std::collections::HashMap;

/// A set of stored blocks, as one bit for each place in a pack. Ten million blocks take about 7 MiB.
#[derive(Debug, Default)]
pub(super) struct Marks(HashMap<(u64, u64), u64>);

impl Marks {
    /// Adds a block. Returns whether it is new.
    pub(super) fn insert(&mut self, place: Place) -> bool {
        let (word, bit) = bit_of(place);
        let word = self.0.entry(word).or_default();
        std::mem::replace(word, *word | bit) & bit == 0
    }

    pub(super) fn has(&self, place: Place) -> bool {
        let (word, bit) = bit_of(place);
        self.0.get(&word).is_some_and(|word| word & bit != 0)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Place> {
        self.0.iter().flat_map(|(&(pack, word), &bits)| {
            let set = (0..64).filter(move |bit| bits & (1 << bit) != 0);
            set.map(move |bit| Place { pack, ordinal: word * 64 + bit })
        })
    }
}

fn bit_of(place: Place) -> ((u64, u64), u64) {
    ((place.pack, place.ordinal / 64), 1 << (place.ordinal % 64))
}
