//! Keeps a working path to each writer, and a direct one where possible (reference/network.md#paths).

use super::{Worker, attempt::Attempt, connections::Startup};
use crate::{
    host::{heartbeat, links::Sample, protocols::HEARTBEAT_PROTOCOL},
    rpc,
};
use cluster_core::{Backoff, PeerId, peer_state::Path};
use libp2p::swarm::ConnectionId;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};
use tokio_util::task::AbortOnDropHandle;

/// Backoff for dialling a peer without a working connection.
const RECONNECT: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(5) };

/// Backoff for direct dials to a relayed peer. A router remembers an unanswered dial for longer, so the dials of two homes
/// also punch holes for each other.
const UPGRADE: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_secs(25) };

/// A trusted peer gets heartbeats for this long before it is known as a writer, because its link may break at once.
const PRESUMED_WRITER: Duration = Duration::from_secs(5);

/// A Go peer that has just started may be about to send its request to join, and does not repeat it.
const JOIN_GRACE: Duration = Duration::from_secs(2);

pub(super) struct Paths {
    /// The peers that need a better path.
    retries: HashMap<PeerId, Retry>,
    heartbeat_epoch: tokio::time::Instant,
}

struct Retry {
    /// The backoff starts again when this changes.
    path: Option<Path>,
    attempts: u32,
    due: Instant,
}

impl Paths {
    pub(super) fn new() -> Self {
        Self { retries: HashMap::new(), heartbeat_epoch: tokio::time::Instant::now() }
    }
}

impl Worker {
    pub(super) fn maintain_paths(&mut self, now: Instant) {
        self.close_obsolete();
        self.close_premature(now);
        self.start_heartbeats();
        let mut previous = std::mem::take(&mut self.paths.retries);
        for (peer, path) in self.poor_paths() {
            let mut retry = previous.remove(&peer).filter(|retry| retry.path == path).unwrap_or_else(|| {
                if let Some(relay) = path.and_then(Path::relay) {
                    tracing::info!(target: "swarm", %peer, %relay, "connected to a peer through a relay");
                } else if self.swarm.is_connected(&peer) {
                    tracing::info!(target: "swarm", %peer, "the connection to a peer is silent; looking for another path");
                }
                // Hole punching comes first on a new circuit, and uses the same ports.
                Retry { path, attempts: 0, due: path.map_or(now, |_| now + UPGRADE.first) }
            });
            if retry.due <= now && !self.dialling.is_full() && !self.dialling.attempts.contains_key(&peer) {
                retry.attempts += 1;
                retry.due =
                    now + path.map_or(RECONNECT, |_| UPGRADE).spread_after(retry.attempts, rand::random());
                self.redial(peer, path);
            }
            self.paths.retries.insert(peer, retry);
        }
        let is_direct = |peer: &&PeerId| !self.shared.state.lock().links.working_direct(peer).is_empty();
        for peer in previous.keys().filter(is_direct) {
            tracing::info!(target: "swarm", %peer, "connected to a peer directly");
        }
    }

    /// Lists the peers that need a better path, each with the one that works now.
    fn poor_paths(&self) -> HashMap<PeerId, Option<Path>> {
        let state = self.shared.state.lock();
        // In a large cluster, nobody is connected to everybody.
        let room = self.limits.low_water.saturating_sub(self.swarm.connected_peers().count());
        let missing = state.writers.iter().filter(|peer| !self.swarm.is_connected(peer)).take(room);
        let peers =
            self.swarm.connected_peers().chain(missing).filter(|peer| !state.forgotten.contains(peer));
        let is_poor = |(peer, path): &(PeerId, Option<Path>)| match path {
            Some(Path::Direct) => false,
            Some(Path::Limited(_)) => state.writers.contains(peer),
            Some(Path::Relayed(_)) | None => true,
        };
        peers.map(|peer| (*peer, state.links.working_paths(peer).next())).filter(is_poor).collect()
    }

    fn redial(&mut self, peer: PeerId, path: Option<Path>) {
        let is_connected = self.swarm.is_connected(&peer);
        if path.is_none() {
            self.shared.state.lock().links.on_request(peer);
        }
        // A silent connection still occupies its pair of ports, here or in a router.
        let is_silent = is_connected && path.is_none();
        let attempt = Attempt {
            redials: is_silent.into(),
            may_query_tables: !is_connected,
            ..Attempt::new(Vec::new())
        };
        self.dialling.attempts.insert(peer, attempt);
        if is_silent {
            self.dial_circuit(peer);
        }
        self.advance(peer);
    }

    fn close_obsolete(&mut self) {
        let streams = &self.swarm.behaviour().streams;
        let obsolete = self.shared.state.lock().links.on_tick(|peer, connection| {
            streams.activity(peer, connection).map_or_else(Sample::default, |activity| Sample {
                received: self.connections.get(&connection).map_or(0, |open| open.received.bytes()),
                has_heartbeats: activity
                    .has_stream(|protocol, role| *protocol == HEARTBEAT_PROTOCOL && role.is_listener()),
                has_calls: self.has_calls(peer, connection),
            })
        });
        for connection in obsolete {
            self.swarm.close_connection(connection);
        }
    }

    /// Closes the connections that opened while a Go peer was starting. They are redialled like any lost connection.
    fn close_premature(&mut self, now: Instant) {
        for (id, connection) in &self.connections {
            if let Startup::FinishedAt(started) = connection.startup
                && now >= started + JOIN_GRACE
                && !self.has_calls(&connection.peer, *id)
            {
                self.swarm.close_connection(*id);
            }
        }
    }

    fn has_calls(&self, peer: &PeerId, connection: ConnectionId) -> bool {
        let activity = self.swarm.behaviour().streams.activity(peer, connection);
        activity.is_some_and(|activity| activity.has_stream(|protocol, _| rpc::PROTOCOLS.contains(protocol)))
    }

    pub(super) fn start_heartbeats(&mut self) {
        let writers = &self.shared.state.lock().writers;
        for (id, connection) in &mut self.connections {
            let is_writer = writers.contains(&connection.peer)
                || (connection.since.elapsed() < PRESUMED_WRITER && (self.trusted)(&connection.peer));
            if !connection.accepts_heartbeats || !is_writer {
                connection.heartbeats = None;
            } else if connection.heartbeats.as_ref().is_none_or(AbortOnDropHandle::is_finished) {
                let sending =
                    heartbeat::send(self.host.clone(), connection.peer, *id, self.paths.heartbeat_epoch);
                connection.heartbeats = Some(AbortOnDropHandle::new(tokio::spawn(sending)));
            }
        }
    }
}
