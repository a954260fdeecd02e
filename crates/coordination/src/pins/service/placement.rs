//! Ranks the peers for a pin. A peer that holds the pin already needs no room for it, so an edit keeps its holders
//! (reference/behaviour.md#if-a-cid-is-pinned-again).

use super::PinService;
use cluster_core::{
    Cid, PeerId, Pin, PinOptions,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
    },
    placement::Occasion,
    ports::{
        cluster_api::ApiError,
        consensus::{Applied, Operation, Precondition, Rejection, SubmitError},
    },
};
use std::sync::atomic::Ordering::Relaxed;

impl PinService {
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
        let named = &request.options.user_allocations;
        operation.ranked_candidates = self.roster.order(
            self.roster.eligible(named),
            request.options.policy(),
            Occasion { named, ..Occasion::default() },
        );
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
            operation.ranked_candidates = self.rank_beside_holders(&current, &request.options).await;
        }
        Ok(submit(operation).await?)
    }

    /// Ranks the peers for a pin that exists. A holder that is not among them loses the pin if too few others are left.
    async fn rank_beside_holders(&self, current: &Pin, request: &PinOptions) -> Vec<PeerId> {
        let named = &request.user_allocations;
        let policy = request.policy();
        let factors = self.factors(request);
        let mut holders =
            if current.is_everywhere() { self.roster.running() } else { current.allocations.clone() };
        holders.retain(self.roster.may_hold());
        let mut peers = self.roster.eligible(named);
        let ineligible = Vec::from_iter(holders.iter().filter(|peer| !peers.contains(peer)).copied());
        let is_wanted = |peer: &PeerId| named.is_empty() || named.contains(peer);

        // Pinning again without any change is the way to have silent holders replaced.
        let is_edit = changes_other_options(request, &current.options)
            && factors == current.options.replication
            && holders.iter().all(is_wanted);
        if is_edit {
            peers.extend(ineligible);
            return self.roster.order(
                peers,
                policy,
                Occasion { staying: &holders, named, ..Occasion::default() },
            );
        }
        let some_must_go = usize::try_from(factors.max).is_ok_and(|max| holders.len() > max);
        let complete =
            self.copies.complete_among(if some_must_go { &holders } else { &ineligible }, current).await;
        peers.extend(ineligible.into_iter().filter(|peer| complete.contains(peer) && is_wanted(peer)));
        let (mut counting, others): (Vec<_>, Vec<_>) =
            peers.into_iter().partition(|peer| holders.contains(peer));
        counting = match some_must_go {
            true => self.order_holders(counting, current, request, &complete),
            false => self.roster.order(
                counting.clone(),
                policy,
                Occasion { staying: &counting, ..Occasion::default() },
            ),
        };
        let others =
            self.roster.order(others, policy, Occasion { staying: &counting, named, ..Occasion::default() });
        [counting, others].concat()
    }

    /// Sorts the `holders` of `current` so that those come last that should lose the pin.
    fn order_holders(
        &self,
        mut holders: Vec<PeerId>,
        current: &Pin,
        request: &PinOptions,
        complete: &[PeerId],
    ) -> Vec<PeerId> {
        let incomplete = Vec::from_iter(holders.iter().copied().filter(|peer| !complete.contains(peer)));
        // Of these, the earlier ones have had more time to fetch the content.
        let age = |peer: &PeerId| {
            current.allocations.iter().position(|holder| holder == peer).unwrap_or(usize::MAX)
        };
        holders.sort_by_key(|peer| incomplete.contains(peer).then(|| age(peer)));
        self.roster.order(
            holders,
            request.policy(),
            Occasion { named: &request.user_allocations, doubtful: &incomplete, ..Occasion::default() },
        )
    }

    /// Logs an explanation if `error` means that too few peers were available to allocate the pin. The client's error gives
    /// only the counts, and refers to this log.
    fn log_shortage(&self, cid: &Cid, error: &SubmitError) {
        if let SubmitError::Rejected(Rejection::NotEnoughPeers { needed, available, .. }) = error {
            tracing::warn!(
                target: "cluster", %cid, needed, available, senders = self.roster.metric_senders(),
                "refused a pin: too few peers are eligible to store it. To be eligible, a peer must report every \
                 metric listed in the setting allocate_by"
            );
        }
    }
}

/// Returns whether `request` differs from the `current` options in more than where the pin goes and comes from.
fn changes_other_options(request: &PinOptions, current: &PinOptions) -> bool {
    let unchanged = PinOptions {
        replication: request.replication,
        user_allocations: request.user_allocations.clone(),
        pin_update: request.pin_update,
        ..current.clone()
    };
    *request != unchanged
}
