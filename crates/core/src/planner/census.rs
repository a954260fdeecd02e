//! Counts pins by how many living copies they have (reference/copies.md#is-the-content-safe).

/// The pins of the pinset, by their living copies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Census {
    /// Pins with a living copy for each allocation, within their factors.
    pub at_factor: u64,
    /// All other pins.
    pub below_factor: u64,
    /// Pins with fewer living copies than their minimum.
    pub below_minimum: u64,
    /// Pins whose content the cluster has never had. No other figure counts them.
    pub never_arrived: u64,
    /// Those of the pins without a copy that are new, and whose holders are fetching them.
    pub arriving: u64,
    /// The pins by the number of their living copies. The last entry also has those with more.
    by_copies: [u64; 32],
    /// The fewest copies of any state that is no pin.
    other_copies: Option<usize>,
}

impl Census {
    /// Counts so many pins, which need `min` copies and should have `wanted`. Each has living copies on `allocated` of its
    /// holders, and `surplus` more. A negative number takes pins out again.
    pub fn count(&mut self, pins: i64, (allocated, surplus): (usize, usize), (min, wanted): (usize, usize)) {
        let living = allocated + surplus;
        let place = living.min(self.by_copies.len() - 1);
        for (total, applies) in [
            (&mut self.at_factor, allocated >= wanted),
            (&mut self.below_factor, allocated < wanted),
            (&mut self.below_minimum, living < min),
            (&mut self.by_copies[place], true),
        ] {
            if applies {
                *total = total.saturating_add_signed(pins);
            }
        }
    }

    /// Notes state that is no pin, such as keys, and is on so many peers.
    pub fn count_other_state(&mut self, copies: usize) {
        self.other_copies = Some(self.other_copies.map_or(copies, |fewest| fewest.min(copies)));
    }

    /// Returns the number of pins without a living copy.
    pub fn no_copy(&self) -> u64 {
        self.by_copies[0]
    }

    /// Returns the number of pins with exactly one living copy.
    pub fn single_copy(&self) -> u64 {
        self.by_copies[1]
    }

    /// Returns how many peers can be lost at once, whichever they are, so that every pin and all other state keeps a
    /// copy. `None` without pins, or if a pin has no copy now.
    pub fn survives_losses(&self) -> Option<usize> {
        self.by_copies
            .iter()
            .position(|pins| *pins > 0)?
            .min(self.other_copies.unwrap_or(usize::MAX))
            .checked_sub(1)
    }
}
