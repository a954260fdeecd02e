//! The one task that owns the libp2p swarm.

mod attempt;
mod circuits;
mod connections;
mod dial_plan;
mod dialling;
mod domain_queries;
mod domains;
mod full_mesh;
mod gossip_events;
mod identify_events;
mod paths;
mod peerstore_writer;
mod reservations;
mod reserving;
mod trimming;

use super::{
    behaviour::{Behaviour, BehaviourEvent},
    config::{ConnectionManagerConfig, SwarmConfig},
    error::SwarmError,
    handle::{Command, Host},
    own_addresses::OwnAddresses,
    parts::HostParts,
    peerstore,
    refusal_alarm::RefusalAlarm,
    routing,
    shared::Shared,
    topic_alarm::TopicAlarm,
    wrong_secret_alarm::WrongSecretAlarm,
};
use crate::Trusted;
use attempt::Table;
use cluster_core::{Metric, Multiaddr, PeerId, ports::swarm::SwarmListener};
use cluster_transport::MAX_PER_PEER;
use connections::Connection;
use dial_plan::DialPlan;
use domain_queries::DomainQueries;
use futures_util::StreamExt;
use libp2p::{
    autonat::{self, NatStatus},
    core::transport::ListenerId,
    dcutr,
    gossipsub::{IdentTopic, TopicHash},
    kad, ping,
    swarm::{ConnectionId, FromSwarm, NetworkBehaviour, NewExternalAddrCandidate, SwarmEvent},
};
use peerstore_writer::PeerstoreWriter;
use reservations::Reservations;
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::mpsc,
    time::{MissedTickBehavior, interval, timeout},
};

/// How often the worker does its regular work: closing surplus connections, dialling again, looking for relays.
const TICK: Duration = Duration::from_secs(1);

/// How long the listeners may take to report their addresses.
const LISTEN_LIMIT: Duration = Duration::from_secs(5);

/// How long closing all connections may take.
const CLOSE_LIMIT: Duration = Duration::from_secs(2);

/// Owns the swarm and all its state.
pub(super) struct Worker {
    swarm: libp2p::Swarm<Behaviour>,
    requests: mpsc::Receiver<Command>,
    shared: Arc<Shared>,
    listener: Arc<dyn SwarmListener>,
    decode_metric: fn(&[u8]) -> Option<Metric>,
    metrics_topic: TopicHash,
    heads_topic: TopicHash,
    /// Up to so many subscribers, a broadcast of this peer goes to each of them directly.
    direct_reach: usize,
    full_mesh: full_mesh::FullMesh,
    own_addresses: OwnAddresses,
    connections: HashMap<ConnectionId, Connection>,
    limits: ConnectionManagerConfig,
    dialling: DialPlan,
    domain_queries: DomainQueries,
    paths: paths::Paths,
    reservations: Reservations,
    reserving: reserving::Requests,
    wrong_secret_alarm: WrongSecretAlarm,
    refusal_alarm: RefusalAlarm,
    topic_alarm: TopicAlarm,
    peerstore: PeerstoreWriter,
    trusted: Trusted,
    /// For the tasks that the worker starts.
    host: Host,
}

impl Worker {
    pub(super) fn new(
        swarm: libp2p::Swarm<Behaviour>,
        requests: mpsc::Receiver<Command>,
        host: Host,
        parts: &HostParts,
        [metrics, heads]: [IdentTopic; 2],
        config: &SwarmConfig,
    ) -> Self {
        let shared = host.shared.clone();
        let wrong_secret_alarm = WrongSecretAlarm::new(shared.counters.clone());
        let refusal_alarm = RefusalAlarm::new(MAX_PER_PEER, shared.counters.clone());
        let topic_alarm = TopicAlarm::new(shared.counters.clone());
        Self {
            swarm,
            requests,
            shared,
            listener: parts.listener.clone(),
            decode_metric: parts.decode_metric,
            metrics_topic: metrics.hash(),
            heads_topic: heads.hash(),
            own_addresses: OwnAddresses::new(&config.announce, &config.no_announce),
            direct_reach: super::gossip::direct_reach(&config.pubsub),
            full_mesh: Default::default(),
            connections: HashMap::new(),
            limits: config.connection_manager,
            dialling: DialPlan::new(Instant::now()),
            domain_queries: DomainQueries::new(Instant::now()),
            paths: paths::Paths::new(),
            reservations: Reservations::default(),
            reserving: Default::default(),
            wrong_secret_alarm,
            refusal_alarm,
            topic_alarm,
            peerstore: PeerstoreWriter::new(config.peerstore_file.clone()),
            trusted: parts.trusted.clone(),
            host,
        }
    }

