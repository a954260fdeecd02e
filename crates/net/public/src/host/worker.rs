//! The task that drives the libp2p swarm of the public host.

use super::{
    Command, Host, Inbox, OwnAddresses,
    autonat::{self, AutoNat},
    behaviour::{Behaviour, BehaviourEvent, Inbound},
    connections::{Connection, Connections},
    dials::Dials,
    of_stranger,
    reach::{Reach, Witness},
    transport,
    web_socket::WebSockets,
};
use crate::{PublicConfig, PublicError, dht};
use cluster_core::{
    ErrorChain, Multiaddr, PeerId,
    ports::{Introduction, PublicConnection, swarm::PeerEvent},
    rate_limit::OncePer,
};
use cluster_net_common::{
    addresses::{ip, is_public, is_relayed, without_peer},
    bitswap::{BITSWAP_PROTOCOLS, Bitswap},
    own_port::check_free,
};
use futures_util::StreamExt;
use libp2p::{
    StreamProtocol, Swarm, Transport, TransportError,
    core::{ConnectedPoint, transport::ListenerId},
    identify,
    identity::Keypair,
    memory_connection_limits::MemoryUsageLimitExceeded,
    multiaddr::Protocol,
    ping, relay,
    swarm::{
        self, ConnectionId, FromSwarm, ListenError, NetworkBehaviour, NewExternalAddrCandidate, SwarmEvent,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use std::{
    collections::{HashMap, HashSet},
    num::NonZeroU8,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, interval},
};

/// How many relays the host uses while it needs them.
const RELAYS: usize = 2;

/// How many addresses of one peer are dialled at once.
const ADDRESSES_AT_ONCE: NonZeroU8 = NonZeroU8::MIN.saturating_add(3);

/// How many streams of one connection may be negotiating their protocol.
const MAX_NEGOTIATING: usize = 32;

const TICK: Duration = Duration::from_secs(2);

pub(crate) struct Worker {
    host: Host,
    bitswap: Bitswap,
    dht: Option<Arc<dht::Service>>,
    swarm: Swarm<Behaviour>,
    commands: mpsc::Receiver<Command>,
    connections: Connections,
    max_connections: usize,
    dials: Dials,
    kept: Vec<PeerId>,
    reach: Reach,
    autonat: AutoNat,
    /// The check of an address that is under way, if any.
    checking: JoinSet<(Multiaddr, Option<bool>)>,
    /// Connected peers that offer to relay, and have not been tried since they said so.
    possible_relays: HashMap<PeerId, Multiaddr>,
    relays: HashMap<ListenerId, PeerId>,
    /// The peers that use this host as their relay.
    relayed: HashSet<PeerId>,
    memory_warnings: OncePer,
}

impl Worker {
    /// Binds the ports. Must be called on the runtime on which the worker will run.
    pub(crate) fn new(
        key: &Keypair,
        config: &PublicConfig,
        (host, Inbox(commands, handed_over)): (Host, Inbox),
        bitswap: Bitswap,
        dht: Option<Arc<dht::Service>>,
    ) -> Result<Self, PublicError> {
        let max_connections = config.affordable_connections();
        let (transport, relay) = transport::build(key, &host.vouched, WebSockets::new(handed_over))?;
        let meter = host.meter.clone();
        let transport =
            Transport::boxed(Transport::map(transport, move |(peer, muxer), _| (peer, meter.count(muxer))));
        let autonat = AutoNat::default();
        let inbound = Inbound { bitswap: bitswap.clone(), autonat: autonat.clone(), dht: dht.clone() };
        let behaviour = Behaviour::new(key, config, max_connections, relay, inbound);
        let settings = swarm::Config::with_tokio_executor()
            .with_dial_concurrency_factor(ADDRESSES_AT_ONCE)
            .with_max_negotiating_inbound_streams(MAX_NEGOTIATING);
        let mut swarm = Swarm::new(transport, behaviour, host.id, settings);
        listen(&mut swarm, &config.listen)?;
        let (connections, dials, kept, checking, possible_relays, relays, relayed) = Default::default();
        let mut worker = Self {
            host,
            bitswap,
            dht,
            swarm,
            commands,
            connections,
            max_connections,
            dials,
            kept,
            reach: Reach::new(config.announce.clone()),
            autonat,
            checking,
            possible_relays,
            relays,
            relayed,
            memory_warnings: OncePer::new(Duration::from_mins(1)),
        };
        worker.update_addresses();
        Ok(worker)
    }

    pub(crate) async fn run(mut self) {
        let mut ticks = interval(TICK);
        loop {
            tokio::select! {
                event = self.swarm.select_next_some() => self.on_event(event),
                Some(command) = self.commands.recv() => self.on_command(command),
                Some(Ok((address, is_reached))) = self.checking.join_next() => {
                    tracing::debug!(target: "public", %address, ?is_reached, "another peer was asked to dial an address");
                    is_reached.into_iter().for_each(|is_reached| self.reach.on_checked(&address, is_reached));
                    self.check_next();
                }
                _ = ticks.tick() => self.on_tick(),
            }
            // A flood of events must not keep the connections, which share the thread, from running.
            tokio::task::consume_budget().await;
        }
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Connect(peer, reply) if self.host.direct.lock().contains_key(&peer.id) => {
                _ = reply.send(Ok(()))
            }
            Command::Connect(peer, reply) => self.dials.add(&mut self.swarm, peer, reply),
            Command::Open(peer, protocols, reply) => {
                // Any stranger can have a stream for Bitswap opened, so there only blocks count as use.
                if protocols != BITSWAP_PROTOCOLS {
                    let all = self.connections.0.values_mut();
                    all.filter(|one| one.peer == peer).for_each(|one| one.used = Some(Instant::now()));
                }
                self.swarm.behaviour_mut().streams.open(peer, protocols, reply);
            }
            Command::Mapped(outside) => {
                self.reach.mapped = outside;
                self.update_addresses();
            }
            Command::Secure(addresses) => {
                self.reach.set_secure(addresses);
                self.update_addresses();
            }
            Command::Keep(peers) => self.kept = peers,
        }
    }

    /// Has an address checked, if one is due and no check is under way.
    fn check_next(&mut self) {
        if self.checking.is_empty()
            && let Some((address, witness)) = self.reach.next_check(|peer| self.swarm.is_connected(peer))
        {
            let autonat = self.autonat.clone();
            let host = self.host.clone();
            self.checking
                .spawn(async move { (address.clone(), autonat.check(&host, &witness, &address).await) });
        }
        self.update_addresses();
    }

    fn on_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::ConnectionEstablished {
                peer_id, connection_id, endpoint, num_established, ..
            } => {
                if num_established.get() == 1 {
                    self.bitswap.on_peer(&PeerEvent::Connected(peer_id));
                }
                self.on_connected(peer_id, connection_id, &endpoint);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, num_established, .. } => {
                self.connections.0.remove(&connection_id);
                if self.connections.of(peer_id).all(|(_, one)| one.is_relayed) {
                    self.host.direct.lock().remove(&peer_id);
                }
                if num_established == 0 {
                    self.bitswap.on_peer(&PeerEvent::Disconnected(peer_id));
                    self.possible_relays.remove(&peer_id);
                    self.relayed.remove(&peer_id);
                }
            }
            SwarmEvent::OutgoingConnectionError { peer_id: Some(peer), connection_id, error } => {
                tracing::debug!(target: "public", %peer, %error, "cannot connect to a stranger");
                self.dials.on_failed(&mut self.swarm, peer, connection_id, &error);
            }
            SwarmEvent::IncomingConnectionError { error: ListenError::Denied { cause }, .. } => {
                if let Some(cause) = cause.downcast_ref::<MemoryUsageLimitExceeded>()
                    && let Some(suppressed) = self.memory_warnings.due(Instant::now().into_std())
                {
                    tracing::warn!(
                        target: "public", %cause, suppressed,
                        "refused a connection from the public network; see cluster.resource_manager.memory_limit_bytes"
                    );
                }
            }
            SwarmEvent::NewListenAddr { address, .. } => {
                // A relay may name any addresses for itself.
                let kept = if is_relayed(&address) {
                    of_stranger(self.host.id, [address].into_iter()).addresses
                } else {
                    vec![address]
                };
                self.reach.listening.retain(|known| !kept.contains(known));
                self.reach.listening.extend(kept);
                self.update_addresses();
            }
            SwarmEvent::ExpiredListenAddr { address, .. } => self.on_not_listening(&[address]),
            SwarmEvent::ListenerClosed { listener_id, addresses, .. } => {
                self.relays.remove(&listener_id);
                self.on_not_listening(&addresses);
            }
            SwarmEvent::ExternalAddrConfirmed { .. } | SwarmEvent::ExternalAddrExpired { .. } => {
                self.update_addresses();
            }
            SwarmEvent::Behaviour(event) => self.on_behaviour(event),
            _ => {}
        }
    }

    fn on_behaviour(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Identify(identify::Event::Received { peer_id, connection_id, info }) => {
                self.on_identified(peer_id, connection_id, info);
            }
            BehaviourEvent::Relaying(relay::Event::ReservationReqAccepted { src_peer_id, .. }) => {
                self.relayed.insert(src_peer_id);
            }
            BehaviourEvent::Ping(ping::Event { connection, result: Err(ping::Failure::Timeout), .. }) => {
                self.swarm.close_connection(connection);
            }
            BehaviourEvent::Ping(ping::Event { peer, result: Ok(latency), .. }) => {
                self.host.direct.lock().entry(peer).and_modify(|known| known.latency = Some(latency));
            }
            BehaviourEvent::Dcutr(event) => {
                tracing::debug!(target: "public", peer = %event.remote_peer_id, result = ?event.result, "hole punching");
            }
            _ => {}
        }
    }

    fn on_identified(&mut self, id: PeerId, connection: ConnectionId, info: identify::Info) {
        let serves = |protocols: &[StreamProtocol]| info.protocols.contains(&protocols[0]);
        let peer = of_stranger(id, info.listen_addrs.into_iter());
        if let Some(known) = self.host.direct.lock().get_mut(&id) {
            known.addresses.clone_from(&peer.addresses);
            known.introduction = Arc::new(Introduction {
                public_key: info.public_key.encode_protobuf(),
                agent: info.agent_version,
                protocols: info.protocols.iter().map(ToString::to_string).collect(),
            });
        }
        if let Some(service) = self.dht.as_ref().filter(|_| serves(dht::PROTOCOL)) {
            service.on_server(peer.clone());
        }
        self.call_back(connection, peer.addresses);
        // Only of a peer that this host has dialled is it known that others can reach it too.
        let dialled = self.connections.0.get(&connection).filter(|one| !one.is_incoming);
        let Some(dialled) = dialled.filter(|one| is_public(&one.remote)) else { return };
        if serves(&[relay::HOP_PROTOCOL_NAME]) {
            self.possible_relays.insert(id, without_peer(&dialled.remote));
        }
        let has_v1 = serves(autonat::V1);
        let has_v2 = serves(autonat::V2);
        self.reach.on_witness(Witness {
            id,
            sees: info.observed_addr.iter().take(3).collect(),
            has_v1,
            has_v2,
        });
    }

    fn on_connected(&mut self, peer: PeerId, id: ConnectionId, endpoint: &ConnectedPoint) {
        let remote = endpoint.get_remote_address().clone();
        let is_relayed = endpoint.is_relayed();
        let is_incoming = endpoint.is_listener();
        if is_incoming && self.connections.is_crowded(&remote) {
            self.swarm.close_connection(id);
            return;
        }
        let (latency, addresses, introduction) = Default::default();
        let stranger =
            PublicConnection { remote: remote.clone(), is_incoming, latency, addresses, introduction };
        // Somebody waits for an outgoing one, so it must not be the first to be trimmed.
        let since = Instant::now();
        let used = (!is_incoming).then(Instant::now);
        let one = Connection { peer, remote, is_incoming, is_relayed, since, used };
        self.connections.0.insert(id, one);
        if !is_relayed {
            self.host.direct.lock().entry(peer).or_insert(stranger);
            self.dials.on_connected(&peer);
        }
        // New streams take the newest connection, which must not be one through a relay.
        if self.host.direct.lock().contains_key(&peer) {
            for (relayed, _) in self.connections.of(peer).filter(|(_, one)| one.is_relayed) {
                self.swarm.close_connection(relayed);
            }
        }
        if self.connections.0.len() > self.max_connections {
            self.trim();
        }
    }

    /// Dials a peer that has come through a relay, once. libp2p's hole punching over TCP fails if that peer is not behind
    /// a NAT itself, because then both sides wait for the other to begin the handshake.
    fn call_back(&mut self, id: ConnectionId, mut addresses: Vec<Multiaddr>) {
        let relayed = self.connections.0.get_mut(&id).filter(|one| one.is_relayed && one.is_incoming);
        let Some(one) = relayed.filter(|one| one.used.is_none()) else { return };
        one.used = Some(Instant::now());
        addresses.retain(|address| matches!(address.iter().last(), Some(Protocol::Tcp(_))));
        let options = DialOpts::peer_id(one.peer).addresses(addresses).condition(PeerCondition::Always);
        _ = self.swarm.dial(options.allocate_new_port().build());
    }

    fn trim(&mut self) {
        let of_use = |peer: &PeerId| {
            let is_kept = self.kept.contains(peer)
                || self.relayed.contains(peer)
                || self.relays.values().any(|relay| relay == peer);
            if is_kept { Some(Instant::now()) } else { self.bitswap.last_block(peer) }
        };
        for id in self.connections.trim(self.max_connections, of_use) {
            self.swarm.close_connection(id);
        }
    }

    fn on_tick(&mut self) {
        self.dials.forget_abandoned();
        self.trim();
        self.check_next();
        if !self.reach.needs_relays() {
            self.relays.keys().for_each(|listener| _ = self.swarm.remove_listener(*listener));
            return;
        }
        while self.relays.len() < RELAYS
            && let Some((relay, address)) = self.possible_relays.extract_if(|_, _| true).next()
        {
            if self.relays.values().all(|used| *used != relay)
                && let Ok(listener) =
                    self.swarm.listen_on(address.with(Protocol::P2p(relay)).with(Protocol::P2pCircuit))
            {
                self.relays.insert(listener, relay);
            }
        }
    }

    fn on_not_listening(&mut self, gone: &[Multiaddr]) {
        self.reach.listening.retain(|known| gone.iter().all(|address| without_peer(address) != *known));
        self.update_addresses();
    }

    /// Makes the addresses that identify names, and those of the handle, what [`Reach`] says.
    fn update_addresses(&mut self) {
        let announced = self.reach.announced();
        let external: Vec<_> = self.swarm.external_addresses().cloned().collect();
        external
            .iter()
            .filter(|old| !announced.contains(old))
            .for_each(|old| self.swarm.remove_external_address(old));
        for new in announced.iter().filter(|new| !external.contains(new)) {
            self.swarm.add_external_address(new.clone());
            let candidate = FromSwarm::NewExternalAddrCandidate(NewExternalAddrCandidate { addr: new });
            self.swarm.behaviour_mut().dcutr.on_swarm_event(candidate);
        }
        let before = self.host.announced().addresses;
        if announced != before {
            for address in announced.iter().filter(|new| !before.contains(new)) {
                tracing::info!(target: "public", %address, "announcing an address on the public IPFS network");
            }
            self.swarm.behaviour_mut().identify.push(self.host.peers());
        }
        let listening = self.reach.listening.iter().filter(|address| !is_relayed(address)).cloned().collect();
        let checked =
            self.reach.checked().map(|(address, is_reached)| (address.clone(), is_reached)).collect();
        let own = OwnAddresses { listening, announced, checked, is_direct: !self.reach.needs_relays() };
        if own.is_direct != self.host.is_direct()
            && let Some(relaying) = self.swarm.behaviour_mut().relaying.as_mut()
        {
            relaying.set_status(Some(if own.is_direct {
                relay::Status::Enable
            } else {
                relay::Status::Disable
            }));
        }
        if own != *self.host.own.borrow() {
            self.host.own.send_replace(own);
        }
    }
}

fn listen(swarm: &mut Swarm<Behaviour>, addresses: &[Multiaddr]) -> Result<(), PublicError> {
    for address in addresses {
        let free = check_free(address).map_err(TransportError::Other);
        let cause = match free.and_then(|()| swarm.listen_on(address.clone())) {
            Ok(_) => continue,
            Err(TransportError::MultiaddrNotSupported(_)) => {
                "it is no address of TCP, QUIC or WebSocket".to_owned()
            }
            Err(TransportError::Other(error)) => ErrorChain(&error).to_string(),
        };
        // The defaults name IPv6, which not every machine has.
        if ip(address).is_some_and(|ip| ip.is_ipv6() && ip.is_unspecified()) && addresses.len() > 1 {
            tracing::warn!(target: "public", %address, %cause, "cannot listen for the public IPFS network on IPv6");
        } else {
            return Err(PublicError::Listen { address: address.clone(), cause });
        }
    }
    Ok(())
}
