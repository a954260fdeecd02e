//! The handle through which the rest of the peer uses the swarm.

use super::{
    counters::SwarmCounters,
    dnsaddr,
    gossip::MAX_FRAME,
    relay::circuit_address,
    routing,
    shared::Shared,
    streams::{NEGOTIATION_TIMEOUT, Opened},
};
use crate::open_streams::{BoxedStream, OpenError, OpenStreams};
use cluster_core::{
    Metric, Multiaddr, PeerId,
    peer_state::Connectivity,
    ports::{
        BoxFuture, Broadcast, Network,
        swarm::{ConnectError, KnownPeer, Traffic},
    },
};
use libp2p::{StreamProtocol, multiaddr::Protocol, swarm::ConnectionId};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::sync::{
    mpsc::{self, error::TrySendError},
    oneshot,
};
use tokio_util::sync::CancellationToken;

/// Overall timeout for opening a stream. Protocol negotiation normally times out first, so this expires only if the
/// host is overloaded.
const OPEN_LIMIT: Duration = NEGOTIATION_TIMEOUT.saturating_add(Duration::from_secs(2));

/// How long an orderly stop may take.
pub(crate) const STOP_LIMIT: Duration = Duration::from_secs(10);

/// A request to the worker.
pub(super) enum Command {
    Connect {
        peer: PeerId,
        addresses: Vec<Multiaddr>,
        reply: oneshot::Sender<Result<(), ConnectError>>,
    },
    /// Connect to a relay, directly and without storing its address.
    ConnectRelay {
        peer: PeerId,
        address: Multiaddr,
        reply: oneshot::Sender<Result<(), ConnectError>>,
    },
    Open {
        peer: PeerId,
        connection: Option<ConnectionId>,
        protocols: &'static [StreamProtocol],
        reply: oneshot::Sender<Opened>,
    },
    PublishMetric(Vec<u8>),
    PublishHeads(Vec<u8>),
    Discovered {
        peer: PeerId,
        addresses: Vec<Multiaddr>,
    },
    /// The router now forwards these external addresses to this peer. They replace all earlier ones.
    Mapped(Vec<Multiaddr>),
    /// Rewrite the peerstore file, and then drop the sender.
    Save(Option<oneshot::Sender<()>>),
}

/// The running libp2p host of the private swarm. Clones are handles of the same host.
#[derive(Clone)]
pub struct Host {
    pub(super) shared: Arc<Shared>,
    pub(super) commands: mpsc::Sender<Command>,
    pub(super) encode_metric: fn(&Metric) -> Vec<u8>,
    pub(super) stop: CancellationToken,
    pub(super) finished: CancellationToken,
}

impl Host {
    /// Returns the ID of this peer.
    pub fn local_peer(&self) -> PeerId {
        self.shared.own
    }

    /// Returns the addresses that the host listens on, one per interface, without the `/p2p/` suffix.
    pub fn listen_addresses(&self) -> Vec<Multiaddr> {
        self.shared.state.lock().listening.clone()
    }

    /// Returns the counters of refused or dropped connections, streams and messages.
    pub fn counters(&self) -> &SwarmCounters {
        &self.shared.counters
    }

    /// Notes that the peer is ready: from now on an orderly stop writes the peerstore file.
    pub fn mark_ready(&self) {
        self.shared.set_ready();
    }

    /// Closes all connections and writes the peerstore file; returns when that is done, after at most ten seconds.
    pub async fn stop(&self) {
        self.stop.cancel();
        if tokio::time::timeout(STOP_LIMIT, self.finished.cancelled()).await.is_err() {
            tracing::warn!(
                target: "swarm",
                "networking did not shut down within {}s; the saved peer addresses (peerstore file) may be out of \
                 date",
                STOP_LIMIT.as_secs()
            );
        }
    }