    /// Waits until each of `listeners` has reported an address.
    pub(super) async fn listen(&mut self, mut listeners: HashSet<ListenerId>) -> Result<(), SwarmError> {
        let waiting = async {
            while !listeners.is_empty() {
                let event = self.swarm.select_next_some().await;
                match &event {
                    SwarmEvent::NewListenAddr { listener_id, .. } => {
                        listeners.remove(listener_id);
                    }
                    SwarmEvent::ListenerClosed { reason: Err(error), .. } => {
                        return Err(SwarmError::Setup { part: "a listener", cause: error.to_string() });
                    }
                    _ => {}
                }
                self.on_event(event);
            }
            Ok(())
        };
        timeout(LISTEN_LIMIT, waiting).await.unwrap_or_else(|_| {
            Err(SwarmError::Setup { part: "a listener", cause: "no interface has an address".into() })
        })
    }

    /// Runs until `stop` is cancelled, then closes all connections and writes the peerstore file.
    pub(super) async fn run(&mut self) {
        self.dial_all_known();
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let stop = self.host.stop.clone();
        let shared = self.shared.clone();
        loop {
            tokio::select! {
                () = stop.cancelled() => break,
                Some(command) = self.requests.recv() => self.on_command(command),
                event = self.swarm.select_next_some() => self.on_event(event),
                Some(answer) = self.domain_queries.running.next() => self.on_domain(answer),
                Some((relay, granted)) = self.reserving.next() => self.on_reservation(relay, granted),
                () = shared.forgotten_changed.notified() => self.apply_forgotten(),
                () = shared.keyring_changed.notified() => self.enforce_keyring(),
                Some(()) = self.peerstore.finished() => {}
                _ = tick.tick() => self.on_tick(Instant::now()),
            }
            self.peerstore.start(|| peerstore_text(&shared));
            self.dial_next();
        }
        self.close().await;
    }

