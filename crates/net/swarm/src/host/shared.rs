//! The state that the worker and all handles share.

use super::links::Links;
use super::{address_book::AddressBook, counters::SwarmCounters, domains::Domains};
use cluster_core::{Multiaddr, PeerId, peer_state::Path, secret::Fingerprint};
use cluster_transport::Secrets;
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::{Notify, watch};

/// The state shared between the swarm's worker task and the `Host` handles, with its change notifications.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) own: PeerId,
    pub(super) counters: Arc<SwarmCounters>,
    pub(super) secrets: Option<Arc<Secrets>>,
    /// Wakes the worker when a peer is added to or removed from the blocklist, `State::forgotten`.
    pub(super) forgotten_changed: Notify,
    /// Wakes it when the keyring admits other peers.
    pub(super) keyring_changed: Notify,
    /// Signals to mDNS and port mapping that this peer's addresses changed.
    pub(super) addresses_changed: watch::Sender<()>,
    ready: AtomicBool,
    pub(super) state: Mutex<State>,
}

/// The mutable state shared by the worker and the `Host` handles. Hold its lock only briefly.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) book: AddressBook,
    /// The addresses that this peer advertises, without `/p2p/`.
    pub(super) advertised: Vec<Multiaddr>,
    /// Those that are known only from what other peers have observed.
    pub(super) observed: Vec<Multiaddr>,
    pub(super) listening: Vec<Multiaddr>,
    pub(super) forgotten: HashSet<PeerId>,
    pub(super) domains: Domains,
    pub(super) links: Links,
    /// Whether AutoNAT has found this peer reachable from the internet.
    pub(super) is_public: bool,
    /// The peers of [`Network::keep_connected`](cluster_core::ports::Network::keep_connected).
    pub(super) writers: HashSet<PeerId>,
    /// The connected peers that relay without reservations.
    pub(super) relays: HashSet<PeerId>,
    /// The secret of the newest connection to each connected peer.
    pub(super) secrets_used: HashMap<PeerId, Fingerprint>,
}

impl State {
    /// Returns the addresses to dial for a peer, without `/p2p/`.
    pub(super) fn dial_addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let mut ways = self.book.dial_addresses(peer);
        ways.extend(self.domains.dial_addresses(peer).cloned());
        ways
    }

    /// Lists the relays that have a working direct connection: the writers first, and then by distance.
    pub(super) fn nearest_relays(&self) -> Vec<PeerId> {
        let mut relays = Vec::from_iter(self.relays.iter().copied());
        relays.retain(|relay| self.links.working_paths(relay).next() == Some(Path::Direct));
        relays.sort_by_key(|relay| {
            (!self.writers.contains(relay), self.links.round_trip(relay).unwrap_or(Duration::MAX))
        });
        relays
    }

    /// Returns whether `peer` is exempt from connection trimming.
    pub(super) fn is_kept(&self, peer: &PeerId) -> bool {
        self.book.is_kept(peer) || self.domains.is_configured(peer)
    }
}

impl Shared {
    pub(super) fn new(own: PeerId, secrets: Option<Arc<Secrets>>) -> Self {
        Self {
            own,
            counters: Arc::default(),
            secrets,
            forgotten_changed: Notify::new(),
            keyring_changed: Notify::new(),
            addresses_changed: watch::Sender::new(()),
            ready: AtomicBool::new(false),
            state: Mutex::default(),
        }
    }

    pub(super) fn set_ready(&self) {
        self.ready.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }
}
