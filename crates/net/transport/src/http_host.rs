//! A separate libp2p host that carries HTTP over streams (reference/rest-api.md#over-libp2p). A server accepts
//! streams from anybody who connects; a client opens them. The host is separate from the private swarm, but may use
//! the same secret.
#![expect(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` handles the events of behaviours that have none"
)]

use crate::{
    layers::{self, EncryptionError, MAX_PER_PEER, TransportParts},
    link_error::LinkError,
    secrets::Secrets,
};
use cluster_core::{ClusterSecret, Multiaddr, PeerId, keyring::Keyring, ports::BoxFuture};
use cluster_net_common::{
    open_streams::{BoxedStream, OpenError},
    streams::{InboundStreams, Opened, Streams},
};
use cluster_runtime::{OnEnd, Tasks};
use futures_util::StreamExt;
use libp2p::{
    StreamProtocol, Transport, connection_limits, identify,
    identity::Keypair,
    ping, relay,
    swarm::{
        Config, DialError, NetworkBehaviour, SwarmEvent,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::sync::{mpsc, oneshot};

/// The protocol; each stream carries one HTTP/1.1 connection.
const HTTP_PROTOCOL: StreamProtocol = StreamProtocol::new("/libp2p-http");

const PROTOCOLS: &[StreamProtocol] = &[HTTP_PROTOCOL];

/// Limit on the incoming connections from all peers together. Further ones are refused.
const MAX_CONNECTIONS: u32 = 256;

/// Capacity of the queue of requests to open a stream. Callers wait while it is full.
const COMMAND_QUEUE: usize = 64;

/// Timeout for dialling one address.
const DIAL_LIMIT: Duration = Duration::from_secs(10);

/// Time between two pings. They keep data flowing, so that TCP notices when the other side has vanished, and the
/// connection closes.
const PING_EVERY: Duration = Duration::from_secs(15);

/// Timeout for flushing and closing connections at shutdown.
const CLOSE_LIMIT: Duration = Duration::from_secs(2);

/// The HTTP host's identity and listen addresses.
pub struct HttpHostConfig {
    /// The host's keypair, from which its peer ID is derived.
    pub keypair: Keypair,
    /// The secret of the private network that the host is in, if any.
    pub secret: Option<ClusterSecret>,
    /// Where to listen. Empty for a host that only opens streams.
    pub listen: Vec<Multiaddr>,
}

/// Why the host did not start.
#[derive(Debug, thiserror::Error)]
pub enum HttpHostError {
    /// The host cannot listen on its address.
    #[error("cannot listen on {address}: {cause}; check api.restapi.libp2p_listen_multiaddress")]
    Listen {
        /// The address.
        address: Multiaddr,
        /// The underlying error message.
        cause: String,
    },
    /// The transport cannot be set up.
    #[error(transparent)]
    Encryption(#[from] EncryptionError),
}

/// A running host. It stops when the task group that it was started in stops.
#[derive(Debug, Clone)]
pub struct HttpHost {
    commands: mpsc::Sender<Open>,
    id: PeerId,
    addresses: Vec<Multiaddr>,
    has_connected: Arc<AtomicBool>,
}

/// A request for a stream.
#[derive(Debug)]
struct Open {
    peer: PeerId,
    address: Multiaddr,
    protocols: &'static [StreamProtocol],
    reply: oneshot::Sender<Opened>,
}

#[derive(NetworkBehaviour)]
struct HttpBehaviour {
    limits: connection_limits::Behaviour,
    streams: Streams,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    /// For an invitation from a peer behind a router. One dial needs none of what the swarm's own client adds.
    relay_client: relay::client::Behaviour,
}

/// The inbound stream handler for client-only hosts. It accepts no streams.
struct NoInbound;

impl InboundStreams for NoInbound {
    fn protocols(&self) -> &'static [StreamProtocol] {
        &[]
    }

    fn on_stream(&self, _: PeerId, _: StreamProtocol, _: BoxedStream) {}
}

/// A callback that accepts an inbound stream, or returns `false` if the server is at capacity. It runs on the
/// connection's task, so it must not block.
pub type TakeStream = Arc<dyn Fn(BoxedStream) -> bool + Send + Sync>;

/// Hands incoming streams to the HTTP server.
struct ToServer(TakeStream);

impl InboundStreams for ToServer {
    fn protocols(&self) -> &'static [StreamProtocol] {
        PROTOCOLS
    }

    fn on_stream(&self, peer: PeerId, _: StreamProtocol, stream: BoxedStream) {
        if !(self.0)(stream) {
            tracing::debug!(
                target: "restapi", %peer,
                "dropped an API connection made over libp2p: too many connections are waiting to be served"
            );
        }
    }
}

impl HttpHost {
    /// Starts a host that serves HTTP by passing each inbound stream to `take`. Streams that `take`
    /// refuses are dropped. Returns once the host is listening.
    ///
    /// # Errors
    /// When the host cannot listen on an address. The error says on which.
    pub async fn serve(
        config: HttpHostConfig,
        take: TakeStream,
        tasks: &Tasks,
    ) -> Result<Self, HttpHostError> {
        Self::start(config, Arc::new(ToServer(take)), tasks).await
    }

    /// Starts a host that only opens streams, under a new identity. It runs until the process ends.
    ///
    /// # Errors
    /// When the transport cannot be set up.
    pub async fn client(secret: Option<ClusterSecret>) -> Result<Self, HttpHostError> {
        let config = HttpHostConfig { keypair: Keypair::generate_ed25519(), secret, listen: Vec::new() };
        Self::start(config, Arc::new(NoInbound), &Tasks::new()).await
    }

    fn start(
        config: HttpHostConfig,
        inbound: Arc<dyn InboundStreams>,
        tasks: &Tasks,
    ) -> BoxFuture<'_, Result<Self, HttpHostError>> {
        // Not an `async fn`: that would be compiled, with much of libp2p, again in each crate that calls it.
        Box::pin(async move {
            let HttpHostConfig { keypair, secret, listen } = config;
            let id = keypair.public().to_peer_id();
            let (circuits, relay_client) = relay::client::new(id);
            let secrets = secret.map(|secret| Secrets::new(Arc::new(Keyring::fixed(secret))));
            let transport = layers::build(TransportParts {
                circuits: circuits.map(|circuit, _| Box::pin(circuit) as BoxedStream).boxed(),
                keypair: &keypair,
                secrets,
                dial_timeout: DIAL_LIMIT,
                sockets: Arc::default(),
                all_streams: Arc::default(),
            })?;
            let limits = connection_limits::ConnectionLimits::default()
                .with_max_established_per_peer(Some(MAX_PER_PEER))
                .with_max_established_incoming(Some(MAX_CONNECTIONS))
                .with_max_pending_incoming(Some(MAX_CONNECTIONS));
            let identify =
                identify::Config::new("/ipfs/0.1.0".to_owned(), keypair.public()).with_cache_size(0);
            let behaviour = HttpBehaviour {
                limits: connection_limits::Behaviour::new(limits),
                streams: Streams::new(inbound, Arc::new(())),
                identify: identify::Behaviour::new(identify),
                ping: ping::Behaviour::new(ping::Config::new().with_interval(PING_EVERY)),
                relay_client,
            };
            let settings = Config::with_tokio_executor();
            let mut swarm = libp2p::Swarm::new(transport, behaviour, id, settings);
            let failed = |address: &Multiaddr, cause: String| HttpHostError::Listen {
                address: address.clone(),
                cause,
            };
            for address in &listen {
                swarm.listen_on(address.clone()).map_err(|error| failed(address, error.to_string()))?;
            }
            let mut addresses = Vec::new();
            while addresses.len() < listen.len() {
                match swarm.select_next_some().await {
                    SwarmEvent::NewListenAddr { address, .. } => addresses.push(address),
                    SwarmEvent::ListenerClosed { addresses: of_it, reason, .. } => {
                        let address =
                            of_it.first().or(listen.first()).cloned().unwrap_or_else(Multiaddr::empty);
                        let cause = reason
                            .err()
                            .map_or_else(|| "the listener was closed".to_owned(), |error| error.to_string());
                        return Err(failed(&address, cause));
                    }
                    _ => {}
                }
            }
            let (commands, requests) = mpsc::channel(COMMAND_QUEUE);
            let stop = tasks.stopping();
            let has_connected = Arc::<AtomicBool>::default();
            let mut worker =
                Worker { swarm, requests, waiting: HashMap::new(), has_connected: has_connected.clone() };
            tasks.spawn("libp2p http", OnEnd::Nothing, async move {
                stop.run_until_cancelled(worker.run()).await;
                // Without a limit, a peer that reads nothing could keep the host from stopping.
                let _ = tokio::time::timeout(CLOSE_LIMIT, worker.close()).await;
            });
            Ok(Self { commands, id, addresses, has_connected })
        })
    }

    /// Returns the addresses that the host listens on, each ending in `/p2p/<id>`.
    pub fn addresses(&self) -> Vec<Multiaddr> {
        let with_id = |address: &Multiaddr| address.clone().with(libp2p::multiaddr::Protocol::P2p(self.id));
        self.addresses.iter().map(with_id).collect()
    }

    /// Opens a stream to `peer`, which is at `address`.
    ///
    /// # Errors
    /// When the peer cannot be reached, has another ID, or does not speak the protocol.
    pub async fn open(&self, peer: PeerId, address: Multiaddr) -> Result<BoxedStream, OpenError> {
        Ok(self.open_one_of(peer, address, PROTOCOLS).await?.1)
    }

    /// Opens a stream with the first of `protocols` that `peer` speaks.
    ///
    /// # Errors
    /// As for [`Self::open`].
    pub async fn open_one_of(
        &self,
        peer: PeerId,
        address: Multiaddr,
        protocols: &'static [StreamProtocol],
    ) -> Opened {
        let (reply, answer) = oneshot::channel();
        self.commands
            .send(Open { peer, address, protocols, reply })
            .await
            .map_err(|_| OpenError::Stopping)?;
        answer.await.map_err(|_| OpenError::Stopping)?
    }

    /// Returns the ID of this host.
    pub fn id(&self) -> PeerId {
        self.id
    }

    /// Returns whether a handshake has ever succeeded.
    pub fn has_connected(&self) -> bool {
        self.has_connected.load(Relaxed)
    }
}

