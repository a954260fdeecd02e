//! The task that drives the libp2p swarm of the public host.

use super::{
    Command, Host, OwnAddresses,
    behaviour::{Behaviour, BehaviourEvent},
    connections::{Connection, Connections},
    of_stranger,
    reach::Reach,
    transport,
};
use crate::{PublicConfig, PublicError, holdings::Offered};
use cluster_core::{ErrorChain, Multiaddr, PeerId, ports::swarm::PeerEvent};
use cluster_names::FoundPeer;
use cluster_net_common::{
    addresses::{ip, is_public, is_relayed, split},
    bitswap::{BITSWAP_PROTOCOLS, Bitswap},
    descriptors,
    own_port::check_free,
};
use futures_util::StreamExt;
use libp2p::{
    Swarm, TransportError,
    autonat::{self, NatStatus},
    core::{ConnectedPoint, transport::ListenerId},
    identify,
    identity::Keypair,
    multiaddr::Protocol,
    ping, relay,
    swarm::{
        self, ConnectionId, FromSwarm, NetworkBehaviour, NewExternalAddrCandidate, SwarmEvent,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use std::{
    collections::{HashMap, VecDeque},
    num::NonZeroU8,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, interval},
};
use tokio_util::sync::CancellationToken;

/// How many relays the host uses while it needs them.
const RELAYS: usize = 2;

/// How many addresses of one peer are dialled at once.
const ADDRESSES_AT_ONCE: NonZeroU8 = NonZeroU8::MIN.saturating_add(3);

/// How many streams of one connection may be negotiating their protocol.
const MAX_NEGOTIATING: usize = 32;

const TICK: Duration = Duration::from_secs(2);

/// Those who wait for a connection to one peer. The addresses of the first are being dialled.
#[derive(Default)]
struct Dial {
    connection: Option<ConnectionId>,
    waiting: VecDeque<(Vec<Multiaddr>, oneshot::Sender<()>)>,
}

pub(crate) struct Worker {
    pub(crate) host: Host,
    pub(crate) bitswap: Bitswap,
    swarm: Swarm<Behaviour>,
    commands: mpsc::Receiver<Command>,
    connections: Connections,
    max_connections: usize,
    dials: HashMap<PeerId, Dial>,
    kept: Vec<PeerId>,
    reach: Reach,
    /// Connected peers that offer to relay, and have not been tried since they said so.
    possible_relays: HashMap<PeerId, Multiaddr>,
    relays: HashMap<ListenerId, PeerId>,
}

impl Worker {
    /// Binds the ports. Must be called on the runtime on which the worker will run.
    pub(crate) fn new(
        key: &Keypair,
        config: &PublicConfig,
        offered: Offered,
        stop: CancellationToken,
    ) -> Result<Self, PublicError> {
        let (host, commands) = Host::new(key.public().to_peer_id());
        let bitswap =
            Bitswap::among_strangers(Arc::new(host.clone()), Arc::new(offered), config.upload_max, stop);
        // Strangers must leave most descriptors to the stores, the APIs and the cluster.
        let descriptors = usize::try_from(descriptors::raise_limit() / 8).unwrap_or(usize::MAX);
        let max_connections = config.max_connections.min(descriptors);
        let (transport, relay) = transport::build(key, &host.vouched)?;
        let behaviour = Behaviour::new(key, config, max_connections, relay, bitswap.clone());
        let settings = swarm::Config::with_tokio_executor()
            .with_dial_concurrency_factor(ADDRESSES_AT_ONCE)
            .with_max_negotiating_inbound_streams(MAX_NEGOTIATING);
        let mut swarm = Swarm::new(transport, behaviour, host.id, settings);
        listen(&mut swarm, &config.listen)?;
        let (listening, mapped, connections, dials, kept, possible_relays, relays) = Default::default();
        let reach =
            Reach { configured: config.announce.clone(), listening, mapped, status: NatStatus::Unknown };
        Ok(Self {
            host,
            bitswap,
            swarm,
            commands,
            connections,
            max_connections,
            dials,
            kept,
            reach,
            possible_relays,
            relays,
        })
    }

    pub(crate) async fn run(mut self) {
        let mut ticks = interval(TICK);
        loop {
            tokio::select! {
                event = self.swarm.select_next_some() => self.on_event(event),
                Some(command) = self.commands.recv() => self.on_command(command),
                _ = ticks.tick() => self.on_tick(),
            }
            // A flood of events must not keep the connections, which share the thread, from running.
            tokio::task::consume_budget().await;
        }
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Connect(peer, reply) if self.host.direct.lock().contains(&peer.id) => _ = reply.send(()),
            Command::Connect(FoundPeer { id, addresses }, reply) => {
                self.dials.entry(id).or_default().waiting.push_back((addresses, reply));
                self.dial_next(id);
            }
            Command::Open(peer, protocols, reply) => {
                // Any stranger can have a stream for Bitswap opened, so there only blocks count as use.
                if protocols != BITSWAP_PROTOCOLS {
                    let all = self.connections.0.values_mut();
                    all.filter(|one| one.peer == peer).for_each(|one| one.used = Some(Instant::now()));
                }
                self.swarm.behaviour_mut().streams.open(peer, protocols, reply);
            }
            Command::Mapped(outside) => {
                let autonat = &mut self.swarm.behaviour_mut().autonat;
                outside.iter().for_each(|address| autonat.probe_address(address.clone()));
                self.reach.mapped = outside;
                self.update_addresses();
            }
            Command::Keep(peers) => self.kept = peers,
        }
    }

    /// Dials for the first who waits for `peer`, unless that is under way.
    fn dial_next(&mut self, peer: PeerId) {
        let Some(dial) = self.dials.get_mut(&peer) else { return };
        while dial.connection.is_none()
            && let Some((addresses, _)) = dial.waiting.front()
        {
            let options = DialOpts::peer_id(peer).addresses(addresses.clone());
            let options = options.condition(PeerCondition::Always).build();
            let connection = options.connection_id();
            match self.swarm.dial(options) {
                Ok(()) => dial.connection = Some(connection),
                Err(_) => _ = dial.waiting.pop_front(),
            }
        }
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
                    self.swarm.behaviour_mut().autonat.remove_server(&peer_id);
                }
            }
            SwarmEvent::OutgoingConnectionError { peer_id: Some(peer), connection_id, error } => {
                tracing::debug!(target: "public", %peer, %error, "cannot connect to a stranger");
                if let Some(dial) = self.dials.get_mut(&peer)
                    && dial.connection.take_if(|ours| *ours == connection_id).is_some()
                    && let Some((failed, _)) = dial.waiting.pop_front()
                {
                    dial.waiting.retain(|(addresses, _)| *addresses != failed);
                    self.dial_next(peer);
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
            BehaviourEvent::Observed(identify::Event::Received { peer_id, connection_id, info }) => {
                self.call_back(connection_id, info.listen_addrs);
                // Only of a peer that this host has dialled is it known that others can reach it too.
                let dialled = self.connections.0.get(&connection_id).filter(|one| !one.is_incoming);
                let Some(dialled) = dialled.filter(|one| is_public(&one.remote)) else { return };
                if info.protocols.contains(&relay::HOP_PROTOCOL_NAME) {
                    self.possible_relays.insert(peer_id, without_peer(&dialled.remote));
                }
                if info.protocols.contains(&autonat::DEFAULT_PROTOCOL_NAME) {
                    self.swarm.behaviour_mut().autonat.add_server(peer_id, None);
                }
            }
            BehaviourEvent::Autonat(autonat::Event::StatusChanged { new, .. }) => {
                self.reach.status = match new {
                    NatStatus::Public(address) => NatStatus::Public(without_peer(&address)),
                    other => other,
                };
                self.update_addresses();
            }
            BehaviourEvent::Ping(ping::Event { connection, result: Err(ping::Failure::Timeout), .. }) => {
                self.swarm.close_connection(connection);
            }
            BehaviourEvent::Dcutr(event) => {
                tracing::debug!(target: "public", peer = %event.remote_peer_id, result = ?event.result, "hole punching");
            }
            _ => {}
        }
    }

    fn on_connected(&mut self, peer: PeerId, id: ConnectionId, endpoint: &ConnectedPoint) {
        let (remote, is_relayed) = (endpoint.get_remote_address().clone(), endpoint.is_relayed());
        let is_incoming = endpoint.is_listener();
        if is_incoming && self.connections.is_crowded(&remote) {
            self.swarm.close_connection(id);
            return;
        }
        let one = Connection { peer, remote, is_incoming, is_relayed, since: Instant::now(), used: None };
        self.connections.0.insert(id, one);
        if !is_relayed {
            self.host.direct.lock().insert(peer);
            self.dials
                .remove(&peer)
                .into_iter()
                .flat_map(|dial| dial.waiting)
                .for_each(|(_, reply)| _ = reply.send(()));
        }
        // New streams take the newest connection, which must not be one through a relay.
        if self.host.direct.lock().contains(&peer) {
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
    fn call_back(&mut self, id: ConnectionId, listening: Vec<Multiaddr>) {
        let relayed = self.connections.0.get_mut(&id).filter(|one| one.is_relayed && one.is_incoming);
        let Some(one) = relayed.filter(|one| one.used.is_none()) else { return };
        one.used = Some(Instant::now());
        let mut addresses = of_stranger(one.peer, listening.into_iter()).addresses;
        addresses.retain(|address| matches!(address.iter().last(), Some(Protocol::Tcp(_))));
        let options = DialOpts::peer_id(one.peer).addresses(addresses).condition(PeerCondition::Always);
        _ = self.swarm.dial(options.allocate_new_port().build());
    }

    fn trim(&mut self) {
        let of_use = |peer: &PeerId| {
            let is_kept = self.kept.contains(peer) || self.relays.values().any(|relay| relay == peer);
            if is_kept { Some(Instant::now()) } else { self.bitswap.last_block(peer) }
        };
        for id in self.connections.trim(self.max_connections, of_use) {
            self.swarm.close_connection(id);
        }
    }

    fn on_tick(&mut self) {
        self.dials.retain(|_, dial| dial.waiting.iter().any(|(_, reply)| !reply.is_closed()));
        self.trim();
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
            self.swarm.behaviour_mut().observed.identify.push(self.host.peers());
        }
        let listening = self.reach.listening.iter().filter(|address| !is_relayed(address)).cloned().collect();
        self.host.own.send_replace(OwnAddresses { listening, announced });
    }
}

fn without_peer(address: &Multiaddr) -> Multiaddr {
    split(address).map_or_else(|| address.clone(), |(_, place)| place)
}

fn listen(swarm: &mut Swarm<Behaviour>, addresses: &[Multiaddr]) -> Result<(), PublicError> {
    for address in addresses {
        let free = check_free(address).map_err(TransportError::Other);
        let cause = match free.and_then(|()| swarm.listen_on(address.clone())) {
            Ok(_) => continue,
            Err(TransportError::MultiaddrNotSupported(_)) => "it is no address of TCP or QUIC".to_owned(),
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
