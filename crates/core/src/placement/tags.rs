//! The tags of peers, and how well a set of holders is spread over them.

use crate::{PeerId, pinset::holder_sets::HolderSet};
use std::collections::BTreeMap;

/// For each peer, its values of the tags to spread over, such as its site and then its rack. A rack counts only within its site.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerTags(BTreeMap<PeerId, Vec<String>>);

/// How many different values the holders of a pin have of each tag. More is better, and earlier tags count more.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Spread(Vec<usize>);

/// How close a peer is to the holders of a pin. Less is better.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Crowding {
    /// How many tags the peer shares with the closest holder. It raises the spread over all further tags.
    shared_tags: usize,
    /// For each shared tag, how many holders share it.
    sharing_holders: Vec<usize>,
}

impl FromIterator<(PeerId, Vec<String>)> for PeerTags {
    fn from_iter<I: IntoIterator<Item = (PeerId, Vec<String>)>>(peers: I) -> Self {
        Self(peers.into_iter().collect())
    }
}

impl Spread {
    /// Lowers the `least` number of values of each tag to what this spread has.
    pub(super) fn limit(&self, least: &mut [usize]) {
        least.iter_mut().zip(&self.0).for_each(|(least, values)| *least = (*values).min(*least));
    }

    /// Returns whether it has the `least` number of values of each tag.
    pub(super) fn reaches(&self, least: &[usize]) -> bool {
        least.iter().enumerate().all(|(tag, least)| self.0.get(tag).unwrap_or(&0) >= least)
    }
}

impl PeerTags {
    pub(super) fn knows_all(&self, peers: &[PeerId]) -> bool {
        peers.iter().all(|peer| self.0.contains_key(peer))
    }

    /// Returns the values of `peer`; none if they are not known.
    pub fn of(&self, peer: &PeerId) -> &[String] {
        self.0.get(peer).map_or(&[], Vec::as_slice)
    }

    /// Returns the number of tags.
    pub fn depth(&self) -> usize {
        self.0.values().map(Vec::len).max().unwrap_or(0)
    }

    /// Returns whether there is anything to spread over.
    pub fn differ(&self) -> bool {
        self.0.values().zip(self.0.values().skip(1)).any(|(one, next)| one != next)
    }

    /// Returns the spread of copies on `holders`. Those whose tags are not known add nothing to it.
    pub fn spread(&self, holders: &[PeerId]) -> Spread {
        let values_at = |depth: usize| {
            let mut values = Vec::from_iter(holders.iter().filter_map(|holder| self.of(holder).get(..depth)));
            values.sort_unstable();
            values.dedup();
            values.len()
        };
        Spread((1..=self.depth()).map(values_at).collect())
    }

    /// Returns whether a copy on `peer` would raise the spread of those on `holders`.
    pub fn raises_spread(&self, peer: &PeerId, holders: &[PeerId]) -> bool {
        self.crowding(peer, holders).shared_tags < self.of(peer).len()
    }

    /// Returns whether the pins of `set` would be spread better if `giver` left its copy to `taker`. A pin that has fewer holders
    /// than its maximum keeps both.
    pub fn move_raises_spread(&self, set: &HolderSet, giver: &PeerId, taker: &PeerId) -> bool {
        if set.peers.len() < set.max {
            return self.raises_spread(taker, &set.peers);
        }
        let mut holders = Vec::from_iter(set.peers.iter().copied().filter(|peer| peer != giver));
        // Most pins are spread well, and this shows it quickly.
        if self.crowding(giver, &holders).shared_tags == 0 && self.of(giver).len() >= self.of(taker).len() {
            return false;
        }
        holders.push(*taker);
        self.spread(&holders) > self.spread(&set.peers)
    }

    /// Returns whether `taker` is at least as far from the `other` holders as `giver` is.
    pub fn is_as_far(&self, taker: &PeerId, giver: &PeerId, others: &[PeerId]) -> bool {
        self.crowding(taker, others) <= self.crowding(giver, others)
    }

    pub(super) fn crowding(&self, peer: &PeerId, holders: &[PeerId]) -> Crowding {
        let own = self.of(peer);
        if own.is_empty() {
            // It may stand next to any of them.
            return Crowding { shared_tags: usize::MAX, sharing_holders: Vec::new() };
        }
        let sharing =
            |depth| holders.iter().filter(|holder| self.of(holder).starts_with(&own[..depth])).count();
        let sharing_holders = Vec::from_iter((1..=own.len()).map(sharing).take_while(|count| *count > 0));
        Crowding { shared_tags: sharing_holders.len(), sharing_holders }
    }
}