struct Worker {
    swarm: libp2p::Swarm<HttpBehaviour>,
    requests: mpsc::Receiver<Open>,
    /// The callers waiting to open a stream once the dial to their peer completes.
    waiting: HashMap<PeerId, Vec<Open>>,
    has_connected: Arc<AtomicBool>,
}

impl Worker {
    async fn run(&mut self) {
        loop {
            tokio::select! {
                Some(request) = self.requests.recv() => self.on_request(request),
                event = self.swarm.select_next_some() => self.on_event(event),
            }
        }
    }

    /// Closes all connections gracefully. Just dropping them would lose buffered stream data.
    async fn close(&mut self) {
        let peers: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in peers {
            // An error means that the peer is no longer connected.
            let _ = self.swarm.disconnect_peer_id(peer);
        }
        while self.swarm.connected_peers().next().is_some() {
            self.swarm.select_next_some().await;
        }
    }

    fn on_request(&mut self, request: Open) {
        let peer = request.peer;
        let address = request.address.clone();
        if self.swarm.is_connected(&peer) {
            self.swarm.behaviour_mut().streams.open(peer, request.protocols, request.reply);
            return;
        }
        self.waiting.entry(peer).or_default().push(request);
        let dial = DialOpts::peer_id(peer)
            .condition(PeerCondition::DisconnectedAndNotDialing)
            .addresses(vec![address])
            .build();
        match self.swarm.dial(dial) {
            Ok(()) | Err(DialError::DialPeerConditionFalse(_)) => {}
            Err(error) => self.give_up(&peer, &error),
        }
    }

