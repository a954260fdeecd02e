//! Feeds pings and connections into the [`PeerState`] of each peer.

use crate::MetricsBoard;
use cluster_core::{
    PeerId,
    peer_state::{Connectivity, Path, PeerState, Ping},
    ports::Network,
};
use cluster_fetch::{ContentHost, ContentHosts};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// The states of all peers, as this peer sees them.
pub struct PeerStates {
    network: Arc<dyn Network>,
    metrics: MetricsBoard,
    /// By this time, every running peer has been heard.
    has_heard_all: Instant,
}

impl PeerStates {
    /// Call this when the peer starts.
    pub fn new(network: Arc<dyn Network>, metrics: MetricsBoard, ping_interval: Duration) -> Self {
        Self { network, metrics, has_heard_all: Instant::now() + 2 * ping_interval }
    }

    /// Returns whether the first ping of a running peer may be yet to come.
    pub(super) fn is_starting(&self) -> bool {
        Instant::now() < self.has_heard_all
    }

    /// Lists this peer and the others that [run](PeerState::is_running), sorted.
    pub(super) fn running(&self) -> Vec<PeerId> {
        // A valid ping is enough, which spares each pin a look at all connections.
        let runs = |(peer, ping): &(PeerId, Ping)| {
            matches!(ping, Ping::Valid { .. }) || self.state(peer).is_running()
        };
        let mut peers = Vec::from_iter(self.metrics.pings().into_iter().filter(runs).map(|(peer, _)| peer));
        if let Err(place) = peers.binary_search(&self.local()) {
            peers.insert(place, self.local());
        }
        peers
    }
}

impl ContentHosts for PeerStates {
    fn local(&self) -> PeerId {
        self.metrics.me()
    }

    fn state(&self, peer: &PeerId) -> PeerState {
        let (connectivity, ping) = match self.metrics.ping(peer) {
            _ if *peer == self.local() => {
                (Connectivity::working(Path::Direct), Ping::Valid { age: Duration::ZERO })
            }
            Ping::Missing if self.is_starting() => (self.network.connectivity(peer), Ping::Awaited),
            ping => (self.network.connectivity(peer), ping),
        };
        PeerState { connectivity, ping, ipfs: self.metrics.report(peer).unwrap_or_default().ipfs_health() }
    }

    fn keeps_share(&self, peer: &PeerId) -> bool {
        self.metrics.keeps_share(peer)
    }

    fn host_of(&self, peer: &PeerId) -> Option<ContentHost> {
        let ping = self.metrics.ping_value(peer)?;
        if ping.report.is_some_and(|report| report.public_node) {
            return Some(ContentHost::PublicNode);
        }
        ping.ipfs_id.map(|id| if id == *peer { ContentHost::Node } else { ContentHost::Kubo })
    }
}
