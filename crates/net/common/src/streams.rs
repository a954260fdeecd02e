//! The libp2p `NetworkBehaviour` that opens and accepts the streams of our own protocols, such as Bitswap.
//!
//! Inbound streams go straight from the connection's task to the code that serves them, so nothing queues here. Open
//! streams are counted, and bounded per peer and in total.

mod budget;
mod handler;
mod inbound_streams;
mod stream_counters;

use crate::open_streams::OpenError;
use budget::{Budget, PeerBudget};
use cluster_core::{Multiaddr, PeerId};
use handler::{Handler, Request};
pub use handler::{NEGOTIATION_TIMEOUT, Opened};
pub use inbound_streams::InboundStreams;
use libp2p::{
    StreamProtocol,
    core::{Endpoint, transport::PortUse},
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, NotifyHandler, THandler,
        THandlerInEvent, THandlerOutEvent, ToSwarm,
        behaviour::{DialFailure, ListenFailure},
    },
};
use std::{
    collections::{HashMap, VecDeque},
    convert::Infallible,
    sync::Arc,
    task::{Context, Poll},
};
pub use stream_counters::StreamCounters;
use tokio::sync::oneshot;

/// Opens and accepts streams.
pub struct Streams {
    inbound: Arc<dyn InboundStreams>,
    budget: Arc<Budget>,
    peers: HashMap<PeerId, Peer>,
    events: VecDeque<ToSwarm<Infallible, Request>>,
}

struct Peer {
    /// The open connections, oldest first. New streams use the newest, because older connections may be dead after the
    /// peer reconnects.
    connections: Vec<ConnectionId>,
    budget: Arc<PeerBudget>,
}

impl Streams {
    /// Hands the streams that peers open to `inbound`.
    pub fn new(inbound: Arc<dyn InboundStreams>, counters: Arc<dyn StreamCounters>) -> Self {
        Self { inbound, budget: Budget::new(counters), peers: HashMap::new(), events: VecDeque::new() }
    }

    /// Starts to open a stream; the answer comes through `reply`.
    pub fn open(
        &mut self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
        reply: oneshot::Sender<Opened>,
    ) {
        let Some((known, connection)) =
            self.peers.get(&peer).and_then(|known| Some((known, *known.connections.last()?)))
        else {
            _ = reply.send(Err(OpenError::NotConnected("the connection is gone".into())));
            return;
        };
        match known.budget.take_outbound() {
            Some(place) => self.events.push_back(ToSwarm::NotifyHandler {
                peer_id: peer,
                handler: NotifyHandler::One(connection),
                event: Request { protocols, reply, place },
            }),
            None => _ = reply.send(Err(OpenError::Refused("too many streams to that peer are open".into()))),
        }
    }

    /// Returns how many streams from and to a peer are in use.
    pub fn in_use(&self, peer: &PeerId) -> usize {
        self.peers.get(peer).map_or(0, |known| known.budget.in_use())
    }

    fn handler(&mut self, peer: PeerId) -> Handler {
        let all = &self.budget;
        let known =
            self.peers.entry(peer).or_insert_with(|| Peer { connections: Vec::new(), budget: all.peer() });
        Handler::new(peer, self.inbound.clone(), known.budget.clone())
    }

    fn drop_if_unconnected(&mut self, peer: &PeerId) {
        if self.peers.get(peer).is_some_and(|known| known.connections.is_empty()) {
            self.peers.remove(peer);
        }
    }
}

impl NetworkBehaviour for Streams {
    type ConnectionHandler = Handler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(self.handler(peer))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(self.handler(peer))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(event) => {
                if let Some(known) = self.peers.get_mut(&event.peer_id) {
                    known.connections.push(event.connection_id);
                }
            }
            FromSwarm::ConnectionClosed(event) => {
                if let Some(known) = self.peers.get_mut(&event.peer_id) {
                    known.connections.retain(|id| *id != event.connection_id);
                }
                self.drop_if_unconnected(&event.peer_id);
            }
            // Another behaviour refused the connection after `handler` had added the peer. If the peer has no other
            // connection, remove it.
            FromSwarm::ListenFailure(ListenFailure { peer_id: Some(peer), .. })
            | FromSwarm::DialFailure(DialFailure { peer_id: Some(peer), .. }) => {
                self.drop_if_unconnected(&peer)
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: THandlerOutEvent<Self>) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        // No waker is needed: only `open` adds events, and its caller polls the swarm afterwards.
        self.events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}
