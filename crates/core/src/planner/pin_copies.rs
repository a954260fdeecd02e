//! What the running holders of a pin say about their copies.

use crate::{PeerId, Pin};
use std::collections::BTreeMap;

/// Pins that share less than one block in so many may do so by coincidence, as with blocks of zeros.
const SIGNIFICANT_PART: u64 = 16;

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
    /// Hashes of blocks from the upper levels of its DAG, if it may share some with other pins.
    pub sample: Vec<u64>,
}

impl PinCopies {
    /// Describes a pin of which nothing is known yet.
    pub fn new(pin: Pin) -> Self {
        Self { pin, copies: BTreeMap::new(), size: 0, unshared: BTreeMap::new(), sample: Vec::new() }
    }

    /// Notes that `peer` has, or is getting, so many `blocks` out of some that were `sampled`.
    pub fn note_shared(&mut self, peer: PeerId, blocks: usize, sampled: usize) {
        let sampled = sampled as u64;
        if blocks as u64 * SIGNIFICANT_PART > sampled {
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

    /// Lists the peers that have most of the content. Failing that, those with a good part of it: a small version may have moved first.
    pub(super) fn have_most_blocks(&self) -> Vec<PeerId> {
        let have_over = |bytes| {
            Vec::from_iter(
                self.unshared.keys().copied().filter(|peer| self.size - self.size_on(peer) > bytes),
            )
        };
        let have_half = have_over(self.size / 2);
        if have_half.is_empty() { have_over(self.size / SIGNIFICANT_PART) } else { have_half }
    }
}

/// Finds for each pin of a `page` the place of the largest one that shares a block with it. That may be its own.
pub(super) fn largest_relatives(page: &[PinCopies]) -> Vec<usize> {
    let mut by_size = Vec::from_iter(page.iter().enumerate());
    by_size.sort_by_key(|(_, found)| found.size);
    // Of several pins with a block, the last one stays.
    let largest_with: BTreeMap<u64, usize> =
        by_size.iter().flat_map(|(place, found)| found.sample.iter().map(|block| (*block, *place))).collect();
    let relative = |(place, found): (usize, &PinCopies)| {
        found
            .sample
            .iter()
            .map(|block| largest_with[block])
            .max_by_key(|other| page[*other].size)
            .unwrap_or(place)
    };
    page.iter().enumerate().map(relative).collect()
}
