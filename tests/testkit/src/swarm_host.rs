//! Runs libp2p hosts of the private swarm on loopback, and records the events that they receive.
#![allow(clippy::unwrap_used)]

use crate::ports::{free_ports, loopback};
use cluster_core::{
    ClusterSecret, Metric, Multiaddr, PeerId,
    metric::UnixNanos,
    ports::{
        Network, SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
};
use cluster_net::{
    BoxedStream, HostParts, InboundStreams, OWN_RPC_PROTOCOL, PubsubConfig, RPC_PROTOCOL, SwarmConfig,
};
use cluster_runtime::Tasks;
use futures_util::{AsyncReadExt, AsyncWriteExt};
use libp2p::{StreamProtocol, identity::Keypair, multiaddr::Protocol};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::{runtime::Handle, sync::Notify};

/// How long a test waits for one event.
pub const LIMIT: Duration = Duration::from_secs(30);

/// The RPC protocols to offer, with the ipfs-cluster-rs protocol preferred over Go's.
pub const RPC: &[StreamProtocol] = &[OWN_RPC_PROTOCOL, RPC_PROTOCOL];

/// A gossip message or peer event received by a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Heard {
    /// A change in the state of a peer.
    Peer(PeerEvent),
    /// CRDT heads, with their author.
    Heads(PeerId, Vec<u8>),
    /// A metric that passed validation.
    Metric(Metric),
}

/// Records a host's events, and rejects heads messages that start with `bad`.
#[derive(Default)]
pub struct Recorder {
    heard: Mutex<Vec<Heard>>,
    news: Notify,
}

impl Recorder {
    fn note(&self, heard: Heard) {
        self.heard.lock().push(heard);
        self.news.notify_waiters();
    }

    /// Returns the events so far, oldest first.
    pub fn heard(&self) -> Vec<Heard> {
        self.heard.lock().clone()
    }

    /// Waits for a recorded event that satisfies `matches`.
    pub async fn wait(&self, what: &str, matches: impl Fn(&Heard) -> bool) -> Heard {
        let waiting = async {
            loop {
                let news = self.news.notified();
                tokio::pin!(news);
                news.as_mut().enable();
                if let Some(heard) = self.heard().into_iter().find(&matches) {
                    return heard;
                }
                news.await;
            }
        };
        match tokio::time::timeout(LIMIT, waiting).await {
            Ok(heard) => heard,
            Err(_) => panic!("not heard: {what}; heard: {:#?}", self.heard()),
        }
    }
}

impl SwarmListener for Recorder {
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        self.note(Heard::Heads(author, payload.to_vec()));
        if payload.starts_with(b"bad") { Verdict::Reject } else { Verdict::Accept }
    }

    fn on_metric(&self, metric: Metric) -> Verdict {
        self.note(Heard::Metric(metric));
        Verdict::Accept
    }

    fn on_peer(&self, event: PeerEvent) {
        self.note(Heard::Peer(event));
    }
}

/// What to do with inbound streams.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OnStream {
    /// Reply with the protocol name and the received bytes.
    Echo,
    /// Keep the stream open without replying.
    Hold,
}

struct Streams {
    on_stream: OnStream,
    protocols: Arc<Mutex<&'static [StreamProtocol]>>,
    held: Mutex<Vec<BoxedStream>>,
    runtime: Handle,
}

impl InboundStreams for Streams {
    fn protocols(&self) -> &'static [StreamProtocol] {
        *self.protocols.lock()
    }

    fn on_stream(&self, _: PeerId, protocol: StreamProtocol, mut stream: BoxedStream) {
        if self.on_stream == OnStream::Hold {
            self.held.lock().push(stream);
            return;
        }
        self.runtime.spawn(async move {
            let mut received = [0; 4];
            if stream.read_exact(&mut received).await.is_ok() {
                _ = stream.write_all(protocol.as_ref().as_bytes()).await;
                _ = stream.write_all(&received).await;
                _ = stream.close().await;
            }
        });
    }
}

/// Encodes a metric in a test-only format: `<peer> <value>`.
fn encode(metric: &Metric) -> Vec<u8> {
    format!("{} {}\n", metric.peer, metric.value).into_bytes()
}

fn decode(bytes: &[u8]) -> Option<Metric> {
    // Like a real decoder, it ignores what follows the metric.
    let (peer, value) =
        std::str::from_utf8(bytes.split(|byte| *byte == b'\n').next()?).ok()?.split_once(' ')?;
    Some(metric(peer.parse().ok()?, value))
}

