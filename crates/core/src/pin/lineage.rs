//! Says which chain of replacements a pin continues (internals/adr/0040-agreed-time-and-lineage.md).

use super::{Pin, PinKey};

/// How many chains one pin can continue. It has several only if the same CID has replaced different pins.
const MAX_CHAINS: usize = 4;

/// A place in a chain of replacements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Descent {
    /// The pin with which the chain began.
    pub first: PinKey,
    /// How many replacements have followed.
    pub generation: u32,
}

/// The places of a pin in chains of replacements. A pin succeeds all earlier generations of its chains, so a peer needs none
/// of the versions in between to see that. It is empty for a pin that has replaced none.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lineage(Vec<Descent>);

impl Lineage {
    /// Lists the places.
    pub fn descents(&self) -> &[Descent] {
        &self.0
    }

    /// Returns whether the pin has replaced none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Keeps the latest generation of each chain, and the chains that come first.
impl FromIterator<Descent> for Lineage {
    fn from_iter<I: IntoIterator<Item = Descent>>(descents: I) -> Self {
        let mut chains = Vec::<Descent>::new();
        for descent in descents {
            if let Some(known) = chains.iter_mut().find(|known| known.first == descent.first) {
                known.generation = known.generation.max(descent.generation);
            } else if chains.len() < MAX_CHAINS {
                chains.push(descent);
            }
        }
        Self(chains)
    }
}

impl Pin {
    /// Returns the lineage of a pin that replaces this one.
    pub fn lineage_of_successor(&self) -> Lineage {
        let mut own = self.lineage.0.clone();
        if own.is_empty() {
            own.push(Descent { first: self.key(), generation: 0 });
            // A replacement by a Go peer names only the pin before it.
            own.extend(
                self.options.pin_update.map(|from| Descent { first: PinKey::from_cid(&from), generation: 1 }),
            );
        }
        own.into_iter().map(|it| Descent { generation: it.generation.saturating_add(1), ..it }).collect()
    }

    /// Keeps the lineage of the `current` version of this pin, so that no edit breaks a chain.
    pub(crate) fn keep_lineage_of(&mut self, current: Option<&Pin>) {
        let Some(current) = current else { return };
        let mut descents = [self.lineage.descents(), current.lineage.descents()].concat();
        // A peer that is away still knows this pin as the first of its own chain.
        if current.lineage.is_empty() && !descents.is_empty() {
            descents.push(Descent { first: self.key(), generation: 0 });
        }
        self.lineage = descents.into_iter().collect();
    }
}