    async fn close(&mut self) {
        self.requests.close();
        let peers: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in peers {
            _ = self.swarm.disconnect_peer_id(peer);
        }
        let before = peerstore_text(&self.shared);
        let closing = async {
            while !self.connections.is_empty() {
                let event = self.swarm.select_next_some().await;
                self.on_event(event);
            }
        };
        if timeout(CLOSE_LIMIT, closing).await.is_err() {
            tracing::debug!(
                target: "swarm", open = self.connections.len(),
                "timed out waiting for peer connections to close during shutdown"
            );
        }
        if self.shared.is_ready() {
            self.save_peers();
        }
        self.peerstore.finished().await;
        self.peerstore.start(|| before);
        self.peerstore.finished().await;
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Connect { peer, addresses, reply } => self.on_connect(peer, addresses, reply),
            Command::ConnectRelay { peer, address, reply } => self.on_connect_relay(peer, address, reply),
            Command::Open { peer, connection, protocols, reply } => {
                self.swarm.behaviour_mut().streams.open_on(peer, connection, protocols, reply);
            }
            Command::PublishMetric(payload) => self.publish_metric(payload),
            Command::PublishHeads(payload) => self.publish(self.heads_topic.clone(), payload),
            Command::Discovered { peer, addresses } => self.dial_in_background(peer, addresses),
            Command::Save(waiter) => self.peerstore.request(waiter),
            Command::Mapped(addresses) => {
                self.own_addresses.set_mapped(addresses);
                self.advertise_addresses();
            }
        }
    }

    fn on_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(event) => self.on_behaviour_event(event),
            SwarmEvent::ConnectionEstablished {
                peer_id, connection_id, endpoint, num_established, ..
            } => {
                self.on_established(peer_id, connection_id, &endpoint, num_established.get() == 1);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, endpoint, num_established, .. } => {
                self.on_closed(peer_id, connection_id, &endpoint, num_established == 0);
            }
            SwarmEvent::IncomingConnectionError { send_back_addr, error, .. } => {
                self.on_inbound_failure(&send_back_addr, &error);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id, error } => {
                self.on_outbound_failure(connection_id, peer_id, error);
            }
            SwarmEvent::NewListenAddr { address, .. } if !routing::is_link_local(&address) => {
                tracing::info!(target: "swarm", %address, "listening");
                self.own_addresses.add_listening(address);
                self.advertise_addresses();
            }
            SwarmEvent::ExpiredListenAddr { address, .. } => {
                self.own_addresses.remove_listening(&address);
                self.advertise_addresses();
            }
            SwarmEvent::ListenerClosed { addresses, reason, .. } => {
                tracing::error!(
                    target: "swarm", ?addresses, ?reason,
                    "a listener closed: peers can no longer connect at these addresses"
                );
                for address in &addresses {
                    self.own_addresses.remove_listening(address);
                }
                self.advertise_addresses();
            }
            SwarmEvent::ListenerError { error, .. } => {
                // Most likely the process is out of file descriptors. The error then repeats ten times a second, so log
                // it only once.
                if self.shared.counters.failed_accepts.get() == 0 {
                    tracing::warn!(
                        target: "swarm",
                        %error,
                        "cannot accept a connection; most likely the process has too many files open. \
                         Further failures are not logged"
                    );
                }
                self.shared.counters.failed_accepts.increase();
            }
            SwarmEvent::NewExternalAddrCandidate { address }
            | SwarmEvent::ExternalAddrConfirmed { address } => {
                self.own_addresses.add_observed(address);
                self.advertise_addresses();
            }
            _ => {}
        }
    }

    fn on_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Identify(event) => self.on_identify(event),
            BehaviourEvent::Gossip(event) => self.on_gossip(event),
            BehaviourEvent::Lan(kad::Event::OutboundQueryProgressed { id, result, step, .. }) => {
                self.on_lookup(Table::Lan, id, result, step.last);
            }
            BehaviourEvent::Wan(kad::Event::OutboundQueryProgressed { id, result, step, .. }) => {
                self.on_lookup(Table::Wan, id, result, step.last);
            }
            BehaviourEvent::Ping(ping::Event { peer, connection, result: Err(failure) })
                if is_silence(&failure)
                    && !self.shared.state.lock().links.is_receiving(&peer, connection) =>
            {
                // libp2p reports a ping failure only after two consecutive misses, so treat the connection as dead.
                self.swarm.close_connection(connection);
            }
            BehaviourEvent::Ping(ping::Event { peer, connection, result: Ok(took) }) => {
                self.shared.state.lock().links.on_ping(peer, connection, took)
            }
            BehaviourEvent::Dcutr(dcutr::Event { remote_peer_id: peer, result }) => match result {
                Ok(_) => {
                    tracing::info!(
                        target: "swarm", %peer,
                        "replaced a relayed connection to a peer with a direct connection"
                    );
                    self.shared.counters.punched_holes.increase();
                }
                Err(error) => {
                    tracing::debug!(target: "swarm", %peer, %error, "hole punching failed: the connection to the peer still goes through a relay")
                }
            },
            BehaviourEvent::Autonat(autonat::Event::StatusChanged { new, .. }) => self.on_reachability(&new),
            _ => {}
        }
    }

    /// Handles a change of NAT status. A publicly reachable peer acts as a WAN DHT server and grants reservations, as
    /// in Go. An unreachable peer makes reservations.
    fn on_reachability(&mut self, status: &NatStatus) {
        let reachable = status.is_public();
        tracing::info!(
            target: "swarm", reachable,
            "this peer's reachability from the internet (AutoNAT status) has changed"
        );
        let behaviour = self.swarm.behaviour_mut();
        behaviour.wan.set_mode(Some(if reachable { kad::Mode::Server } else { kad::Mode::Client }));
        self.shared.state.lock().is_public = reachable;
        self.reservations.are_needed = *status == NatStatus::Private;
        self.advertise_addresses();
    }

    fn on_tick(&mut self, now: Instant) {
        self.trim(now);
        self.maintain_paths(now);
        self.on_dialling_tick(now);
        self.reserve(now);
        self.check_topics(now);
        self.resend_metrics_if_due();
    }

    /// Syncs the swarm's blocklist with `State::forgotten`: disconnects and blocks removed peers, and unblocks
    /// readmitted peers.
    fn apply_forgotten(&mut self) {
        let forgotten = self.shared.state.lock().forgotten.clone();
        let behaviour = self.swarm.behaviour_mut();
        let allowed: Vec<PeerId> = behaviour
            .blocked
            .blocked_peers()
            .iter()
            .filter(|peer| !forgotten.contains(peer))
            .copied()
            .collect();
        for peer in allowed {
            behaviour.blocked.unblock_peer(peer);
        }
        let mut blocked = Vec::new();
        for peer in forgotten {
            if behaviour.blocked.block_peer(peer) {
                behaviour.lan.remove_peer(&peer);
                behaviour.wan.remove_peer(&peer);
                blocked.push(peer);
            }
        }
        for peer in blocked {
            self.finish_dialling(peer, Err(cluster_core::ports::swarm::ConnectError::Forgotten { peer }));
        }
        self.save_peers();
    }

    /// Advertises this peer's addresses after a change.
    fn advertise_addresses(&mut self) {
        self.own_addresses.set_relayed(self.reservations.addresses());
        let advertised = self.own_addresses.advertised();
        {
            let mut state = self.shared.state.lock();
            state.listening = self.own_addresses.listening().to_vec();
            state.observed = self.own_addresses.only_observed();
            state.advertised.clone_from(&advertised);
        }
        self.shared.addresses_changed.send_replace(());
        let before: HashSet<Multiaddr> = self.swarm.external_addresses().cloned().collect();
        let after: HashSet<Multiaddr> = advertised.iter().cloned().collect();
        if before == after {
            return;
        }
        for address in before.difference(&after) {
            self.swarm.remove_external_address(address);
        }
        for address in after.difference(&before) {
            self.swarm.add_external_address(address.clone());
            // DCUtR uses only external address *candidates* for hole punching, and ignores confirmed external
            // addresses, so report this address as a candidate too.
            let candidate = FromSwarm::NewExternalAddrCandidate(NewExternalAddrCandidate { addr: address });
            self.swarm.behaviour_mut().dcutr.on_swarm_event(candidate);
        }
        let peers: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        self.swarm.behaviour_mut().identify.push(peers);
    }

    fn save_peers(&mut self) {
        self.peerstore.request(None);
    }
}

fn peerstore_text(shared: &Shared) -> String {
    let state = shared.state.lock();
    peerstore::format(&state.book, &shared.own, &state.domains.peerstore_lines())
}

/// Returns whether a ping failed by timing out, either while opening the stream or while waiting for the reply.
fn is_silence(failure: &ping::Failure) -> bool {
    match failure {
        ping::Failure::Timeout => true,
        ping::Failure::Other { error } => error
            .downcast_ref::<std::io::Error>()
            .is_some_and(|error| error.kind() == std::io::ErrorKind::TimedOut),
        ping::Failure::Unsupported => false,
    }
}
