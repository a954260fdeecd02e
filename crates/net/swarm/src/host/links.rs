//! The connections to each peer: which one new streams use, which have fallen silent, and which are no longer needed
//! (reference/network.md#paths).
//!
//! Silence is counted in the worker's ticks of one second, so a pause of this process makes no connection look dead.

use cluster_core::{
    Backoff, PeerId,
    peer_state::{Link, Path},
};
use libp2p::swarm::ConnectionId;
use std::{
    collections::{HashMap, VecDeque},
    time::Duration,
};
use tokio::time::Instant;

/// A running peer accepts a stream within a round trip, whatever its disks do. After this much longer, it is unresponsive.
const SILENCE_LIMIT: Duration = Duration::from_secs(3);

/// A connection with heartbeats is silent after this many ticks without a byte.
const SILENT_TICKS: u32 = 5;

/// A connection must last this many ticks before another one is closed in its favour.
const STABLE_TICKS: u32 = 10;

/// Each freeze of a peer can leave another connection. Beyond this many, the worst ones are closed.
const MAX_KEPT: usize = 4;

/// How many circuits are remembered during their handshake. One that was displaced counts as limited.
const MAX_NEW_CIRCUITS: usize = 512;

/// For how long a relay is preferred to a direct path that keeps stalling, as one does that loses only large packets.
const AVOID_DIRECT: Backoff = Backoff { first: Duration::from_secs(30), max: Duration::from_mins(10) };

/// Stalls are forgotten after this long without another.
const STALL_MEMORY: Duration = Duration::from_mins(15);

/// How often a direct connection has fallen silent although a new one worked at once.
#[derive(Debug)]
struct Stalls {
    count: u32,
    last: Instant,
}

impl Stalls {
    /// A single stall is normal when a router forgets its mappings.
    fn prefer_relay(&self, connections: &[Connection]) -> bool {
        let is_working_circuit =
            |other: &Connection| matches!(other.path, Path::Relayed(_)) && !other.is_silent();
        self.count > 1
            && self.last.elapsed() < AVOID_DIRECT.after(self.count - 1)
            && connections.iter().any(is_working_circuit)
    }
}

/// What a connection shows at a tick.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sample {
    /// Bytes read so far.
    pub(super) received: u64,
    /// Whether the peer sends heartbeats.
    pub(super) has_heartbeats: bool,
    /// Whether an RPC is open. The other protocols reopen their streams by themselves.
    pub(super) has_calls: bool,
}

#[derive(Debug)]
struct Connection {
    id: ConnectionId,
    path: Path,
    round_trip: Option<Duration>,
    sample: Sample,
    quiet_ticks: u32,
    age_ticks: u32,
}

impl Connection {
    fn is_silent(&self) -> bool {
        self.sample.has_heartbeats && self.quiet_ticks >= SILENT_TICKS
    }

    /// The lowest is the best.
    fn rank(&self) -> (bool, bool, bool) {
        (self.is_silent(), self.path.is_limited(), self.path != Path::Direct)
    }

    fn on_tick(&mut self, sample: Sample) {
        let is_heard = sample.received > self.sample.received;
        self.quiet_ticks = if is_heard { 0 } else { self.quiet_ticks + 1 };
        self.sample = sample;
        self.age_ticks += 1;
    }
}

#[derive(Debug, Default)]
pub(super) struct Links {
    /// The best first. Among equals that is the newest, because older ones may be dead after the peer reconnects.
    connections: HashMap<PeerId, Vec<Connection>>,
    /// The latest circuits, newest first. libp2p does not pass a relay's limit from the transport to the swarm.
    new_circuits: VecDeque<(PeerId, Path)>,
    /// Since when a peer has been waited for, without any sign of life.
    awaited: HashMap<PeerId, Instant>,
    stalls: HashMap<PeerId, Stalls>,
}

impl Links {
    pub(super) fn on_circuit(&mut self, peer: PeerId, relay: PeerId, is_limited: bool) {
        self.new_circuits
            .push_front((peer, if is_limited { Path::Limited(relay) } else { Path::Relayed(relay) }));
        self.new_circuits.truncate(MAX_NEW_CIRCUITS);
    }

    pub(super) fn on_connected(&mut self, peer: PeerId, id: ConnectionId, relay: Option<PeerId>) {
        let path = relay.map_or(Path::Direct, |relay| {
            let circuit =
                self.new_circuits.iter().find(|(to, path)| *to == peer && path.relay() == Some(relay));
            circuit.map_or(Path::Limited(relay), |(_, path)| *path)
        });
        let connections = self.connections.entry(peer).or_default();
        let sample = Sample::default();
        connections
            .insert(0, Connection { id, path, round_trip: None, sample, quiet_ticks: 0, age_ticks: 0 });
        connections.sort_by_key(Connection::rank);
        self.on_response(&peer);
    }

    pub(super) fn on_closed(&mut self, peer: &PeerId, id: ConnectionId) {
        let Some(connections) = self.connections.get_mut(peer) else { return };
        connections.retain(|connection| connection.id != id);
        if connections.is_empty() {
            self.connections.remove(peer);
        }
    }

    /// The estimate rises slowly, since queues on a busy link are no distance.
    pub(super) fn on_ping(&mut self, peer: PeerId, id: ConnectionId, took: Duration) {
        let mut connections = self.connections.get_mut(&peer).into_iter().flatten();
        if let Some(connection) = connections.find(|connection| connection.id == id) {
            connection.round_trip = Some(took.min(connection.round_trip.unwrap_or(took) + took / 16));
        }
        self.on_response(&peer);
    }

