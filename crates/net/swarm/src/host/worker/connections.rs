//! Handles connections that open, close or fail.

use super::Worker;
use crate::host::relay::relay_of;
use cluster_core::{Multiaddr, PeerId, ports::swarm::PeerEvent};
use cluster_transport::{LinkError, Received};
use libp2p::{
    core::ConnectedPoint,
    swarm::{ConnectionId, DialError, ListenError},
};
use std::{io, time::Instant};
use tokio_util::task::AbortOnDropHandle;

pub(super) struct Connection {
    pub(super) peer: PeerId,
    pub(super) remote: Multiaddr,
    pub(super) relay: Option<PeerId>,
    pub(super) inbound: bool,
    pub(super) since: Instant,
    pub(super) received: Received,
    pub(super) startup: Startup,
    pub(super) accepts_heartbeats: bool,
    /// The task that sends them.
    pub(super) heartbeats: Option<AbortOnDropHandle<io::Result<()>>>,
}

/// Whether a connection has seen the other peer start. A Go peer listens before its Bitswap runs, which then ignores the
/// connections that are already open (internals/wire-protocol.md#receiving). It offers RPC only afterwards.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Startup {
    NotSeen,
    InProgress,
    FinishedAt(Instant),
}

impl Worker {
    pub(super) fn on_established(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        endpoint: &ConnectedPoint,
        is_first: bool,
    ) {
        let (ConnectedPoint::Dialer { address, .. } | ConnectedPoint::Listener { local_addr: address, .. }) =
            endpoint;
        let relay = relay_of(address).map(|(relay, _)| relay);
        let inbound = endpoint.is_listener();
        {
            let mut state = self.shared.state.lock();
            let remote = endpoint.get_remote_address();
            let secrets = self.shared.secrets.as_ref();
            state
                .secrets_used
                .extend(secrets.and_then(|secrets| Some((peer, secrets.used_at(remote).pop()?))));
            // A rotation may have begun since the handshake.
            let is_refused = secrets.is_some_and(|secrets| !secrets.admits(remote, &peer));
            if is_refused || (relay.is_none() && state.links.avoids_direct(&peer)) {
                self.swarm.close_connection(id);
            } else {
                state.links.on_connected(peer, id, relay);
            }
            if is_first || state.book.reached_at(&peer).is_none() {
                state.book.connected(peer, (!inbound && relay.is_none()).then_some(address));
            }
        }
        let remote = endpoint.get_remote_address().clone();
        let since = Instant::now();
        let received = self.shared.counters.sockets.of(&remote);
        self.connections.insert(
            id,
            Connection {
                peer,
                remote,
                relay,
                inbound,
                since,
                received,
                startup: Startup::NotSeen,
                accepts_heartbeats: false,
                heartbeats: None,
            },
        );
        if is_first {
            self.listener.on_peer(PeerEvent::Connected(peer));
        } else {
            self.resend_topics(peer, id, endpoint);
        }
        self.finish_dialling(peer, Ok(()));
    }

    pub(super) fn on_closed(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        endpoint: &ConnectedPoint,
        was_last: bool,
    ) {
        self.connections.remove(&id);
        self.shared.state.lock().links.on_closed(&peer, id);
        if !was_last {
            return self.resend_topics(peer, id, endpoint);
        }
        self.shared.state.lock().book.disconnected(&peer);
        self.shared.state.lock().secrets_used.remove(&peer);
        self.set_relay(peer, &[]);
        self.topic_alarm.on_disconnected(&peer);
        self.schedule_redial(peer, Instant::now());
        self.listener.on_peer(PeerEvent::Disconnected(peer));
    }

    pub(super) fn enforce_keyring(&mut self) {
        let Some(secrets) = &self.shared.secrets else { return };
        for (id, Connection { peer, remote, .. }) in &self.connections {
            if !secrets.admits(remote, peer) {
                self.swarm.close_connection(*id);
            }
        }
    }

    pub(super) fn on_inbound_failure(&mut self, remote: &Multiaddr, error: &ListenError) {
        tracing::debug!(target: "swarm", %remote, %error, "an incoming connection failed");
        match error {
            ListenError::Transport(error) => {
                if let Some(link) = LinkError::of(error) {
                    self.wrong_secret_alarm.note(remote, link, Instant::now());
                }
            }
            ListenError::Denied { cause } => self.refusal_alarm.note(remote, cause, Instant::now()),
            _ => {}
        }
    }

    /// Returns how many secrets `peer` may have.
    pub(super) fn count_secrets_of(&self, peer: &PeerId) -> usize {
        self.shared.secrets.as_ref().map_or(0, |secrets| secrets.candidates(peer).len())
    }

    pub(super) fn note_outbound_failure(&mut self, peer: Option<PeerId>, error: &DialError) {
        match error {
            DialError::Transport(failures) => {
                let rotating =
                    peer.filter(|peer| self.count_secrets_of(peer) > 1).zip(self.shared.secrets.clone());
                for (address, link) in
                    failures.iter().filter_map(|(address, error)| Some((address, LinkError::of(error)?)))
                {
                    match &rotating {
                        Some((peer, secrets)) if link.may_be_secret() => secrets.on_handshake_failed(*peer),
                        _ => self.wrong_secret_alarm.note(address, link, Instant::now()),
                    }
                }
            }
            DialError::Denied { .. } => self.shared.counters.refused_connections.increase(),
            _ => {}
        }
    }
}
