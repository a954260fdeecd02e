//! Decides which peers hold a pin (reference/behaviour.md#allocation). A new pin, an upload, a shard, a claim, `peers rm` and the
//! planner all ask [`order`], so that they agree on what a good place is.
//!
//! The caller lists the peers that can take a copy: [`by_metrics`] for new content, [`PeerSpaces::least_full_first`] for a move.
//! That order only breaks ties. Later, when the operation is applied to the pinset, [`allocate`] takes the first ones.

mod allocate;
mod by_metrics;
mod rule;
mod spaces;
mod tags;

pub use allocate::{allocate, allocate_after_removal};
pub use by_metrics::by_metrics;
pub use rule::{Layout, Rule};
pub use spaces::{PeerSpace, PeerSpaces};
pub use tags::{PeerTags, Spread};

use crate::PeerId;

/// So many peers are chosen one by one for their spread. Choosing among a thousand in this way would slow every pin down.
const MAX_SPREAD_OVER: usize = 32;

/// What speaks for and against peers on one occasion.
#[derive(Debug, Clone, Copy, Default)]
pub struct Occasion<'a> {
    /// The peers that keep the pin in any case. The others are chosen to be far from them.
    pub staying: &'a [PeerId],
    /// The peers that get the pin only if no other can, even if the user has named them.
    pub last_resort: &'a [PeerId],
    /// The peers that the user has named.
    pub named: &'a [PeerId],
    /// The peers on which a copy may not become complete, as they are cut off, for example. The number of copies comes before
    /// their spread.
    pub doubtful: &'a [PeerId],
    /// The peers that have most of the blocks already.
    pub have_blocks: &'a [PeerId],
}

impl Occasion<'_> {
    /// Returns the reasons against `peer` that count more than the spread. Less is better.
    fn objections_to(&self, peer: &PeerId) -> [bool; 3] {
        [self.last_resort.contains(peer), !self.named.contains(peer), self.doubtful.contains(peer)]
    }
}

/// Drops the `candidates` that `rule` does not allow, and sorts the others, best first, so that the first few are always a good set of holders:
///
/// 1. those that stay,
/// 2. those that the user has named,
/// 3. those that raise the spread,
/// 4. those that have most of the blocks,
/// 5. the earlier ones in `candidates`.
pub fn order(candidates: Vec<PeerId>, rule: &Rule, occasion: Occasion<'_>) -> Vec<PeerId> {
    let tags = &rule.tags;
    let mut holders = Vec::from_iter(occasion.staying.iter().copied().filter(|peer| !rule.forbids(peer)));
    let (mut ordered, mut left): (Vec<_>, Vec<_>) =
        candidates.into_iter().partition(|peer| holders.contains(peer));
    left.retain(|peer| rule.allows(peer));
    left.sort_by_cached_key(|peer| (occasion.objections_to(peer), !occasion.have_blocks.contains(peer)));

    // Each choice changes which of the others raise the spread.
    let choices = if tags.differ() { left.len().min(MAX_SPREAD_OVER) } else { 0 };
    for _ in 0..choices {
        let rank =
            |place: &usize| (occasion.objections_to(&left[*place]), tags.crowding(&left[*place], &holders));
        let best = left.remove((0..left.len()).min_by_key(rank).unwrap_or(0));
        holders.push(best);
        ordered.push(best);
    }
    ordered.extend(left);
    ordered
}

#[cfg(test)]
pub(crate) mod tests;
