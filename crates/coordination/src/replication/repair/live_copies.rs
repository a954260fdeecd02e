//! Counts the living copies of pins: those on running peers, each IPFS daemon once.

use cluster_core::{
    PeerId,
    pinset::holder_sets::{ChosenBy, HolderSet},
    placement::Layout,
    planner::{Census, Copies},
    policy::SITE,
};
use std::collections::{BTreeMap, BTreeSet};

/// The IPFS daemon of each running peer.
pub(super) struct Living {
    pub(super) daemons: BTreeMap<PeerId, PeerId>,
    /// Those that hold the pins for every peer. A follower with a share does not.
    pub(super) hold_all: Vec<PeerId>,
    /// Those that are known to run but cannot be called, if a pin needs them. Their copies are neither lost nor confirmed.
    pub(super) presumed: Vec<PeerId>,
    /// The daemons that each supposed loss would destroy.
    pub(super) losses: Vec<BTreeSet<PeerId>>,
    pub(super) layout: Layout,
}

impl Living {
    /// Returns the set that stands for pins on every peer.
    pub(super) fn everywhere(&self) -> HolderSet {
        HolderSet {
            peers: self.hold_all.clone(),
            min: 1,
            max: self.hold_all.len().max(1),
            ..HolderSet::default()
        }
    }

    /// Counts the copies of a pin, without those on the peers that are `lacking` it.
    pub(super) fn copies(&self, set: &HolderSet, lacking: &[PeerId]) -> usize {
        self.daemons_of(&set.peers, lacking).len()
    }

    fn daemons_of(&self, peers: &[PeerId], lacking: &[PeerId]) -> BTreeSet<PeerId> {
        let holders = peers.iter().filter(|peer| !lacking.contains(peer));
        holders.filter_map(|peer| self.daemons.get(peer)).copied().collect()
    }

    pub(super) fn judge(&self, set: &HolderSet, lacking: &[PeerId], surplus: &[PeerId]) -> Copies {
        let allocated = self.copies(set, lacking);
        let wanted = set.peers.len().clamp(set.min, set.max);
        let daemons = self.daemons_of(&[&set.peers, surplus].concat(), lacking);
        let is_fatal = |loss: &usize| !daemons.is_empty() && daemons.is_subset(&self.losses[*loss]);
        let fatal_losses = Vec::from_iter((0..self.losses.len()).filter(is_fatal));
        Copies {
            allocated,
            // Surplus copies beyond the factor are about to go.
            surplus: daemons.len().min(wanted).saturating_sub(allocated),
            min: set.min,
            wanted,
            asks_for_one_site: !fatal_losses.is_empty() && self.asks_for_one_site(set),
            fatal_losses,
        }
    }

    /// Returns whether the user has asked for one copy, has named peers of one site, or has a policy that allows only one.
    fn asks_for_one_site(&self, set: &HolderSet) -> bool {
        let sites = BTreeSet::from_iter(set.peers.iter().map(|peer| self.layout.tags(peer)?.get(SITE)));
        set.max == 1
            || (set.chosen_by == ChosenBy::User
                && sites.len() == 1
                && !self.layout.rule(&set.policy).lacks_spread(&set.peers))
            || self.layout.allows_one_site(&set.policy)
    }

    /// Moves one pin from among those that are complete on all their running holders.
    pub(super) fn correct(
        &self,
        census: &mut Census,
        set: &HolderSet,
        lacking: &[PeerId],
        surplus: &[PeerId],
    ) {
        census.count(-1, &self.judge(set, &[], &[]));
        census.count(1, &self.judge(set, lacking, surplus));
    }
}