/// Builds a ping metric of `peer`.
pub fn metric(peer: PeerId, value: &str) -> Metric {
    Metric {
        name: "ping".into(),
        peer,
        value: value.into(),
        expires: UnixNanos(1),
        valid: true,
        weight: 0,
        partitionable: false,
        received_at: UnixNanos(0),
    }
}

/// A running host.
pub struct Host {
    /// The host under test.
    pub swarm: cluster_net::Host,
    /// The events that it received.
    pub heard: Arc<Recorder>,
    /// Its background tasks.
    pub tasks: Tasks,
    /// It trusts all peers but these.
    pub distrusted: Arc<Mutex<Vec<PeerId>>>,
    /// The protocols that it offers.
    pub protocols: Arc<Mutex<&'static [StreamProtocol]>>,
}

/// Returns a cluster secret that repeats one byte.
pub fn secret(byte: u8) -> Option<ClusterSecret> {
    Some(ClusterSecret::from_bytes([byte; 32]))
}

/// Returns the settings of a host with a new identity, on an ephemeral port.
pub fn config() -> SwarmConfig {
    SwarmConfig {
        enable_relay_hop: true,
        pubsub: PubsubConfig { heartbeat_interval: Duration::from_millis(200), ..PubsubConfig::default() },
        ..SwarmConfig::on_loopback(Keypair::generate_ed25519(), secret(7))
    }
}

/// Returns an address that no other test gets, for a host that restarts or a dial that must be refused.
pub fn reserved_address() -> Multiaddr {
    let [port] = free_ports().unwrap();
    loopback(port).parse().unwrap()
}

impl Host {
    /// Starts a host that treats inbound streams as `on_stream` says.
    pub async fn with(config: SwarmConfig, on_stream: OnStream) -> Self {
        let heard = Arc::new(Recorder::default());
        let tasks = Tasks::new();
        let protocols = Arc::new(Mutex::new(cluster_net::STREAM_PROTOCOLS));
        let streams = Streams {
            on_stream,
            protocols: protocols.clone(),
            held: Mutex::default(),
            runtime: Handle::current(),
        };
        let distrusted = Arc::new(Mutex::new(Vec::new()));
        let list = distrusted.clone();
        let parts = HostParts {
            trusted: Arc::new(move |peer| !list.lock().contains(peer)),
            listener: heard.clone(),
            inbound: Arc::new(streams),
            tasks: tasks.clone(),
            decode_metric: decode,
            encode_metric: encode,
        };
        Self {
            swarm: cluster_net::Host::start(config, parts).await.unwrap(),
            heard,
            tasks,
            distrusted,
            protocols,
        }
    }

    /// Starts a host that echoes inbound streams.
    pub async fn start(config: SwarmConfig) -> Self {
        Self::with(config, OnStream::Echo).await
    }

    /// Returns the host's peer ID.
    pub fn id(&self) -> PeerId {
        self.swarm.local_peer()
    }

    /// Returns the first listen address, without `/p2p/<id>`.
    pub fn address(&self) -> Multiaddr {
        self.swarm.listen_addresses()[0].clone()
    }

    /// Returns the TCP port of [`Self::address`].
    pub fn port(&self) -> u16 {
        let port = self.address().iter().find_map(|part| match part {
            Protocol::Tcp(port) => Some(port),
            _ => None,
        });
        port.unwrap()
    }

    /// Connects to `other` and waits until both hosts have identified each other.
    pub async fn meet(&self, other: &Host) {
        self.swarm.connect(other.id(), vec![other.address()]).await.unwrap();
        self.identified(other.id()).await;
        other.identified(self.id()).await;
    }

    /// Waits until this host has identified `peer` as a Rust peer.
    pub async fn identified(&self, peer: PeerId) {
        let event = Heard::Peer(PeerEvent::Identified { peer, is_rust_peer: true });
        self.heard.wait("identified", |heard| *heard == event).await;
    }

    /// Waits until this host sees `other` subscribe to the metrics topic, so that the next metric reaches `other`.
    pub async fn listened_to_by(&self, other: &Host) {
        let event = Heard::Peer(PeerEvent::ListensToMetrics(other.id()));
        self.heard.wait("subscribed", |heard| *heard == event).await;
    }

    /// Waits until the last connection to `peer` has closed.
    pub async fn disconnected(&self, peer: PeerId) {
        let event = Heard::Peer(PeerEvent::Disconnected(peer));
        self.heard.wait("disconnected", |heard| *heard == event).await;
    }
}

/// Writes four bytes on a stream and returns everything that comes back.
pub async fn echo(mut stream: BoxedStream) -> String {
    stream.write_all(b"ping").await.unwrap();
    stream.flush().await.unwrap();
    let mut answer = String::new();
    tokio::time::timeout(LIMIT, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    answer
}
