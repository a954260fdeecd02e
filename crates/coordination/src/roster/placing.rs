//! Gives [`placement`] this peer's view of the others.

use super::Roster;
use cluster_core::{
    PeerId,
    peer_state::Reachability,
    placement::{self, Layout, Occasion},
    policy::{Policies, Tags},
    tables::KnownTags,
};
use std::{collections::BTreeSet, sync::Arc};

impl Roster {
    /// Lists the peers that could take a new copy, by their metrics (reference/behaviour.md#allocation).
    pub(crate) fn eligible(&self, named: &[PeerId]) -> Vec<PeerId> {
        let departing = self.departing();
        let may_hold = self.may_hold();
        let admit =
            |peer: &PeerId| may_hold(peer) && !departing.contains(peer) && !self.has_failing_store(peer);
        self.metrics.rank(&self.allocate_by, named, admit)
    }

    /// Lists the eligible peers for a claim that has the `staying` holders, best first.
    pub(crate) fn candidates_for_claim(&self, policy: &str, staying: &[PeerId]) -> Vec<PeerId> {
        self.order_for_claim(self.eligible(&[]), policy, Occasion { staying, ..Occasion::default() })
    }

    /// Sorts the `peers` that `policy` allows, best first. Unreachable ones stay among them, so that a short outage fails no pin
    /// that needs every peer.
    pub(crate) fn order(&self, peers: Vec<PeerId>, policy: &str, occasion: Occasion<'_>) -> Vec<PeerId> {
        let is_unreachable = |peer: &&PeerId| self.state(peer).reachability() == Reachability::Unreachable;
        let doubtful = Vec::from_iter(peers.iter().filter(is_unreachable).chain(occasion.doubtful).copied());
        let layout = self.layout_of(peers.iter().chain(occasion.staying));
        placement::order(peers, &layout.rule(policy), Occasion { doubtful: &doubtful, ..occasion })
    }

    /// Like [`Self::order`], with Go peers last. They know no claims, and so drop their copy when another Go peer unpins it.
    pub(crate) fn order_for_claim(
        &self,
        peers: Vec<PeerId>,
        policy: &str,
        occasion: Occasion<'_>,
    ) -> Vec<PeerId> {
        let go_peers = Vec::from_iter(peers.iter().copied().filter(|peer| self.is_go_peer(peer)));
        self.order(peers, policy, Occasion { last_resort: &go_peers, ..occasion })
    }

    /// Returns whether `policy` lets `peer` get a copy.
    pub(crate) fn is_allowed(&self, peer: &PeerId, policy: &str) -> bool {
        policy.is_empty() || self.layout_of([peer]).rule(policy).allows(peer)
    }

    pub(crate) fn policies(&self) -> Arc<Policies> {
        self.known.lock().policies.clone()
    }

    /// Returns the tags that `peer` had when it was last heard, by this peer or by the planner.
    pub(crate) fn tags(&self, peer: &PeerId) -> Option<Arc<Tags>> {
        self.metrics.tags(peer).or_else(|| self.rows().get::<KnownTags>(peer).map(Arc::new))
    }

    pub(crate) fn layout_of<'a>(&self, peers: impl IntoIterator<Item = &'a PeerId>) -> Layout {
        self.layout_under(self.policies(), peers)
    }

    /// Like [`Self::layout_of`], as if the cluster had these `policies`.
    pub(crate) fn layout_under<'a>(
        &self,
        policies: Arc<Policies>,
        peers: impl IntoIterator<Item = &'a PeerId>,
    ) -> Layout {
        let tags = peers.into_iter().filter_map(|peer| Some((*peer, self.tags(peer)?)));
        Layout::new(tags.collect(), self.spread_keys.clone(), policies)
    }

    /// Lists the peers on which pins may be kept for good, also those that are silent or full.
    pub(crate) fn possible_holders(&self) -> Vec<PeerId> {
        let departing = self.departing();
        let may_hold = self.may_hold();
        let known = BTreeSet::from_iter(self.running().into_iter().chain(self.rows().keys::<KnownTags>()));
        known.into_iter().filter(|peer| may_hold(peer) && !departing.contains(peer)).collect()
    }

    /// Returns diagnostic text listing how many peers broadcast each metric in `allocate_by`.
    pub(crate) fn metric_senders(&self) -> String {
        let count = |name: &String| match self.metrics.metrics(name).len() {
            0 => format!("{name}: nobody"),
            senders => format!("{name}: {senders}"),
        };
        self.allocate_by.iter().map(count).collect::<Vec<_>>().join(", ")
    }
}
