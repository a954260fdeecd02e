//! The libp2p `NetworkBehaviour` that opens and accepts the streams of our own protocols, such as Bitswap.
//!
//! Inbound streams go straight from the connection's task to the code that serves them, so nothing queues here. Open
//! streams are counted, and bounded per peer and in total.

mod activity;
mod budget;
mod handler;
mod inbound_streams;
mod stream_counters;

use crate::open_streams::OpenError;
pub use activity::Activity;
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
    /// The open connections, oldest first.
    connections: Vec<(ConnectionId, Arc<Activity>)>,
    budget: Arc<PeerBudget>,
}

impl Streams {
    /// Hands the streams that peers open to `inbound`.
    pub fn new(inbound: Arc<dyn InboundStreams>, counters: Arc<dyn StreamCounters>) -> Self {
        Self { inbound, budget: Budget::new(counters), peers: HashMap::new(), events: VecDeque::new() }
    }

    /// Starts to open a stream; the answer comes through `reply`. It uses the newest connection, because older ones may be
    /// dead after the peer reconnects.
    pub fn open(
        &mut self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
        reply: oneshot::Sender<Opened>,
    ) {
        let newest = self.peers.get(&peer).and_then(|known| Some(known.connections.last()?.0));
        self.open_on(peer, newest, protocols, reply);
    }

    /// Like [`Self::open`], on a connection that the caller has chosen. It fails if the caller has found none.
    pub fn open_on(
        &mut self,
        peer: PeerId,
        connection: Option<ConnectionId>,
        protocols: &'static [StreamProtocol],
        reply: oneshot::Sender<Opened>,
    ) {
        let Some((known, connection)) = self.peers.get(&peer).zip(connection) else {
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

    /// Returns the open streams of a connection.
    pub fn activity(&self, peer: &PeerId, connection: ConnectionId) -> Option<&Activity> {
        let connections = &self.peers.get(peer)?.connections;
        connections.iter().find(|(id, _)| *id == connection).map(|(_, activity)| &**activity)
    }

    fn handler(&mut self, peer: PeerId, connection: ConnectionId) -> Handler {
        let all = &self.budget;
        let known =
            self.peers.entry(peer).or_insert_with(|| Peer { connections: Vec::new(), budget: all.peer() });
        let handler = Handler::new(peer, self.inbound.clone(), known.budget.clone());
        known.connections.push((connection, handler.activity.clone()));
        handler
    }

    fn remove(&mut self, peer: &PeerId, connection: ConnectionId) {
        let Some(known) = self.peers.get_mut(peer) else { return };
        known.connections.retain(|(id, _)| *id != connection);
        if known.connections.is_empty() {
            self.peers.remove(peer);
        }
    }
}

impl NetworkBehaviour for Streams {
    type ConnectionHandler = Handler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(self.handler(peer, connection))
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(self.handler(peer, connection))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionClosed(event) => self.remove(&event.peer_id, event.connection_id),
            // Another behaviour may have refused the connection after `handler` had added it.
            FromSwarm::ListenFailure(ListenFailure { peer_id: Some(peer), connection_id, .. })
            | FromSwarm::DialFailure(DialFailure { peer_id: Some(peer), connection_id, .. }) => {
                self.remove(&peer, connection_id)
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
