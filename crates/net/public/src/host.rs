//! The libp2p host without the cluster secret.

mod addresses;
mod autonat;
mod behaviour;
mod connections;
mod dial_filter;
mod dials;
mod meter;
mod reach;
mod transport;
mod web_socket;
mod worker;

pub(crate) use addresses::{http_url, of_stranger};
pub(crate) use worker::Worker;

use cluster_core::{
    Multiaddr, PeerId,
    ports::{BoxFuture, PublicConnection},
};
use cluster_ipns::FoundPeer;
use cluster_net_common::{
    addresses::is_relayed,
    open_streams::{BoxedStream, OpenError, OpenStreams},
    port_mapping::MappedHost,
    streams::Opened,
};
use dial_filter::Vouched;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{collections::HashMap, net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    time::timeout,
};
use web_socket::HandedOver;

/// How many providers are dialled at once, and how many servers of the DHT. Hosting firms take more for a scan of the network.
const DIALS_AT_ONCE: usize = 32;

/// How long it may take to connect. Through a relay, that includes punching a hole.
const CONNECT_LIMIT: Duration = Duration::from_secs(20);

/// Capacity of the queue of commands. When it is full, callers wait.
const COMMANDS: usize = 256;

/// Capacity of the queue of connections from the port of HTTPS. When it is full, further ones are closed.
const HANDED_OVER: usize = 64;

/// A handle of the host.
#[derive(Clone)]
pub(crate) struct Host {
    pub(crate) id: PeerId,
    commands: mpsc::Sender<Command>,
    web_sockets: mpsc::Sender<HandedOver>,
    own: Arc<watch::Sender<OwnAddresses>>,
    /// The peers to which there is a connection without a relay.
    direct: Arc<Mutex<HashMap<PeerId, PublicConnection>>>,
    vouched: Vouched,
    dials: Arc<Semaphore>,
    pub(crate) meter: Arc<meter::Meter>,
}

/// What the handles send to the worker.
pub(crate) struct Inbox(mpsc::Receiver<Command>, mpsc::Receiver<HandedOver>);

/// The addresses of the host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OwnAddresses {
    pub(crate) listening: Vec<Multiaddr>,
    /// What strangers are told.
    pub(crate) announced: Vec<Multiaddr>,
    /// Those that other peers have tried, and whether they got through.
    pub(crate) checked: Vec<(Multiaddr, bool)>,
    /// Whether strangers get through without a relay, as far as is known.
    pub(crate) is_direct: bool,
}

/// Who has named an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NamedBy {
    /// The operator, or the owner of a pin. The address may be private.
    User,
    Stranger,
}

/// Why there is no connection to a peer.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error("it is no address that can be dialled, or its name is not in DNS")]
    NoAddress,
    #[error("no answer")]
    NoAnswer,
    #[error("{0}")]
    Failed(String),
}

type Connected = oneshot::Sender<Result<(), ConnectError>>;

#[derive(Debug)]
enum Command {
    /// Answered once there is a connection without a relay, or dialling has failed.
    Connect(FoundPeer, Connected),
    Open(PeerId, &'static [StreamProtocol], oneshot::Sender<Opened>),
    Mapped(Vec<Multiaddr>),
    Secure(Vec<Multiaddr>),
    Keep(Vec<PeerId>),
}

impl Host {
    pub(crate) fn new(id: PeerId) -> (Self, Inbox) {
        let (commands, received) = mpsc::channel(COMMANDS);
        let (web_sockets, handed_over) = mpsc::channel(HANDED_OVER);
        let (own, direct, vouched, meter) = Default::default();
        let dials = Arc::new(Semaphore::new(DIALS_AT_ONCE));
        (Self { id, commands, web_sockets, own, direct, vouched, dials, meter }, Inbox(received, handed_over))
    }

    /// Returns a handle whose dials do not wait for those of the others.
    pub(crate) fn with_own_dials(&self, at_once: usize) -> Self {
        Self { dials: Arc::new(Semaphore::new(at_once)), ..self.clone() }
    }

    pub(crate) fn is_direct(&self) -> bool {
        self.own.borrow().is_direct
    }

    pub(crate) fn own_addresses(&self) -> watch::Receiver<OwnAddresses> {
        self.own.subscribe()
    }

    /// Returns the host as strangers know it.
    pub(crate) fn announced(&self) -> FoundPeer {
        FoundPeer { id: self.id, addresses: self.own.borrow().announced.clone() }
    }

    pub(crate) fn peers(&self) -> Vec<PeerId> {
        self.direct.lock().keys().copied().collect()
    }

    pub(crate) fn stranger(&self, id: &PeerId) -> Option<PublicConnection> {
        self.direct.lock().get(id).cloned()
    }

    /// Succeeds if there is a connection without a relay now. Relays carry too few bytes for content.
    pub(crate) async fn connect(&self, peer: &FoundPeer, named_by: NamedBy) -> Result<(), ConnectError> {
        if self.direct.lock().contains_key(&peer.id) {
            return Ok(());
        }
        let _turn = self.dials.acquire().await;
        let connecting = async {
            let resolved = addresses::resolve(peer).await;
            if named_by == NamedBy::User {
                resolved.iter().for_each(|address| self.vouched.add(address));
            }
            let (relayed, direct): (Vec<_>, _) = resolved.into_iter().partition(is_relayed);
            let mut outcome = Err(ConnectError::NoAddress);
            for addresses in [direct, relayed].into_iter().filter(|addresses| !addresses.is_empty()) {
                let (reply, connected) = oneshot::channel();
                self.send(Command::Connect(FoundPeer { id: peer.id, addresses }, reply)).await;
                outcome = connected.await.unwrap_or(Err(ConnectError::NoAnswer));
                if outcome.is_ok() {
                    break;
                }
            }
            outcome
        };
        timeout(CONNECT_LIMIT, connecting).await.unwrap_or(Err(ConnectError::NoAnswer))
    }

    pub(crate) fn accept_web_socket(&self, socket: BoxedStream, remote: IpAddr) {
        _ = self.web_sockets.try_send((socket, remote));
    }

    /// Announces these addresses with a certificate, in place of those named before.
    pub(crate) async fn announce_secure(&self, addresses: Vec<Multiaddr>) {
        self.send(Command::Secure(addresses)).await;
    }

    /// Spares the connections to these peers, in place of those named before.
    pub(crate) async fn keep(&self, peers: Vec<PeerId>) {
        self.send(Command::Keep(peers)).await;
    }

    /// If the host has stopped, the command is dropped, and so is the sender of its reply.
    async fn send(&self, command: Command) {
        _ = self.commands.send(command).await;
    }
}

impl OpenStreams for Host {
    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        Box::pin(async move {
            let (reply, opened) = oneshot::channel();
            self.send(Command::Open(peer, protocols, reply)).await;
            opened.await.unwrap_or_else(|_| Err(OpenError::NotConnected("the connection is gone".into())))
        })
    }
}

impl MappedHost for Host {
    fn listening(&self) -> Vec<Multiaddr> {
        self.own.borrow().listening.clone()
    }

    fn on_mapped(&self, outside: Vec<Multiaddr>) -> BoxFuture<'_, ()> {
        Box::pin(self.send(Command::Mapped(outside)))
    }
}
