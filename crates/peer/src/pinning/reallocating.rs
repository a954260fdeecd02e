//! Reallocation: chooses other peers for the pins of a lost peer.

use super::{CHANGED_AT_ONCE, Pinning};
use cluster_core::{
    Cid, PeerId, Pin, PinKey,
    allocation::allocate,
    pinset::mutation::peer_prefix,
    ports::{
        cluster_api::ApiError,
        consensus::{Etag, Rejection, SubmitError},
        datastore::{Cursor, Tree},
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};

/// Number of rows read at a time from the pins-by-peer index.
const PAGE: usize = 256;

/// How many times the reallocation of one pin is tried. An attempt fails if somebody changes the pin meanwhile.
const ATTEMPTS: usize = 5;

/// A peer whose pins must be reallocated, and the reason.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Loss {
    /// The peer was forgotten (`peers rm --forget`). It is dropped from every pin's allocations, unless it is
    /// the only holder and no replacement is available.
    Forgotten(PeerId),
    /// The peer stopped sending pings but may return. A pin is moved only if it is now under-replicated and a
    /// replacement peer is available.
    Silent(PeerId),
}

impl Loss {
    fn peer(&self) -> PeerId {
        match self {
            Self::Forgotten(peer) | Self::Silent(peer) => *peer,
        }
    }
}

impl Pinning {
    /// Reallocates each pin of a lost peer for which `our_turn` returns `true`. A pin keeps its current holders if
    /// there are too few candidates. Stops early if a silent peer starts pinging again.
    pub(crate) async fn reallocate(
        &self,
        loss: Loss,
        our_turn: impl Fn(&Cid) -> bool + Send,
    ) -> Result<(), ApiError> {
        let lost = loss.peer();
        let prefix = peer_prefix(&lost);
        let mut cursor = Cursor::prefix(Tree::ByPeer, &prefix);
        let (mut moved, mut short) = (0_u64, 0_u64);
        while !cursor.is_done() {
            let (next, page) = self
                .pinset
                .read(move |store| {
                    let page = cursor.next_page(store, PAGE)?;
                    Ok((cursor, page))
                })
                .await?;
            cursor = next;
            if matches!(loss, Loss::Silent(_)) && self.roster.heard().contains(&lost) {
                break;
            }
            let keys =
                page.iter().filter_map(|(index, _)| PinKey::from_bytes(index.get(prefix.len()..)?).ok());
            let keys = Vec::from_iter(keys.filter(|key| our_turn(&key.cid())));
            let mut outcomes = stream::iter(keys)
                .map(|key| self.reallocate_pin(loss, key))
                .buffer_unordered(CHANGED_AT_ONCE);
            while let Some(outcome) = outcomes.try_next().await? {
                match outcome {
                    Outcome::Moved => moved += 1,
                    Outcome::Short => short += 1,
                    Outcome::Unchanged => {}
                }
            }
        }
        if moved + short > 0 {
            tracing::info!(
                target: "cluster", peer = %lost, moved, short,
                "reallocated pins of a lost peer (`moved` counts pins given to other peers, `short` pins that \
                 remain under-replicated)"
            );
        }
        Ok(())
    }

    async fn reallocate_pin(&self, loss: Loss, key: PinKey) -> Result<Outcome, ApiError> {
        for _ in 0..ATTEMPTS {
            let Some((pin, etag)) = self.pinset.pin_of(key.clone()).await? else {
                return Ok(Outcome::Unchanged);
            };
            if !pin.allocations.contains(&loss.peer()) {
                return Ok(Outcome::Unchanged);
            }
            match self.submit_reallocated(loss, pin, etag).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed))) => {}
                Err(ApiError::Submit(SubmitError::Rejected(rule))) => {
                    tracing::warn!(
                        target: "cluster", cid = %key, %rule,
                        "cannot reallocate a pin that was held by a lost peer; the pin's allocations are \
                         unchanged"
                    );
                    return Ok(Outcome::Short);
                }
                result => return result,
            }
        }
        Ok(Outcome::Short)
    }

    async fn submit_reallocated(&self, loss: Loss, mut pin: Pin, etag: Etag) -> Result<Outcome, ApiError> {
        let lost = loss.peer();
        let mut current = pin.allocations.clone();
        if matches!(loss, Loss::Forgotten(_)) {
            current.retain(|peer| *peer != lost);
        }
        let mut candidates = self.candidates(&pin.options.user_allocations, &[lost]);
        // The other holders stay, even if they have no room for more.
        let mut full = self.roster.heard();
        full.retain(|peer| *peer != lost && current.contains(peer) && !candidates.contains(peer));
        candidates.extend(full.into_iter().filter(self.roster.may_hold()));
        let policy = pin.options.replication.policy().map_err(|e| SubmitError::Rejected(e.into()))?;
        let (allocations, outcome) = match (allocate(policy, &current, &candidates), loss) {
            (Ok(allocations), _) if allocations == pin.allocations => return Ok(Outcome::Unchanged),
            (Ok(allocations), _) => (allocations, Outcome::Moved),
            (Err(_), Loss::Forgotten(_)) if !current.is_empty() => (current, Outcome::Short),
            (Err(error), _) => {
                tracing::warn!(
                    target: "cluster", cid = %pin.cid, %error, senders = self.metric_senders(),
                    "cannot reallocate this pin: a peer that held it is lost, and no replacement is available. A \
                     replacement must report every metric listed in the setting allocate_by"
                );
                return Ok(Outcome::Short);
            }
        };
        pin.allocations = allocations;
        self.repair(pin, etag).await?;
        Ok(outcome)
    }
}

enum Outcome {
    /// The pin was reallocated to other peers.
    Moved,
    /// Too few peers are available to meet the pin's replication factor.
    Short,
    /// No reallocation was needed: the pin has enough replicas, or is no longer allocated to the lost peer.
    Unchanged,
}
