//! Takes a peer that is being removed out of all allocations. Unlike the planner it does not wait for new copies:
//! `peers rm` has done that, or was told not to.

use super::{CHANGED_AT_ONCE, PinService};
use cluster_core::{
    PeerId, PinKey,
    allocation::allocate,
    pinset::mutation::peer_prefix,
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
                target: "cluster", %peer, pins = short, senders = self.metric_senders(),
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
            let mut candidates = self.candidates(&[], &[peer]);
            // The other holders stay, even if they have no room for more.
            let mut full = self.roster.running();
            full.retain(|holder| pin.allocations.contains(holder) && !candidates.contains(holder));
            candidates.extend(full.into_iter().filter(self.roster.may_hold()));
            let policy = pin.options.replication.policy().ok();
            let enough = policy.and_then(|policy| allocate(policy, &pin.allocations, &candidates).ok());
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
}
