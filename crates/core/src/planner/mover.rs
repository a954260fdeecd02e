//! What a rebalance and the return of a spread have in common: they move copies although none is missing.

use super::PinCopies;
use crate::{PeerId, Pin, PinKey};

/// One copy that is to move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Swap {
    /// The holder that loses the pin, unless that has fewer holders than its maximum.
    pub giver: PeerId,
    /// The new holder.
    pub taker: PeerId,
}

/// Reads the pins of one peer after the other, and chooses copies to move.
pub trait Mover: Send + Sync {
    /// Returns the peer whose pins are to be read, and the last key that was read; `None` at the end.
    fn place(&self) -> Option<(PeerId, Option<PinKey>)>;

    /// Goes on after `key`, or with the next peer if that is `None`.
    fn advance(&mut self, key: Option<PinKey>);

    /// Returns whether a copy of `pin` may move, depending on its size and its copies.
    fn concerns(&self, pin: &Pin) -> bool;

    /// Decides on one pin, and counts the move as made.
    fn offer(&mut self, found: &PinCopies) -> Option<Swap>;
}
