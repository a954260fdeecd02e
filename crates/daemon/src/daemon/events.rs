//! Dispatches swarm events to the components that handle them.

use cluster_consensus::CrdtInbox;
use cluster_coordination::{Informers, MetricsBoard};
use cluster_core::{
    Metric, PeerId,
    ports::{
        SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
    trust::TrustSet,
};
use parking_lot::Mutex;
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::mpsc;

/// Receives the swarm's events.
pub(super) struct SwarmEvents {
    /// The inbox for CRDT messages from other peers; `None` if this peer uses Raft.
    pub(super) crdt: Option<CrdtInbox>,
    pub(super) board: MetricsBoard,
    pub(super) informers: Informers,
    pub(super) trust: Arc<TrustSet>,
    /// The connected peers that run another implementation, such as Go IPFS Cluster.
    pub(super) foreign: ForeignPeers,
    /// Queue of newly connected peers of other implementations. While it is full, new arrivals are skipped.
    pub(super) foreign_arrivals: mpsc::Sender<PeerId>,
    /// Tracks the peers that announce CRDT heads but are not trusted by this peer.
    pub(super) untrusted: UntrustedPeers,
}

/// Logs untrusted peers that announce Merkle-CRDT heads. Such a peer is usually a follower, or was left out of
/// `trusted_peers` by mistake.
#[derive(Debug, Default)]
pub(super) struct UntrustedPeers(Mutex<BTreeSet<PeerId>>);

impl UntrustedPeers {
    /// Maximum number of peers to log, so that an attacker cannot flood the log by announcing heads under fresh peer
    /// IDs.
    const MAX_LOGGED: usize = 100;

    /// Logs `peer` unless it was already logged or the limit is reached. Returns whether a line was logged.
    fn note(&self, peer: PeerId) -> bool {
        let mut logged = self.0.lock();
        let is_new = logged.len() < Self::MAX_LOGGED && logged.insert(peer);
        if is_new {
            tracing::info!(
                target: "cluster", %peer,
                "ignoring changes of the pinset from an untrusted peer. To accept them, add its ID to the setting \
                 consensus.crdt.trusted_peers. No action is needed for a follower, which only relays other peers' \
                 changes"
            );
        }
        is_new
    }
}

/// The connected peers that run another implementation, such as Go IPFS Cluster. The consensus needs to know whether
/// there are any, because they can process only a few CRDT deltas per second.
#[derive(Debug, Default)]
pub(super) struct ForeignPeers(Mutex<BTreeSet<PeerId>>);

impl ForeignPeers {
    /// Updates the set of connected peers that run another implementation. Returns `Some(true)` if the set just became
    /// non-empty, `Some(false)` if it just became empty, and `None` otherwise.
    fn on_peer(&self, event: PeerEvent) -> Option<bool> {
        let mut peers = self.0.lock();
        let before = peers.is_empty();
        match event {
            PeerEvent::Identified { peer, is_rust_peer: false } => drop(peers.insert(peer)),
            PeerEvent::Identified { peer, is_rust_peer: true } | PeerEvent::Disconnected(peer) => {
                peers.remove(&peer);
            }
            PeerEvent::Connected(_) | PeerEvent::ListensToMetrics(_) => {}
        }
        (peers.is_empty() != before).then_some(before)
    }
}

impl SwarmListener for SwarmEvents {
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        let Some(crdt) = &self.crdt else { return Verdict::Ignore };
        if !self.trust.is_trusted(&author) && !self.trust.is_forgotten(&author) {
            self.untrusted.note(author);
        }
        crdt.on_heads(author, payload)
    }

    fn on_direct_heads(&self, from: PeerId, announcement: &[u8]) {
        if let Some(crdt) = &self.crdt {
            crdt.on_direct_heads(from, announcement);
        }
    }

    fn on_metric(&self, metric: Metric) -> Verdict {
        if self.trust.is_forgotten(&metric.peer) {
            return Verdict::Reject;
        }
        self.board.on_metric(metric)
    }

    fn on_peer(&self, event: PeerEvent) {
        if let Some(crdt) = &self.crdt {
            if let Some(connected) = self.foreign.on_peer(event) {
                crdt.on_slow_peers(connected);
            }
            match event {
                PeerEvent::Identified { peer, is_rust_peer: true } => crdt.on_rust_peer(peer),
                PeerEvent::Identified { peer, is_rust_peer: false } => {
                    let _ = self.foreign_arrivals.try_send(peer);
                }
                PeerEvent::Disconnected(peer) => crdt.on_disconnected(peer),
                _ => {}
            }
        }
        self.informers.on_peer(event);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_peers_are_named_once_and_not_without_end() {
        let untrusted = UntrustedPeers::default();
        let peer = PeerId::random();
        assert!(untrusted.note(peer) && !untrusted.note(peer));
        let named = (0..1000).filter(|_| untrusted.note(PeerId::random())).count();
        assert_eq!(named, UntrustedPeers::MAX_LOGGED - 1);
    }

    #[test]
    fn foreign_peers_are_those_connected_now() {
        let foreign = ForeignPeers::default();
        let ours = PeerId::random();
        let one = PeerId::random();
        let two = PeerId::random();
        assert_eq!(foreign.on_peer(PeerEvent::Identified { peer: ours, is_rust_peer: true }), None);
        assert_eq!(foreign.on_peer(PeerEvent::Identified { peer: one, is_rust_peer: false }), Some(true));
        assert_eq!(foreign.on_peer(PeerEvent::Identified { peer: two, is_rust_peer: false }), None);
        assert_eq!(foreign.on_peer(PeerEvent::Disconnected(one)), None);
        // The last Go peer now runs ipfs-cluster-rs under the same peer ID, so no foreign peer is left.
        assert_eq!(foreign.on_peer(PeerEvent::Identified { peer: two, is_rust_peer: true }), Some(false));
    }
}
