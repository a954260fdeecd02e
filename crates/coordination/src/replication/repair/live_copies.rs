//! Counts the living copies of pins: those on running peers, each IPFS daemon once.

use cluster_core::{PeerId, pinset::holder_sets::HolderSet, planner::Census};
use std::collections::{BTreeMap, BTreeSet};

/// The allocated and the surplus copies of a pin, and how many it needs and should have.
pub(super) type Copies = ((usize, usize), (usize, usize));

/// The IPFS daemon of each running peer.
pub(super) struct Living {
    pub(super) daemons: BTreeMap<PeerId, PeerId>,
    /// Those that hold the pins for every peer. A follower with a share does not.
    pub(super) hold_all: Vec<PeerId>,
    /// Those that are known to run but cannot be called, if a pin needs them. Their copies are neither lost nor confirmed.
    pub(super) presumed: Vec<PeerId>,
}

impl Living {
    /// Returns the set that stands for pins on every peer.
    pub(super) fn everywhere(&self) -> HolderSet {
        HolderSet {
            peers: self.hold_all.clone(),
            min: 1,
            max: self.hold_all.len().max(1),
            is_placed_by_cluster: false,
        }
    }

    /// Counts the copies of a pin, without those on the peers that are `lacking` it.
    pub(super) fn copies(&self, set: &HolderSet, lacking: &[PeerId]) -> usize {
        let holders = set.peers.iter().filter(|peer| !lacking.contains(peer));
        BTreeSet::from_iter(holders.filter_map(|peer| self.daemons.get(peer))).len()
    }

    pub(super) fn count(
        &self,
        census: &mut Census,
        pins: i64,
        set: &HolderSet,
        lacking: &[PeerId],
        surplus: &[PeerId],
    ) {
        let (copies, factors) = self.judge(set, lacking, surplus);
        census.count(pins, copies, factors);
    }

    pub(super) fn judge(&self, set: &HolderSet, lacking: &[PeerId], surplus: &[PeerId]) -> Copies {
        let allocated = self.copies(set, lacking);
        let wanted = set.peers.len().clamp(set.min, set.max);
        let with_surplus = HolderSet { peers: [&set.peers, surplus].concat(), ..*set };
        // Surplus copies beyond the factor are about to go.
        let surplus = self.copies(&with_surplus, lacking).min(wanted).saturating_sub(allocated);
        ((allocated, surplus), (set.min, wanted))
    }

    /// Moves one pin from among those that are complete on all their running holders.
    pub(super) fn correct(
        &self,
        census: &mut Census,
        set: &HolderSet,
        lacking: &[PeerId],
        surplus: &[PeerId],
    ) {
        self.count(census, -1, set, &[], &[]);
        self.count(census, 1, set, lacking, surplus);
    }
}
