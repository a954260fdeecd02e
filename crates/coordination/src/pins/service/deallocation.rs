//! Takes a peer that is being removed out of all allocations. Unlike the planner it does not wait for new copies:
//! `peers rm` has done that, or was told not to.

use super::{CHANGED_AT_ONCE, PinService};
use cluster_core::{
    PeerId, Pin, PinKey,
    pinset::mutation::peer_prefix,
    placement::{Occasion, allocate_after_removal},
    ports::{
        cluster_api::ApiError,
        consensus::{Rejection, SubmitError},
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};

/// Number of pins read at a time.
const PAGE: usize = 256;

/// How many times one pin is tried. An attempt fails if somebody changes the pin meanwhile.
const ATTEMPTS: usize = 5;

impl PinService {
    /// Reallocates each pin of `peer`. A pin stays with it only if no other peer holds it or can take it.
    pub(crate) async fn take_pins_from(&self, peer: PeerId) -> Result<(), ApiError> {
        let mut after = None;
        let mut short = 0_u64;
        loop {
            let keys = self.pinset.indexed(peer_prefix(&peer), after, PAGE).await?;
            let Some(last) = keys.last().cloned() else { break };
            let mut changes =
                stream::iter(keys).map(|key| self.take_pin_from(peer, key)).buffer_unordered(CHANGED_AT_ONCE);
            while let Some(has_enough) = changes.try_next().await? {
                short += u64::from(!has_enough);
            }
            after = Some(last);
        }
        if short > 0 {
            tracing::warn!(
                target: "cluster", %peer, pins = short, senders = self.roster.metric_senders(),
                "some pins of a removed peer have too few holders, because no other peer can take them. To take pins, \
                 a peer must report every metric listed in the setting allocate_by"
            );
        }
        Ok(())
    }

    /// Returns whether the pin has enough holders without `peer`.
    async fn take_pin_from(&self, peer: PeerId, key: PinKey) -> Result<bool, ApiError> {
        for _ in 0..ATTEMPTS {
            let found = self.pinset.pin_of(key.clone()).await?;
            let Some((mut pin, etag)) = found.filter(|(pin, _)| pin.allocations.contains(&peer)) else {
                return Ok(true);
            };
            pin.allocations.retain(|holder| *holder != peer);
            let candidates = self.candidates_without(peer, &pin);
            let layout = self.roster.layout_of(candidates.iter().chain(&pin.allocations));
            let rule = layout.rule(pin.options.policy());
            let policy = pin.options.replication.policy().ok();
            let enough = policy.and_then(|policy| {
                allocate_after_removal(policy, &pin.allocations, &candidates, &rule.tags).ok()
            });
            let has_enough = enough.map(|allocations| pin.allocations = allocations).is_some();
            if pin.allocations.is_empty() {
                // Too few holders are better than none.
                pin.allocations = candidates;
            }
            if pin.allocations.is_empty() {
                break;
            }
            match self.repair(pin, etag).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed))) => {}
                Err(ApiError::Submit(SubmitError::Rejected(_))) => break,
                changed => return changed.map(|()| has_enough),
            }
        }
        Ok(false)
    }

    /// Ranks the peers that could hold `pin`, from whose allocations `removed` was taken.
    fn candidates_without(&self, removed: PeerId, pin: &Pin) -> Vec<PeerId> {
        let mut peers = self.roster.eligible(&pin.named);
        peers.retain(|peer| *peer != removed);
        // The other holders stay, even if they have no room for more.
        let mut staying = self.roster.running();
        staying.retain(|holder| pin.allocations.contains(holder));
        staying.retain(self.roster.may_hold());
        let full = Vec::from_iter(staying.iter().filter(|holder| !peers.contains(holder)));
        peers.extend(full);
        self.roster.order(
            peers,
            pin.options.policy(),
            Occasion { staying: &staying, named: &pin.named, ..Occasion::default() },
        )
    }
}