    /// Samples all connections, and returns those to close. A connection is closed only just after a better one has
    /// answered, so a frozen peer keeps its transfers.
    pub(super) fn on_tick(&mut self, sample: impl Fn(&PeerId, ConnectionId) -> Sample) -> Vec<ConnectionId> {
        let mut obsolete = Vec::new();
        self.stalls.retain(|_, stalls| stalls.last.elapsed() < STALL_MEMORY);
        for (peer, connections) in &mut self.connections {
            let was_silent = connections.iter().all(Connection::is_silent);
            connections.iter_mut().for_each(|connection| connection.on_tick(sample(peer, connection.id)));
            connections.sort_by_key(Connection::rank);
            if self.stalls.get(peer).is_some_and(|stalls| stalls.prefer_relay(connections)) {
                obsolete.extend(
                    connections.extract_if(.., |other| other.path == Path::Direct).map(|direct| direct.id),
                );
            }
            let has_answered = |best: &&Connection| best.quiet_ticks == 0 && !best.path.is_limited();
            let Some(best) = connections.first().filter(has_answered) else { continue };
            if was_silent {
                self.awaited.remove(peer);
            } else if let Some(since) = self.awaited.get_mut(peer) {
                // On a congested link, the answer queues behind the bytes that keep coming.
                *since = Instant::now();
            }
            let has_stalled = |other: &Connection| other.path == Path::Direct && other.is_silent();
            if best.path == Path::Direct
                && best.age_ticks < SILENT_TICKS
                && connections.iter().any(has_stalled)
            {
                let count = self.stalls.get(peer).map_or(1, |stalls| stalls.count + 1);
                self.stalls.insert(*peer, Stalls { count, last: Instant::now() });
            }
            let best_rank = best.rank();
            let best_age = best.age_ticks;
            let mut count = 0;
            let is_obsolete = |other: &mut Connection| {
                count += 1;
                let is_surplus = other.rank() > best_rank || count > MAX_KEPT;
                // A relay forwards whole frames, so a silent circuit may only be slow. If it is dead, it ends with its leg.
                let is_dead = other.is_silent() && (other.path == Path::Direct || !other.sample.has_calls);
                is_dead
                    || (is_surplus
                        && best_age.min(other.age_ticks) >= STABLE_TICKS
                        && !other.sample.has_calls)
            };
            obsolete.extend(connections.extract_if(.., is_obsolete).map(|connection| connection.id));
        }
        obsolete
    }

    /// Returns whether new direct connections to `peer` are to be closed at once, so that both ends stay on the relay.
    pub(super) fn avoids_direct(&self, peer: &PeerId) -> bool {
        self.stalls.get(peer).is_some_and(|stalls| stalls.prefer_relay(self.all(peer)))
    }

    pub(super) fn on_request(&mut self, peer: PeerId) {
        self.awaited.entry(peer).or_insert_with(Instant::now);
    }

    pub(super) fn on_response(&mut self, peer: &PeerId) {
        self.awaited.remove(peer);
    }

    fn all(&self, peer: &PeerId) -> &[Connection] {
        self.connections.get(peer).map_or(&[], Vec::as_slice)
    }

    /// Returns the connection for new streams.
    pub(super) fn best(&self, peer: &PeerId) -> Option<ConnectionId> {
        Some(self.all(peer).first()?.id)
    }

    /// Describes the best connection, unless it is silent.
    pub(super) fn link(&self, peer: &PeerId) -> Option<Link> {
        self.working_paths(peer).next().map(|path| Link { path, round_trip: self.round_trip(peer) })
    }

    pub(super) fn working_paths(&self, peer: &PeerId) -> impl Iterator<Item = Path> {
        self.all(peer).iter().filter(|connection| !connection.is_silent()).map(|connection| connection.path)
    }

    /// Returns whether bytes have come lately. On a slow link, a ping times out behind the content.
    pub(super) fn is_receiving(&self, peer: &PeerId, id: ConnectionId) -> bool {
        self.all(peer)
            .iter()
            .any(|connection| connection.id == id && connection.quiet_ticks < 2 * SILENT_TICKS)
    }

    pub(super) fn has_circuit(&self, peer: &PeerId, relay: &PeerId) -> bool {
        self.all(peer).iter().any(|connection| connection.path.relay() == Some(*relay))
    }

    /// Lists the direct connections that are not silent, the best first.
    pub(super) fn working_direct(&self, peer: &PeerId) -> Vec<ConnectionId> {
        let working = self
            .all(peer)
            .iter()
            .filter(|connection| connection.path == Path::Direct && !connection.is_silent());
        working.map(|connection| connection.id).collect()
    }

    pub(super) fn round_trip(&self, peer: &PeerId) -> Option<Duration> {
        self.all(peer).iter().find_map(|connection| connection.round_trip)
    }

    pub(super) fn unresponsive_for(&self, peer: &PeerId) -> Option<Duration> {
        let limit = SILENCE_LIMIT + 2 * self.round_trip(peer).unwrap_or_default();
        self.awaited.get(peer)?.elapsed().checked_sub(limit)
    }
}

#[cfg(test)]
mod tests;
