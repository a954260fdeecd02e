//! The running peers as places for copies.

use super::Layout;
use crate::{PeerId, ports::content::SMALL_PIN};
use std::collections::BTreeMap;

/// What a running peer has said about its space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerSpace {
    /// ID of its IPFS daemon. Two peers on one daemon are one copy.
    pub daemon: PeerId,
    /// Bytes that it may store.
    pub capacity: u64,
    /// Bytes that it can still store.
    pub free: u64,
    /// The bytes that its pins take; `None` for a Go peer.
    pub held: Option<u64>,
    /// Whether its pins have blocks in common.
    pub shares_blocks: bool,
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
pub struct PeerSpaces {
    /// Their space.
    pub peers: BTreeMap<PeerId, PeerSpace>,
    /// Their tags, those of the silent holders, and the policies.
    pub layout: Layout,
}

impl PeerSpaces {
    /// Returns whether a rebalance has to wait for the sizes of pins.
    pub fn is_measuring(&self) -> bool {
        self.peers.values().any(|space| space.is_measuring)
    }

    /// Returns whether `peer` can take a further copy of a pin of `size` bytes that is allocated to `holders`.
    pub(crate) fn can_take(&self, peer: &PeerId, holders: &[PeerId], size: u64) -> bool {
        self.peers.get(peer).is_some_and(|space| {
            let shares = |holder| {
                holder == peer || self.peers.get(holder).is_some_and(|other| other.daemon == space.daemon)
            };
            space.takes_pins && space.free > size && !holders.iter().any(shares)
        })
    }

    /// Lists the peers that `admit` accepts, by how full they would be with a copy that takes `size_on` each.
    pub fn least_full_first(
        &self,
        size_on: impl Fn(&PeerId) -> u64,
        admit: impl Fn(&PeerId, &PeerSpace) -> bool,
    ) -> Vec<PeerId> {
        let fill = |peer: &PeerId| {
            let space = &self.peers[peer];
            let used = u128::from(space.capacity.saturating_sub(space.free)) + u128::from(size_on(peer));
            (used << 48) / u128::from(space.capacity.max(1))
        };
        let admitted = self.peers.iter().filter(|(peer, space)| admit(peer, space));
        let mut peers = Vec::from_iter(admitted.map(|(peer, _)| *peer));
        peers.sort_by_cached_key(fill);
        peers
    }

    /// Returns whether there are complete copies of a pin on `sources`, but all on peers that `peer` cannot call.
    pub(crate) fn is_cut_off<'a>(&self, peer: &PeerId, sources: impl Iterator<Item = &'a PeerId>) -> bool {
        let mut sources = sources.peekable();
        let space = self.peers.get(peer).filter(|_| sources.peek().is_some());
        space.is_some_and(|space| sources.all(|source| space.cut_off_from.contains(source)))
    }

    /// Adds `size` bytes to the free space of `peer`.
    pub(crate) fn release(&mut self, peer: &PeerId, size: u64) {
        if let Some(space) = self.peers.get_mut(peer) {
            space.free = space.free.saturating_add(size);
        }
    }

    /// Counts `size` bytes against the free space of `peer`.
    pub(crate) fn reserve(&mut self, peer: &PeerId, size: u64) {
        if let Some(space) = self.peers.get_mut(peer) {
            space.free = space.free.saturating_sub(size);
        }
    }
}
