//! What a follower says about itself, to its volunteer and to trusted peers.

use super::{
    ShareKeeper,
    sample::{Sampled, ShareReport},
};
use cluster_core::{
    PeerId,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
    },
    ports::{
        cluster_api::ApiError,
        follower_api::{FollowerHealth, Share},
    },
    time::UnixMillis,
};

impl ShareKeeper {
    pub(super) async fn share(&self) -> Result<Share, ApiError> {
        let counters = self.pinset.view(Counters::load).await?;
        if counters.get(Counter::Unmeasured) > 0 {
            self.measuring.wanted.notify_one();
        }
        let on_disk = self.stored_share().await?.map_or(u64::MAX, |stored| stored.bytes);
        let pins = counters.get(Counter::State(TrackedState::Pinned));
        let sizes = counters.get(Counter::Bytes);
        let bytes = sizes.min(on_disk).min(self.repo_size(sizes / pins.max(1)).await);
        Ok(Share { pins, bytes, limit: self.limit })
    }

    /// Answers [`PeerQuery::Share`](crate::PeerQuery::Share).
    pub(crate) async fn report(&self) -> Result<ShareReport, ApiError> {
        let held = self
            .sampler
            .sample()
            .await?
            .pins
            .iter()
            .filter(|pin| pin.is_pinned)
            .map(Sampled::fingerprint)
            .collect();
        Ok(ShareReport { share: self.share().await?, held })
    }

    pub(crate) async fn health(&self) -> Result<FollowerHealth, ApiError> {
        let connected = self.roster.connections();
        let traffic = self.network.traffic();
        Ok(FollowerHealth {
            connections: connected.len(),
            trusted_connections: connected.iter().filter(|peer| self.roster.is_writer(peer)).count(),
            trusted_heard: self.trusted_heard(),
            share: self.share().await?,
            served_bytes: traffic
                .iter()
                .filter(|(protocol, _)| protocol.contains("/content/"))
                .map(|(_, bytes)| bytes.sent)
                .sum(),
        })
    }

    pub(super) fn trusted_heard(&self) -> Option<UnixMillis> {
        let heard = |peer: &PeerId| self.metrics.last_heard(peer).filter(|_| *peer != self.roster.local);
        let newest = self.roster.known_writers([]).iter().filter_map(heard).max();
        let mut known = self.trusted_heard.lock();
        *known = newest.max(*known);
        *known
    }
}
