//! Starts the host.

use super::{
    bandwidth,
    behaviour::Behaviour,
    config::SwarmConfig,
    descriptors,
    error::SwarmError,
    gossip::{METRICS_TOPIC, heads_topic},
    handle::Host,
    inbound::Inbound,
    mdns,
    parts::HostParts,
    peerstore,
    relay::{CircuitTransport, RelayServer},
    routing,
    shared::Shared,
    worker::Worker,
};
use cluster_core::{Multiaddr, Named, ports::BoxFuture};
use cluster_net_common::own_port::check_free;
use cluster_runtime::OnEnd;
use cluster_transport::{Secrets, TransportParts};
use libp2p::{
    Transport, core::transport::ListenerId, gossipsub::IdentTopic, multiaddr::Protocol,
    swarm::Config as Libp2pConfig,
};
use std::{collections::HashSet, io, net::Ipv6Addr, sync::Arc, time::Duration};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// Capacity of the worker's command queue. When it is full, requests to connect or open a stream fail, and broadcasts
/// are dropped.
const COMMAND_QUEUE: usize = 1024;

/// Maximum number of concurrent protocol negotiations per connection. Excess streams are reset.
const MAX_NEGOTIATING: usize = 128;

/// An effectively infinite idle timeout, so that idle connections stay open.
const NEVER: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

impl Host {
    /// Starts the swarm: listens, and connects to the known peers in the background. Waits until every listener has an
    /// address.
    ///
    /// # Errors
    /// When the host cannot listen on an address, or a part of it cannot be set up. The error says which.
    pub fn start(config: SwarmConfig, parts: HostParts) -> BoxFuture<'static, Result<Self, SwarmError>> {
        // Not an `async fn`: that would be compiled, with much of libp2p, again in each crate that calls it.
        Box::pin(async move {
            if config.keyring.is_none() {
                tracing::warn!(
                    target: "swarm",
                    "no cluster secret is set (setting cluster.secret): anyone who can reach this peer can join the \
                     cluster's network"
                );
            }
            tracing::debug!(target: "swarm", pubsub = ?config.pubsub, "starting peer-to-peer messaging (pubsub)");
            let listen = usable_listen_addresses(&config.listen)?;
            let max_open_files = descriptors::raise_limit();
            let shared = Arc::new(Shared::new(
                config.keypair.public().to_peer_id(),
                config.keyring.clone().map(Secrets::new),
            ));
            let (commands, requests) = mpsc::channel(COMMAND_QUEUE);
            let stop = parts.tasks.stopping().child_token();
            let finished = CancellationToken::new();
            let host = Self {
                shared: shared.clone(),
                commands: commands.clone(),
                encode_metric: parts.encode_metric,
                stop: stop.clone(),
                finished: finished.clone(),
            };
            let (circuits, listener) = CircuitTransport::new(host.clone());
            let transport = cluster_transport::build(TransportParts {
                circuits: circuits.boxed(),
                keypair: &config.keypair,
                secrets: shared.secrets.clone(),
                dial_timeout: config.dial_timeout,
                sockets: shared.counters.sockets.clone(),
                all_streams: shared.counters.bandwidth.counter_of_all(),
            })?;
            let inbound = Arc::new(Inbound {
                relay: Arc::new(RelayServer::new(host.clone(), &config, parts.trusted.clone())),
                circuits: Arc::new(listener),
                others: parts.inbound.clone(),
            });
            let topics = [IdentTopic::new(METRICS_TOPIC), IdentTopic::new(heads_topic(&config.cluster_name))];
            let behaviour =
                Behaviour::new(&config, &topics, inbound, shared.counters.clone(), max_open_files)?;
            let settings = Libp2pConfig::with_tokio_executor()
                .with_idle_connection_timeout(NEVER)
                .with_max_negotiating_inbound_streams(MAX_NEGOTIATING);
            let mut swarm = libp2p::Swarm::new(transport, behaviour, shared.own, settings);
            let required = start_listeners(&mut swarm, &listen)?;
            import_peers(&config, &shared).await;

            let mut worker = Box::new(Worker::new(swarm, requests, host.clone(), &parts, topics, &config));
            worker.listen(required).await?;
            if config.port_mapping {
                let mapping = super::port_mapping::run(shared.clone(), commands.clone(), stop.clone());
                parts.tasks.spawn("port mapping", OnEnd::Nothing, mapping);
            }
            if config.mdns {
                parts.tasks.spawn("mdns", OnEnd::Nothing, mdns::run(shared.clone(), commands, stop));
            }
            parts.tasks.spawn("bandwidth", OnEnd::Nothing, count_bandwidth(shared, host.stop.clone()));
            let group = parts.tasks.stopping();
            parts.tasks.spawn("swarm", OnEnd::Stop, async move {
                worker.run().await;
                drop(worker);
                finished.cancel();
                // The task group treats a task that exits early as a failure. The swarm may be stopped before the group, so
                // keep this task alive until the group is cancelled.
                group.cancelled().await;
            });
            Ok(host)
        })
    }
}

