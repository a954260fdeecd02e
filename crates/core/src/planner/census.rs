//! Counts pins by how many living copies they have (reference/healing.md#is-the-content-safe).

/// The pins of the pinset, by their living copies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Census {
    /// Pins with a living copy for each allocation, within their factors.
    pub at_factor: u64,
    /// All other pins.
    pub below_factor: u64,
    /// Pins with fewer living copies than their minimum.
    pub below_minimum: u64,
    /// Pins with exactly one living copy.
    pub single_copy: u64,
    /// Pins without a living copy.
    pub no_copy: u64,
}

impl Census {
    /// Counts so many pins with `living` copies each, which need `min` and should have `wanted`. A negative number takes
    /// pins out again.
    pub fn count(&mut self, pins: i64, living: usize, (min, wanted): (usize, usize)) {
        for (total, applies) in [
            (&mut self.at_factor, living >= wanted),
            (&mut self.below_factor, living < wanted),
            (&mut self.below_minimum, living < min),
            (&mut self.single_copy, living == 1),
            (&mut self.no_copy, living == 0),
        ] {
            if applies {
                *total = total.saturating_add_signed(pins);
            }
        }
    }
}
