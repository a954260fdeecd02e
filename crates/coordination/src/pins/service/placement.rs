//! Ranks the peers for a pin. A peer that holds the pin already needs no room for it, so an edit keeps its holders
//! (reference/behaviour.md#if-a-cid-is-pinned-again).

use super::PinService;
use cluster_core::{
    Cid, PeerId, Pin, PinOptions,
    allocation::Placement,
    peer_state::Reachability,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
    },
    ports::{
        cluster_api::ApiError,
        consensus::{Applied, Operation, Precondition, Rejection, SubmitError},
    },
};
use std::sync::atomic::Ordering::Relaxed;

impl PinService {
    /// Ranks the peers that could take a new copy, best first (reference/behaviour.md#allocation).
    pub(crate) fn candidates(&self, wanted: &[PeerId], excluded: &[PeerId]) -> Vec<PeerId> {
        let blacklist = [excluded, &self.roster.departing()].concat();
        let mut failing = self.roster.running();
        failing.retain(|peer| self.roster.has_failing_store(peer));
        let placement = Placement { priority: wanted, blacklist: &blacklist };
        let may_hold = self.roster.may_hold();
        let mut ranked =
            self.metrics.rank(&self.allocate_by, placement, |peer| may_hold(peer) && !failing.contains(peer));
        // They stay candidates, so that a short outage fails no pin that needs every peer.
        ranked.sort_by_cached_key(|peer| {
            !wanted.contains(peer) && self.roster.state(peer).reachability() == Reachability::Unreachable
        });
        ranked
    }

    pub(crate) fn typical_size(&self) -> u64 {
        self.typical_size.load(Relaxed)
    }

    pub(crate) fn note_sizes(&self, counters: &Counters) {
        let measured = counters
            .get(Counter::State(TrackedState::Pinned))
            .saturating_sub(counters.get(Counter::Unmeasured));
        self.typical_size.store(counters.get(Counter::Bytes) / measured.max(1), Relaxed);
    }

    /// Submits `operation`, which pins `request` on peers that are still to be chosen.
    pub(super) async fn submit_placed(
        &self,
        request: &Pin,
        mut operation: Operation,
    ) -> Result<Applied, ApiError> {
        let consensus = &self.consensus;
        let submit = async |operation| {
            consensus.submit(operation).await.inspect_err(|error| self.log_shortage(&request.cid, error))
        };
        operation.ranked_candidates = self.candidates(&request.options.user_allocations, &[]);
        // Nearly all pins are new. Trying that first saves them a read of the store.
        let may_be_new = matches!(operation.precondition, Precondition::None | Precondition::IfAbsent);
        if may_be_new && operation.request_id.is_none() {
            let as_new = Operation { precondition: Precondition::IfAbsent, ..operation.clone() };
            match submit(as_new).await {
                Err(SubmitError::Rejected(Rejection::PreconditionFailed)) => {}
                submitted => {
                    let count = |applied: &Applied| {
                        self.metrics.allocate(&applied.pin.allocations, self.typical_size())
                    };
                    return Ok(submitted.inspect(count)?);
                }
            }
        }
        if let Some((current, _)) = self.pinset.pin_of(request.key()).await? {
            self.rank_holders(&current, &request.options, &mut operation.ranked_candidates).await;
        }
        Ok(submit(operation).await?)
    }

    /// Adds the holders of `current` that are to stay to `ranked`, and puts first those that are to go last.
    async fn rank_holders(&self, current: &Pin, request: &PinOptions, ranked: &mut Vec<PeerId>) {
        let named = &request.user_allocations;
        let factors = self.factors(request);
        let mut holders =
            if current.is_everywhere() { self.roster.running() } else { current.allocations.clone() };
        holders.retain(self.roster.may_hold());
        let unranked = Vec::from_iter(holders.iter().filter(|peer| !ranked.contains(peer)).copied());
        let is_wanted = |peer: &PeerId| named.is_empty() || named.contains(peer);

        // Pinning again without any change is the way to have silent holders replaced.
        let is_edited = *request
            != PinOptions {
                replication: request.replication,
                user_allocations: named.clone(),
                pin_update: request.pin_update,
                ..current.options.clone()
            };
        if is_edited && factors == current.options.replication && holders.iter().all(is_wanted) {
            return ranked.extend(unranked);
        }
        let some_must_go = usize::try_from(factors.max).is_ok_and(|max| holders.len() > max);
        let complete =
            self.copies.complete_among(if some_must_go { &holders } else { &unranked }, current).await;
        ranked.extend(unranked.into_iter().filter(|peer| complete.contains(peer) && is_wanted(peer)));
        if some_must_go {
            // Of the other holders, the earlier ones have had more time to fetch the content.
            let age = |peer: &PeerId| current.allocations.iter().position(|holder| holder == peer);
            let rank = |peer: &PeerId| (!complete.contains(peer)).then(|| age(peer).unwrap_or(usize::MAX));
            ranked.sort_by_key(|peer| (!is_wanted(peer), rank(peer)));
        }
    }

    /// Logs an explanation if `error` means that too few peers were available to allocate the pin. The client's error gives
    /// only the counts, and refers to this log.
    fn log_shortage(&self, cid: &Cid, error: &SubmitError) {
        if let SubmitError::Rejected(Rejection::NotEnoughPeers { needed, available, .. }) = error {
            tracing::warn!(
                target: "cluster", %cid, needed, available, senders = self.metric_senders(),
                "refused a pin: too few peers are eligible to store it. To be eligible, a peer must report every \
                 metric listed in the setting allocate_by"
            );
        }
    }

    /// Returns diagnostic text listing how many peers broadcast each metric in `allocate_by`.
    pub(super) fn metric_senders(&self) -> String {
        let count = |name: &String| match self.metrics.metrics(name).len() {
            0 => format!("{name}: nobody"),
            senders => format!("{name}: {senders}"),
        };
        self.allocate_by.iter().map(count).collect::<Vec<_>>().join(", ")
    }
}
