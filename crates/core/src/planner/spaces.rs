//! The running peers as places for copies.

use super::PinCopies;
use crate::{PeerId, ports::content::SMALL_PIN};
use std::collections::BTreeMap;

/// What a running peer has said about its space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerSpace {
    /// ID of its IPFS daemon. Two peers on one daemon are one copy.
    pub daemon: PeerId,
    /// Its values of the tags in `allocate_by`, such as its region and its rack.
    pub tags: Vec<String>,
    /// Bytes that it may store.
    pub capacity: u64,
    /// Bytes that it can still store.
    pub free: u64,
    /// The bytes that its pins take; `None` for a Go peer.
    pub held: Option<u64>,
    /// Whether `held` still lacks the sizes of more than a few pins.
    pub is_measuring: bool,
    /// Whether it can get content that no peer has.
    pub fetches_outside: bool,
    /// Whether new pins may be allocated to it.
    pub takes_pins: bool,
    /// Whether its confirmations let other peers release their copies.
    pub may_confirm: bool,
    /// The peers that it cannot call.
    pub cut_off_from: Vec<PeerId>,
}

impl PeerSpace {
    /// Returns whether a pin of `size` bytes lacks room here, but might fit if it shares blocks with other pins. A peer that has
    /// no room for a 64th of its capacity is full either way.
    pub fn may_share(&self, size: u64) -> bool {
        size >= self.free && size > SMALL_PIN.max(self.capacity / 64) && size < self.capacity
    }
}

/// The peers that have answered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerSpaces(pub BTreeMap<PeerId, PeerSpace>);

impl PeerSpaces {
    /// Returns whether a rebalance has to wait for the sizes of pins.
    pub fn is_measuring(&self) -> bool {
        self.0.values().any(|space| space.is_measuring)
    }

    /// Counts, for each tag, the `holders` that share it and all earlier tags with `space`. Less is a better spread.
    pub(super) fn crowding(&self, space: &PeerSpace, holders: &[PeerId]) -> Vec<usize> {
        let holders = || holders.iter().filter_map(|holder| self.0.get(holder));
        let sharing = |depth| holders().filter(|other| other.tags.starts_with(&space.tags[..depth])).count();
        (1..=space.tags.len()).map(sharing).collect()
    }

    /// Returns whether `peer` can take a further copy of a pin of `size` bytes that is allocated to `holders`.
    pub(super) fn can_take(&self, peer: &PeerId, holders: &[PeerId], size: u64) -> bool {
        self.0.get(peer).is_some_and(|space| {
            let shares = |holder| {
                holder == peer || self.0.get(holder).is_some_and(|other| other.daemon == space.daemon)
            };
            space.takes_pins && space.free > size && !holders.iter().any(shares)
        })
    }

    /// Chooses the place for a copy beside those on `staying`: the best spread, and then the least fill.
    pub(super) fn choose(
        &self,
        staying: &[PeerId],
        found: &PinCopies,
        admit: impl Fn(&PeerId, &PeerSpace) -> bool,
    ) -> Option<PeerId> {
        let fill = |peer, space: &PeerSpace| {
            let used =
                u128::from(space.capacity.saturating_sub(space.free)) + u128::from(found.size_on(peer));
            (used << 48) / u128::from(space.capacity.max(1))
        };
        let admitted = self.0.iter().filter(|(peer, space)| admit(peer, space));
        admitted
            .min_by_key(|(peer, space)| (self.crowding(space, staying), fill(*peer, space)))
            .map(|(peer, _)| *peer)
    }

    /// Counts `size` bytes against the free space of `peer`.
    pub(super) fn reserve(&mut self, peer: &PeerId, size: u64) {
        if let Some(space) = self.0.get_mut(peer) {
            space.free = space.free.saturating_sub(size);
        }
    }
}
