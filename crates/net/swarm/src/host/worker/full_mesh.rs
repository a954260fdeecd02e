//! Saves forwarding a metric that its author has sent to everybody (reference/wire-protocol.md#metric-messages).
//!
//! Gossipsub would have each of n peers receive it n times, and check its signature each time.

use cluster_core::PeerId;
use sha2::{Digest, Sha256};

/// So many peers forward it anyway: a dead connection can stay open for longer than a metric lasts, and it may be the one to a forwarder.
const FORWARDERS: usize = 2;

/// A peer, and the subscribers that it is connected to.
pub(super) struct Audience(Vec<PeerId>);

impl Audience {
    pub(super) fn new(peers: impl Iterator<Item = PeerId>) -> Self {
        let mut peers = Vec::from_iter(peers);
        peers.sort_unstable();
        Self(peers)
    }

    /// Returns what the author appends to a metric. Nothing is to gain in a small cluster, or beyond its direct `reach`.
    pub(super) fn trailer(&self, reach: usize) -> Option<[u8; 8]> {
        let others = self.0.len().saturating_sub(1);
        let hash =
            || self.0.iter().fold(Sha256::new(), |hash, peer| hash.chain_update(peer.to_bytes())).finalize();
        (FORWARDERS + 1 < others && others <= reach).then(hash)?.first_chunk().copied()
    }

    /// Returns whether the peer `own` has to forward a metric that came straight from its `author`.
    pub(super) fn must_forward(&self, own: &PeerId, author: &PeerId, payload: &[u8]) -> bool {
        let (before, after) = self.0.split_at(self.0.partition_point(|peer| peer <= author));
        after.iter().chain(before).take(FORWARDERS).any(|peer| peer == own)
            || self.trailer(usize::MAX).is_none_or(|trailer| !payload.ends_with(&trailer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_peers_forward_unless_the_author_may_have_missed_somebody() {
        let peers = [(); 10].map(|()| PeerId::random());
        let audience = |count: usize| Audience::new(peers[..count].iter().copied());
        let forwarders = |trailer: Option<[u8; 8]>| {
            let payload = Vec::from_iter(b"metric".iter().copied().chain(trailer.into_iter().flatten()));
            peers[1..].iter().filter(|own| audience(10).must_forward(own, &peers[0], &payload)).count()
        };
        assert_eq!([audience(10).trailer(9), audience(10).trailer(8), audience(9).trailer(9)].map(forwarders), [2, 9, 9]);
    }
}