    /// Opens a stream on one connection. It fails without one.
    pub(super) async fn open_on(
        &self,
        peer: PeerId,
        connection: Option<ConnectionId>,
        protocols: &'static [StreamProtocol],
    ) -> Opened {
        let (reply, answer) = oneshot::channel();
        self.commands.try_send(Command::Open { peer, connection, protocols, reply }).map_err(|error| {
            match error {
                TrySendError::Closed(_) => OpenError::Stopping,
                TrySendError::Full(_) => {
                    OpenError::Refused("the swarm is overloaded; try again later".into())
                }
            }
        })?;
        // In a task, so that the peer's response is noted also if the caller has left.
        let shared = self.shared.clone();
        let answer = tokio::spawn(async move {
            let answer = tokio::time::timeout(OPEN_LIMIT, answer).await;
            if matches!(answer, Ok(Ok(Ok(_) | Err(OpenError::Unsupported(_))))) {
                shared.state.lock().links.on_response(&peer);
            }
            answer
        });
        match answer.await.map_err(|_| OpenError::Stopping)? {
            Ok(Ok(opened)) => opened,
            Ok(Err(_)) if self.stop.is_cancelled() => Err(OpenError::Stopping),
            Ok(Err(_)) => Err(OpenError::NotConnected("the connection closed".into())),
            Err(_) => Err(OpenError::Refused(format!("no answer within {}s", OPEN_LIMIT.as_secs()))),
        }
    }

    pub(super) async fn connect_relay(&self, peer: PeerId, address: Multiaddr) -> Result<(), ConnectError> {
        self.dial(peer, |reply| Command::ConnectRelay { peer, address, reply }).await
    }

    async fn dial(
        &self,
        peer: PeerId,
        command: impl FnOnce(oneshot::Sender<Result<(), ConnectError>>) -> Command,
    ) -> Result<(), ConnectError> {
        let (reply, answer) = oneshot::channel();
        match self.commands.try_send(command(reply)) {
            Ok(()) => answer.await.unwrap_or(Err(ConnectError::Stopping)),
            Err(TrySendError::Closed(_)) => Err(ConnectError::Stopping),
            Err(TrySendError::Full(_)) => {
                Err(ConnectError::Failed { peer, cause: "the swarm is overloaded; try again later".into() })
            }
        }
    }

    fn publish(&self, command: Command, bytes: usize) {
        if bytes > MAX_FRAME || self.commands.try_send(command).is_err() {
            self.shared.counters.dropped_publishes.increase();
        }
    }

    fn with_own_id(&self, addresses: &[Multiaddr]) -> Vec<Multiaddr> {
        addresses.iter().map(|address| address.clone().with(Protocol::P2p(self.shared.own))).collect()
    }
}

impl Network for Host {
    fn traffic(&self) -> Vec<(String, Traffic)> {
        self.shared.counters.bandwidth.traffic()
    }

    fn local_addresses(&self) -> Vec<Multiaddr> {
        self.with_own_id(&self.shared.state.lock().advertised)
    }

    fn circuit_addresses(&self) -> Vec<Multiaddr> {
        let state = self.shared.state.lock();
        // A relay's port is known to be open only if this peer has dialled it. One that needs relays itself was reached by
        // hole punching.
        let through = |relay| {
            let reached = state.book.reached_at(&relay).filter(|address| routing::is_public(address))?;
            let announced = state.dial_addresses(&relay);
            // The newcomer may have only the other version of IP.
            let is_ipv6 = |address: &Multiaddr| matches!(address.iter().next(), Some(Protocol::Ip6(_)));
            let other = announced
                .iter()
                .find(|address| routing::is_public(address) && is_ipv6(address) != is_ipv6(reached));
            let circuits =
                [reached].into_iter().chain(other).map(|address| circuit_address(relay, address.clone()));
            (!announced.iter().any(routing::is_relayed)).then(|| Vec::from_iter(circuits))
        };
        state.nearest_relays().into_iter().filter_map(through).flatten().collect()
    }

    fn unconfirmed_addresses(&self) -> Vec<Multiaddr> {
        let state = self.shared.state.lock();
        if state.is_public { Vec::new() } else { self.with_own_id(&state.observed) }
    }

    fn connectivity(&self, peer: &PeerId) -> Connectivity {
        let links = &self.shared.state.lock().links;
        Connectivity { link: links.link(peer), unresponsive_for: links.unresponsive_for(peer) }
    }

    fn keep_connected(&self, writers: Vec<PeerId>) {
        self.shared.state.lock().writers = writers.into_iter().collect();
    }

    fn enforce_keyring(&self) {
        self.shared.keyring_changed.notify_one();
    }

