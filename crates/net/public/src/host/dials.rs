//! Dials each peer once at a time, for all who wait for a connection to it.

use super::{ConnectError, Connected, behaviour::Behaviour};
use cluster_core::{Multiaddr, PeerId};
use cluster_ipns::FoundPeer;
use libp2p::{
    Swarm, TransportError,
    swarm::{
        ConnectionId, DialError,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use std::{
    collections::{HashMap, VecDeque},
    error::Error,
};

/// Those who wait for a connection to one peer. The addresses of the first are being dialled.
#[derive(Default)]
struct Dial {
    connection: Option<ConnectionId>,
    waiting: VecDeque<(Vec<Multiaddr>, Connected)>,
}

#[derive(Default)]
pub(super) struct Dials(HashMap<PeerId, Dial>);

impl Dials {
    pub(super) fn add(&mut self, swarm: &mut Swarm<Behaviour>, peer: FoundPeer, reply: Connected) {
        let dial = self.0.entry(peer.id).or_default();
        dial.waiting.push_back((peer.addresses, reply));
        dial.go_on(swarm, peer.id);
    }

    pub(super) fn on_connected(&mut self, peer: &PeerId) {
        self.0
            .remove(peer)
            .into_iter()
            .flat_map(|dial| dial.waiting)
            .for_each(|(_, reply)| _ = reply.send(Ok(())));
    }

    pub(super) fn on_failed(
        &mut self,
        swarm: &mut Swarm<Behaviour>,
        peer: PeerId,
        id: ConnectionId,
        error: &DialError,
    ) {
        if let Some(dial) = self.0.get_mut(&peer)
            && dial.connection.take_if(|ours| *ours == id).is_some()
        {
            dial.fail(error);
            dial.go_on(swarm, peer);
        }
    }

    pub(super) fn forget_abandoned(&mut self) {
        self.0.retain(|_, dial| dial.waiting.iter().any(|(_, reply)| !reply.is_closed()));
    }
}

impl Dial {
    /// Dials for the first who waits, unless that is under way.
    fn go_on(&mut self, swarm: &mut Swarm<Behaviour>, peer: PeerId) {
        while self.connection.is_none()
            && let Some((addresses, _)) = self.waiting.front()
        {
            let options = DialOpts::peer_id(peer).addresses(addresses.clone());
            let options = options.condition(PeerCondition::Always).build();
            let connection = options.connection_id();
            match swarm.dial(options) {
                Ok(()) => self.connection = Some(connection),
                Err(error) => self.fail(&error),
            }
        }
    }

    /// Tells the first who waits, and all who have named the same addresses.
    fn fail(&mut self, error: &DialError) {
        let Some(failed) = self.waiting.front().map(|(addresses, _)| addresses.clone()) else { return };
        let (told, waiting): (VecDeque<_>, _) =
            self.waiting.drain(..).partition(|(addresses, _)| *addresses == failed);
        self.waiting = waiting;
        told.into_iter().for_each(|(_, reply)| _ = reply.send(Err(cause(error))));
    }
}

/// libp2p wraps a cause in a layer for each transport.
fn cause(error: &DialError) -> ConnectError {
    ConnectError::Failed(match error {
        DialError::WrongPeerId { .. } => "another peer answers there".to_owned(),
        DialError::Transport(errors) => match errors.first() {
            Some((_, TransportError::Other(error))) => {
                let chain = std::iter::successors(Some(error as &dyn Error), |error| (*error).source());
                chain.last().map(ToString::to_string).unwrap_or_default()
            }
            _ => "it leads to a private address".to_owned(),
        },
        other => other.to_string(),
    })
}
