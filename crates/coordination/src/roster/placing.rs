//! Gives [`placement`] this peer's view of the others.

use super::Roster;
use cluster_core::{
    PeerId,
    peer_state::Reachability,
    placement::{self, Occasion, PeerTags},
};

impl Roster {
    /// Lists the peers that could take a new copy, by their metrics (reference/behaviour.md#allocation).
    pub(crate) fn eligible(&self, named: &[PeerId]) -> Vec<PeerId> {
        let departing = self.departing();
        let may_hold = self.may_hold();
        let admit =
            |peer: &PeerId| may_hold(peer) && !departing.contains(peer) && !self.has_failing_store(peer);
        self.metrics.rank(&self.allocate_by, named, admit)
    }

    /// Lists the eligible peers, best first.
    pub(crate) fn candidates(&self, occasion: Occasion<'_>) -> Vec<PeerId> {
        self.order(self.eligible(occasion.named), occasion)
    }

    /// Lists the eligible peers for a claim that has the `staying` holders, best first.
    pub(crate) fn candidates_for_claim(&self, staying: &[PeerId]) -> Vec<PeerId> {
        self.order_for_claim(self.eligible(&[]), Occasion { staying, ..Occasion::default() })
    }

    /// Sorts `peers`, best first. Unreachable ones stay among them, so that a short outage fails no pin that needs every peer.
    pub(crate) fn order(&self, peers: Vec<PeerId>, occasion: Occasion<'_>) -> Vec<PeerId> {
        let is_unreachable = |peer: &&PeerId| self.state(peer).reachability() == Reachability::Unreachable;
        let doubtful = Vec::from_iter(peers.iter().filter(is_unreachable).chain(occasion.doubtful).copied());
        let tags = self.tags_of(peers.iter().chain(occasion.staying));
        placement::order(peers, &tags, Occasion { doubtful: &doubtful, ..occasion })
    }

    /// Like [`Self::order`], with Go peers last. They know no claims, and so drop their copy when another Go peer unpins it.
    pub(crate) fn order_for_claim(&self, peers: Vec<PeerId>, occasion: Occasion<'_>) -> Vec<PeerId> {
        let go_peers = Vec::from_iter(peers.iter().copied().filter(|peer| self.is_go_peer(peer)));
        self.order(peers, Occasion { last_resort: &go_peers, ..occasion })
    }

    pub(crate) fn tags_of<'a>(&self, peers: impl IntoIterator<Item = &'a PeerId>) -> PeerTags {
        peers.into_iter().map(|peer| (*peer, self.metrics.tags(&self.allocate_by, peer))).collect()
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
