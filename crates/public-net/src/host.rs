//! The libp2p host without the cluster secret.

mod addresses;
mod behaviour;
mod connections;
mod dial_filter;
mod observed;
mod reach;
mod transport;
mod worker;

pub(crate) use addresses::{http_url, of_stranger};
pub(crate) use worker::Worker;

use cluster_core::{Multiaddr, PeerId, ports::BoxFuture};
use cluster_names::FoundPeer;
use cluster_net_common::{
    addresses::is_relayed,
    open_streams::{BoxedStream, OpenError, OpenStreams},
    port_mapping::MappedHost,
    streams::Opened,
};
use dial_filter::Vouched;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{collections::HashSet, sync::Arc, time::Duration};
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    time::timeout,
};

/// How many peers are dialled at once. Hosting firms take more for a scan of the network.
const DIALS_AT_ONCE: usize = 32;

/// How long it may take to connect. Through a relay, that includes punching a hole.
const CONNECT_LIMIT: Duration = Duration::from_secs(20);

/// Capacity of the queue of commands. When it is full, callers wait.
const COMMANDS: usize = 256;

/// A handle of the host.
#[derive(Debug, Clone)]
pub(crate) struct Host {
    pub(crate) id: PeerId,
    commands: mpsc::Sender<Command>,
    own: Arc<watch::Sender<OwnAddresses>>,
    /// The peers to which there is a connection without a relay.
    direct: Arc<Mutex<HashSet<PeerId>>>,
    vouched: Vouched,
    dials: Arc<Semaphore>,
}

/// The addresses of the host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OwnAddresses {
    pub(crate) listening: Vec<Multiaddr>,
    /// What strangers are told.
    pub(crate) announced: Vec<Multiaddr>,
}

/// Who has named an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NamedBy {
    /// The operator, or the owner of a pin. The address may be private.
    User,
    Stranger,
}

#[derive(Debug)]
enum Command {
    /// Answered once there is a connection without a relay. The sender is dropped if dialling fails.
    Connect(FoundPeer, oneshot::Sender<()>),
    Open(PeerId, &'static [StreamProtocol], oneshot::Sender<Opened>),
    Mapped(Vec<Multiaddr>),
    Keep(Vec<PeerId>),
}

impl Host {
    fn new(id: PeerId) -> (Self, mpsc::Receiver<Command>) {
        let (commands, received) = mpsc::channel(COMMANDS);
        let (own, direct, vouched) = Default::default();
        (
            Self { id, commands, own, direct, vouched, dials: Arc::new(Semaphore::new(DIALS_AT_ONCE)) },
            received,
        )
    }

    pub(crate) fn own_addresses(&self) -> watch::Receiver<OwnAddresses> {
        self.own.subscribe()
    }

    /// Returns the host as strangers know it.
    pub(crate) fn announced(&self) -> FoundPeer {
        FoundPeer { id: self.id, addresses: self.own.borrow().announced.clone() }
    }

    pub(crate) fn peers(&self) -> Vec<PeerId> {
        self.direct.lock().iter().copied().collect()
    }

    /// Returns whether there is a connection without a relay now. Relays carry too few bytes for content.
    pub(crate) async fn connect(&self, peer: &FoundPeer, named_by: NamedBy) -> bool {
        if self.direct.lock().contains(&peer.id) {
            return true;
        }
        let _turn = self.dials.acquire().await;
        let connecting = async {
            let resolved = addresses::resolve(peer).await;
            if named_by == NamedBy::User {
                resolved.iter().for_each(|address| self.vouched.add(address));
            }
            let (relayed, direct): (Vec<_>, _) = resolved.into_iter().partition(is_relayed);
            for addresses in [direct, relayed].into_iter().filter(|addresses| !addresses.is_empty()) {
                let (reply, connected) = oneshot::channel();
                self.send(Command::Connect(FoundPeer { id: peer.id, addresses }, reply)).await;
                if connected.await.is_ok() {
                    return true;
                }
            }
            false
        };
        timeout(CONNECT_LIMIT, connecting).await.unwrap_or(false)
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
