//! What the running holders of a pin say about their copies.

use crate::{PeerId, Pin};
use std::collections::BTreeMap;

/// How far a peer is with its copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyState {
    /// It has pinned the content.
    Complete,
    /// It fetches the content, or has queued that.
    Fetching,
    /// The content does not fit.
    NoRoom,
    /// It could not get the content, or cannot repair its damaged copy.
    NotFetched {
        /// How often it has tried.
        attempts: u32,
    },
}

/// A pin, and what its running holders say about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PinCopies {
    /// The pin.
    pub pin: Pin,
    /// The state of each copy. A peer is missing if it did not answer, does not know of the pin yet, or has another error.
    /// If no holder's copy is complete, the complete copies on other peers are here too.
    pub copies: BTreeMap<PeerId, CopyState>,
    /// Size of the content in bytes; 0 if nobody knows it.
    pub size: u64,
    /// For the peers that share some of its blocks with other pins: the bytes that a new copy would add, or that giving up
    /// the copy would free.
    pub unshared: BTreeMap<PeerId, u64>,
    /// Hashes of a few of its blocks, if it may share some with other pins. Pins that share most blocks have nearly the same ones.
    pub sample: Vec<u64>,
}

impl PinCopies {
    /// Describes a pin of which nothing is known yet.
    pub fn new(pin: Pin) -> Self {
        Self { pin, copies: BTreeMap::new(), size: 0, unshared: BTreeMap::new(), sample: Vec::new() }
    }

    /// Notes that `peer` has, or is getting, so many blocks of the sample. A few may be a coincidence, such as blocks of zeros.
    pub fn note_shared(&mut self, peer: PeerId, blocks: usize) {
        let sampled = self.sample.len() as u64;
        if 2 * blocks as u64 > sampled {
            let lacking = self.size / sampled * sampled.saturating_sub(blocks as u64);
            self.unshared.insert(peer, self.size_on(&peer).min(lacking));
        }
    }

    /// Returns the space that a copy takes on `peer`, beside its other pins.
    pub fn size_on(&self, peer: &PeerId) -> u64 {
        self.unshared.get(peer).map_or(self.size, |bytes| self.size.min(*bytes))
    }

    /// Returns whether `peer` has said that its copy is complete.
    pub fn is_complete_on(&self, peer: &PeerId) -> bool {
        self.copies.get(peer) == Some(&CopyState::Complete)
    }

    /// Returns whether the copies of all holders are complete.
    pub(super) fn is_settled(&self) -> bool {
        self.pin.allocations.iter().all(|peer| self.is_complete_on(peer))
    }

    /// Lists the peers whose copies are complete.
    pub fn sources(&self) -> impl Iterator<Item = &PeerId> {
        self.copies.keys().filter(|peer| self.is_complete_on(peer))
    }

    /// Returns whether a running peer has a complete copy.
    pub fn has_source(&self) -> bool {
        self.sources().next().is_some()
    }

    /// Lists the peers that would need less than half of the content for a copy.
    pub(super) fn have_most_blocks(&self) -> Vec<PeerId> {
        self.unshared.keys().copied().filter(|peer| self.size_on(peer) < self.size / 2).collect()
    }
}