/// Updates the traffic rates until the swarm stops.
async fn count_bandwidth(shared: Arc<Shared>, stop: CancellationToken) {
    let mut ticks = tokio::time::interval(bandwidth::TICK);
    while stop.run_until_cancelled(ticks.tick()).await.is_some() {
        shared.counters.bandwidth.tick();
    }
}

/// Picks the addresses that this host can listen on.
fn usable_listen_addresses(addresses: &[Multiaddr]) -> Result<Vec<Multiaddr>, SwarmError> {
    let (usable, ignored): (Vec<_>, Vec<_>) = addresses.iter().cloned().partition(|address| {
        !routing::is_relayed(address) && address.iter().any(|part| matches!(part, Protocol::Tcp(_)))
    });
    if !ignored.is_empty() {
        tracing::info!(
            target: "swarm", ?ignored,
            "ignoring listen addresses that use an unsupported transport: only TCP and WebSocket are supported"
        );
    }
    if usable.is_empty() {
        return Err(SwarmError::NoListenAddress);
    }
    Ok(usable)
}

/// Starts the listeners, and returns those that must work. The default has the IPv6 wildcard beside an IPv4 address, and
/// must also work on machines without IPv6.
fn start_listeners(
    swarm: &mut libp2p::Swarm<Behaviour>,
    addresses: &[Multiaddr],
) -> Result<HashSet<ListenerId>, SwarmError> {
    let has_ipv4 = addresses.iter().filter_map(routing::ip).any(|ip| ip.is_ipv4());
    // The transport listens with `SO_REUSEPORT`, so it would not notice another peer on the same port. Detect that
    // conflict by first binding the ports without that option.
    let checks = Vec::from_iter(addresses.iter().map(check_free));
    let mut required = HashSet::new();
    for (address, check) in addresses.iter().cloned().zip(checks) {
        let is_optional = has_ipv4 && routing::ip(&address) == Some(Ipv6Addr::UNSPECIFIED.into());
        match check.and_then(|()| swarm.listen_on(address.clone()).map_err(io::Error::other)) {
            Ok(listener) => required.extend((!is_optional).then_some(listener)),
            Err(error) if is_optional => tracing::info!(target: "swarm", %address, %error, "cannot use IPv6"),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                return Err(SwarmError::AddressInUse { address });
            }
            Err(error) => return Err(SwarmError::Listen { address, cause: error.to_string() }),
        }
    }
    Ok(required)
}

/// Reads the known peers: first those of the configuration, then those of the peerstore file.
async fn import_peers(config: &SwarmConfig, shared: &Shared) {
    let stored = match config.peerstore_file.clone() {
        None => Vec::new(),
        Some(path) => {
            let read =
                tokio::task::spawn_blocking(move || peerstore::read(&path).map_err(|error| (path, error)))
                    .await;
            match read {
                Ok(Ok(text)) => {
                    let mut state = shared.state.lock();
                    for domain in peerstore::domains(&text) {
                        state.domains.add(&domain, false);
                    }
                    drop(state);
                    peerstore::parse(&text)
                }
                Ok(Err((path, error))) => {
                    tracing::warn!(
                        target: "swarm",
                        path = %path.display(),
                        %error,
                        "cannot read the peerstore file; starting with the configured peers only"
                    );
                    Vec::new()
                }
                Err(_) => Vec::new(),
            }
        }
    };
    let mut state = shared.state.lock();
    for address in &config.peer_addresses {
        match Named::by(address) {
            Some(Named::Peer(peer)) if peer != shared.own => {
                state.book.add_addresses(peer, std::slice::from_ref(address), 0, true);
            }
            Some(Named::Peer(_)) => {}
            Some(Named::Domain) => _ = state.domains.add(address, true),
            None => {
                tracing::warn!(
                    target: "swarm",
                    %address,
                    "ignoring an entry of cluster.peer_addresses: expected {}", Named::EXPECTED
                );
            }
        }
    }
    for (rank, (peer, address)) in (1..).zip(stored) {
        if peer != shared.own {
            state.book.add_addresses(peer, &[address], rank, false);
        }
    }
}
