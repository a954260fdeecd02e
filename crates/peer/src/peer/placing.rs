//! Ranks the peers for a pin. A peer that holds the pin already needs no room for it, so an edit keeps its holders
//! (reference/behaviour.md#if-a-cid-is-pinned-again).

use super::{Peer, PlaceOn};
use cluster_core::{
    PeerId, Pin, PinOptions,
    allocation::Placement,
    ports::{
        PeerSet,
        cluster_api::ApiError,
        consensus::{Applied, Operation, Precondition, Rejection, SubmitError},
    },
};

impl Peer {
    /// Ranks the peers that could take a new copy, best first (reference/behaviour.md#allocation).
    pub(super) fn candidates(&self, wanted: &[PeerId], excluded: &[PeerId]) -> Vec<PeerId> {
        let blacklist = [excluded, &self.0.removals.peers()].concat();
        let placement = Placement { priority: wanted, blacklist: &blacklist };
        self.parts().metrics.rank(&self.config().allocate_by, placement, self.may_hold())
    }

    /// Returns the test for whether pins may be allocated to a peer, be it full or away.
    pub(super) fn may_hold(&self) -> impl Fn(&PeerId) -> bool {
        let (trust, listed) = (&self.parts().trust, self.listed_members());
        move |peer| match self.config().place_on {
            _ if trust.is_forgotten(peer) => false,
            _ if listed.as_ref().is_some_and(|members| !members.contains(peer)) => false,
            PlaceOn::All => true,
            PlaceOn::Trusted => trust.is_trusted(peer),
            PlaceOn::Untrusted => !trust.is_trusted(peer),
        }
    }

    /// Submits `operation`, which pins `wish` on peers that are still to be chosen.
    pub(super) async fn submit_placed(
        &self,
        wish: &Pin,
        mut operation: Operation,
    ) -> Result<Applied, ApiError> {
        let consensus = &self.parts().consensus;
        let submit = async |operation| {
            consensus.submit(operation).await.inspect_err(|error| self.explain(&wish.cid, error))
        };
        operation.ranked_candidates = self.candidates(&wish.options.user_allocations, &[]);
        // Nearly all pins are new. Trying that first saves them a read of the store.
        if operation.precondition == Precondition::None && operation.request_id.is_none() {
            let as_new = Operation { precondition: Precondition::IfAbsent, ..operation.clone() };
            match submit(as_new).await {
                Err(SubmitError::Rejected(Rejection::PreconditionFailed)) => {}
                submitted => return Ok(submitted?),
            }
        }
        if let Some((current, _)) = self.pin_of(wish.key()).await? {
            self.rank_holders(&current, &wish.options, &mut operation.ranked_candidates).await;
        }
        Ok(submit(operation).await?)
    }

    /// Adds the holders of `current` that are to stay to `ranked`, and puts first those that are to go last.
    async fn rank_holders(&self, current: &Pin, wish: &PinOptions, ranked: &mut Vec<PeerId>) {
        let (named, factors) = (&wish.user_allocations, wish.replication.or(self.config().replication));
        let mut holders = if current.is_everywhere() {
            self.parts().metrics.members()
        } else {
            current.allocations.clone()
        };
        holders.retain(self.may_hold());
        let unranked = Vec::from_iter(holders.iter().filter(|peer| !ranked.contains(peer)).copied());
        let is_wanted = |peer: &PeerId| named.is_empty() || named.contains(peer);

        // Pinning again without any change is the way to have silent holders replaced.
        let is_edited = *wish
            != PinOptions {
                replication: wish.replication,
                user_allocations: named.clone(),
                pin_update: wish.pin_update,
                ..current.options.clone()
            };
        if is_edited && factors == current.options.replication && holders.iter().all(is_wanted) {
            return ranked.extend(unranked);
        }
        let some_must_go = usize::try_from(factors.max).is_ok_and(|max| holders.len() > max);
        let complete =
            self.complete_among(if some_must_go { &holders } else { &unranked }, &current.key()).await;
        ranked.extend(unranked.into_iter().filter(|peer| complete.contains(peer) && is_wanted(peer)));
        if some_must_go {
            // Of the other holders, the earlier ones have had more time to fetch the content.
            let age = |peer: &PeerId| current.allocations.iter().position(|holder| holder == peer);
            let standing =
                |peer: &PeerId| (!complete.contains(peer)).then(|| age(peer).unwrap_or(usize::MAX));
            ranked.sort_by_key(|peer| (!is_wanted(peer), standing(peer)));
        }
    }
}