    fn uses_current_secret(&self, peer: &PeerId) -> bool {
        let used = self.shared.state.lock().secrets_used.get(peer).copied();
        self.shared.secrets.as_ref().is_some_and(|secrets| used == Some(secrets.current()))
    }

    fn known_peers(&self) -> Vec<KnownPeer> {
        self.shared.state.lock().book.known()
    }

    fn is_rust_peer(&self, peer: &PeerId) -> Option<bool> {
        self.shared.state.lock().book.is_rust_peer(peer)
    }

    fn addresses_of(&self, peer: &PeerId) -> Vec<Multiaddr> {
        self.shared.state.lock().book.addresses_of(peer)
    }

    fn connect(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), ConnectError>> {
        Box::pin(self.dial(peer, move |reply| Command::Connect { peer, addresses, reply }))
    }

    fn peers_at(&self, domain: Multiaddr) -> BoxFuture<'_, Result<Vec<PeerId>, ConnectError>> {
        Box::pin(async move {
            let nobody = |cause: String| ConnectError::NobodyNamed { domain: domain.clone(), cause };
            let named = dnsaddr::look_up(&domain).await.map_err(|error| nobody(error.to_string()))?;
            let others: BTreeSet<PeerId> =
                named.iter().map(|(peer, _)| *peer).filter(|peer| *peer != self.shared.own).collect();
            let is_new = {
                let mut state = self.shared.state.lock();
                let is_new = state.domains.add(&domain, false);
                state.domains.set_peers(&domain, &named);
                is_new
            };
            if is_new {
                // A full command queue is harmless: the next write of the peerstore file will include the domain.
                _ = self.commands.try_send(Command::Save(None));
            }
            if others.is_empty() {
                return Err(nobody("it names only this peer".to_owned()));
            }
            Ok(others.into_iter().collect())
        })
    }

    fn save_addresses(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (waiter, written) = oneshot::channel();
            _ = self.commands.send(Command::Save(Some(waiter))).await;
            _ = written.await;
        })
    }

    fn forget(&self, peer: PeerId) {
        let mut state = self.shared.state.lock();
        state.book.forget(&peer);
        state.forgotten.insert(peer);
        drop(state);
        self.shared.forgotten_changed.notify_one();
    }

    fn allow(&self, peer: PeerId) {
        self.shared.state.lock().forgotten.remove(&peer);
        self.shared.forgotten_changed.notify_one();
    }

    fn protect(&self, peers: Vec<PeerId>) {
        self.shared.state.lock().book.protect(peers);
    }
}

impl Broadcast for Host {
    fn publish_metric(&self, metric: &Metric) {
        let payload = (self.encode_metric)(metric);
        let bytes = payload.len();
        self.publish(Command::PublishMetric(payload), bytes);
    }

    fn publish_heads(&self, payload: Vec<u8>) {
        let bytes = payload.len();
        self.publish(Command::PublishHeads(payload), bytes);
    }
}

/// If the peer is not connected, [`OpenStreams::open`] dials it first, using known addresses and then peer discovery.
impl OpenStreams for Host {
    fn round_trip(&self, peer: &PeerId) -> Option<Duration> {
        self.shared.state.lock().links.round_trip(peer)
    }

    fn is_unresponsive(&self, peer: &PeerId) -> bool {
        self.shared.state.lock().links.unresponsive_for(peer).is_some()
    }

    fn runs_this_suite(&self, peer: &PeerId) -> bool {
        self.is_rust_peer(peer) == Some(true)
    }

    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        Box::pin(async move {
            self.shared.state.lock().links.on_request(peer);
            let connected = self.shared.state.lock().book.is_connected(&peer);
            if !connected {
                self.connect(peer, Vec::new()).await.map_err(|error| match error {
                    ConnectError::Stopping => OpenError::Stopping,
                    other => OpenError::NotConnected(other.to_string()),
                })?;
            }
            let best = || self.shared.state.lock().links.best(&peer);
            let tried = best();
            match (self.open_on(peer, tried, protocols).await, best()) {
                // The connection was replaced meanwhile.
                (Err(OpenError::NotConnected(_)), next @ Some(_)) if next != tried => {
                    self.open_on(peer, next, protocols).await
                }
                (opened, _) => opened,
            }
        })
    }
}
