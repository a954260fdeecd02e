//! Identify, with a limit on what strangers can tell this host about its own addresses.
//!
//! AutoNAT keeps every address that identify reports, for ever, and has each of them tried.

use cluster_core::{Multiaddr, PeerId};
use cluster_net_common::addresses::{ip, is_public};
use libp2p::{
    core::{Endpoint, transport::PortUse},
    identify,
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
        THandlerOutEvent, ToSwarm,
    },
};
use std::{
    collections::VecDeque,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

/// How many observed addresses are remembered.
const REMEMBERED: usize = 128;

/// How many new addresses are passed on within [`PERIOD`].
const PASSED: usize = 8;

const PERIOD: Duration = Duration::from_secs(3600);

/// Passes on an observed address only if it is public, and is the first or has been seen before. Only a few pass in an hour.
pub(super) struct Observed {
    pub(super) identify: identify::Behaviour,
    seen: VecDeque<Multiaddr>,
    passed: VecDeque<(Multiaddr, Instant)>,
}

impl Observed {
    pub(super) fn new(identify: identify::Behaviour) -> Self {
        Self { identify, seen: VecDeque::new(), passed: VecDeque::new() }
    }

    fn passes(&mut self, address: &Multiaddr) -> bool {
        if ip(address).is_none() || !is_public(address) || address.iter().count() > 3 {
            return false;
        }
        if !self.seen.contains(address) && !self.passed.is_empty() {
            self.seen.truncate(REMEMBERED - 1);
            self.seen.push_front(address.clone());
            return false;
        }
        self.passed.retain(|(_, at)| at.elapsed() < PERIOD);
        let passes = self.passed.len() < PASSED && self.passed.iter().all(|(known, _)| known != address);
        self.passed.extend(passes.then(|| (address.clone(), Instant::now())));
        passes
    }
}

impl NetworkBehaviour for Observed {
    type ConnectionHandler = THandler<identify::Behaviour>;
    type ToSwarm = identify::Event;

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.identify.handle_established_inbound_connection(connection, peer, local, remote)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        remote: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.identify.handle_established_outbound_connection(connection, peer, remote, role, port)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.identify.on_swarm_event(event);
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: THandlerOutEvent<Self>) {
        self.identify.on_connection_handler_event(peer, id, event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        loop {
            match ready!(self.identify.poll(cx)) {
                ToSwarm::NewExternalAddrCandidate(address) if !self.passes(&address) => {}
                // Other protocols would collect the addresses of every peer.
                ToSwarm::NewExternalAddrOfPeer { .. } => {}
                event => return Poll::Ready(event),
            }
        }
    }
}