    fn on_event(&mut self, event: SwarmEvent<HttpBehaviourEvent>) {
        match event {
            SwarmEvent::ConnectionEstablished { peer_id, .. } => {
                self.has_connected.store(true, Relaxed);
                for Open { protocols, reply, .. } in self.waiting.remove(&peer_id).unwrap_or_default() {
                    self.swarm.behaviour_mut().streams.open(peer_id, protocols, reply);
                }
            }
            SwarmEvent::OutgoingConnectionError { peer_id: Some(peer), error, .. } => {
                self.give_up(&peer, &error);
            }
            _ => {}
        }
    }

    fn give_up(&mut self, peer: &PeerId, error: &DialError) {
        let link = match error {
            DialError::Transport(failures) => failures.iter().find_map(|(_, error)| LinkError::of(error)),
            _ => None,
        };
        let error = match link {
            Some(LinkError::OtherSecret) => OpenError::OtherSecret,
            _ => OpenError::NotConnected(link.map_or_else(|| error.to_string(), LinkError::to_string)),
        };
        for Open { reply, .. } in self.waiting.remove(peer).unwrap_or_default() {
            // This fails if the caller has stopped waiting.
            let _ = reply.send(Err(error.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::io::{AsyncReadExt, AsyncWriteExt};

    fn config(secret: Option<[u8; 32]>) -> HttpHostConfig {
        HttpHostConfig {
            keypair: Keypair::generate_ed25519(),
            secret: secret.map(ClusterSecret::from_bytes),
            listen: vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()],
        }
    }

    #[tokio::test]
    async fn a_stream_carries_bytes_both_ways_with_and_without_a_secret() {
        for secret in [None, Some([7; 32])] {
            let tasks = Tasks::new();
            let (sender, mut streams) = mpsc::channel(4);
            let take = Arc::new(move |stream| sender.try_send(stream).is_ok());
            let server = HttpHost::serve(config(secret), take, &tasks).await.unwrap();
            let client = HttpHost::client(secret.map(ClusterSecret::from_bytes)).await.unwrap();
            let address = server.addresses[0].clone();
            let echo = async {
                for _ in 0..2 {
                    let mut stream = streams.recv().await.unwrap();
                    let mut bytes = [0; 4];
                    stream.read_exact(&mut bytes).await.unwrap();
                    stream.write_all(&bytes).await.unwrap();
                    stream.close().await.unwrap();
                }
            };
            let talk = async {
                for text in [b"ping", b"pong"] {
                    let mut stream = client.open(server.id, address.clone()).await.unwrap();
                    stream.write_all(text).await.unwrap();
                    let mut answer = Vec::new();
                    stream.read_to_end(&mut answer).await.unwrap();
                    assert_eq!(answer, text);
                }
            };
            tokio::join!(echo, talk);
            tasks.stop(Duration::from_secs(5)).await;
        }
    }

    #[tokio::test]
    async fn a_stream_to_an_absent_or_another_peer_is_an_error() {
        let tasks = Tasks::new();
        let server = HttpHost::serve(config(None), Arc::new(|_| false), &tasks).await.unwrap();
        let client = HttpHost::client(None).await.unwrap();
        let other = PeerId::random();
        let error = client.open(other, server.addresses[0].clone()).await.unwrap_err();
        assert!(matches!(error, OpenError::NotConnected(_)), "{error}");
        let nobody = client.open(other, cluster_testkit::swarm_host::reserved_address()).await.unwrap_err();
        assert!(matches!(nobody, OpenError::NotConnected(_)), "{nobody}");
        tasks.stop(Duration::from_secs(5)).await;
    }
}
