//! Counts pins by how many living copies they have (reference/copies.md#is-the-content-safe).

use std::collections::BTreeMap;

/// The living copies of one pin.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Copies {
    /// Those on its holders.
    pub allocated: usize,
    /// Those on other peers that stand in for missing ones.
    pub surplus: usize,
    /// How many it needs.
    pub min: usize,
    /// How many it should have.
    pub wanted: usize,
    /// The numbers of the supposed losses, such as that of a site, which would take them all. None if it has no copy.
    pub fatal_losses: Vec<usize>,
    /// Whether it has asked for one copy, or for one site.
    pub asks_for_one_site: bool,
}

impl Copies {
    /// Returns their number.
    pub fn living(&self) -> usize {
        self.allocated + self.surplus
    }

    /// Returns whether all holders that it should have are there.
    pub fn is_at_factor(&self) -> bool {
        self.allocated >= self.wanted
    }
}

/// The pins of the pinset, by their living copies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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
    /// The pins that each loss would leave without a copy, apart by whether they ask for one site.
    lost_with: BTreeMap<(usize, bool), u64>,
}

impl Census {
    /// Counts so many pins that have these `copies`. A negative number takes pins out again.
    pub fn count(&mut self, pins: i64, copies: &Copies) {
        let living = copies.living();
        let place = living.min(self.by_copies.len() - 1);
        for (total, applies) in [
            (&mut self.at_factor, copies.is_at_factor()),
            (&mut self.below_factor, !copies.is_at_factor()),
            (&mut self.below_minimum, living < copies.min),
            (&mut self.by_copies[place], true),
        ] {
            if applies {
                *total = total.saturating_add_signed(pins);
            }
        }
        for loss in &copies.fatal_losses {
            let total = self.lost_with.entry((*loss, copies.asks_for_one_site)).or_default();
            *total = total.saturating_add_signed(pins);
        }
    }

    /// Returns how many pins a supposed loss would leave without a copy: those that ask for one site, or the others.
    pub fn lost_with(&self, loss: usize, ask_for_one_site: bool) -> u64 {
        self.lost_with.get(&(loss, ask_for_one_site)).copied().unwrap_or(0)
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
