//! Test peers that know the cluster's secret. Some attack a real peer, others only repeat what real peers send. The
//! real peer that a test peer connects to is called the victim.

mod forger;
mod identity;
mod player;
mod raw_peer;
mod session;

pub use forger::Forger;
pub use identity::Identity;
pub use player::{Player, Requests};
pub use raw_peer::{Basic, RawPeer, RawStream};
pub use session::{Call, Session};

use anyhow::{Context, Result};
use cluster_core::{
    ClusterSecret, Metric, Multiaddr, PeerId,
    metric::UnixNanos,
    ports::{
        Network, SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
};
use cluster_net::{PubsubConfig, SwarmConfig};
use libp2p::multiaddr::Protocol;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::sync::Notify;

/// The default cluster name.
const CLUSTER_NAME: &str = "ipfs-cluster";

/// Timeout for connecting to the peer under test and receiving its gossip subscriptions.
const MEET_LIMIT: Duration = Duration::from_mins(1);

/// Number of messages to publish in a row before pausing to let the send queue drain.
const BURST: u64 = 50;

/// The length of the pause after [`BURST`] messages.
const DELAY: Duration = Duration::from_millis(2);

/// Returns the gossip topic on which a cluster with the default name announces its heads.
pub fn heads_topic() -> String {
    cluster_net::heads_topic(CLUSTER_NAME)
}

/// Publishes as fast as possible until `count` messages have been sent, not counting messages dropped because the send
/// queue was full.
async fn flood(count: u64, dropped: impl Fn() -> u64, publish: impl Fn(u64)) {
    let before = dropped();
    let mut published = 0;
    while published < count + (dropped() - before) {
        for _ in 0..BURST {
            publish(published);
            published += 1;
        }
        tokio::time::sleep(DELAY).await;
    }
}

/// Returns the settings of a test peer on loopback.
fn config(secret: &str, identity: Identity) -> Result<SwarmConfig> {
    Ok(SwarmConfig {
        pubsub: PubsubConfig { heartbeat_interval: Duration::from_millis(200), ..PubsubConfig::default() },
        dial_timeout: Duration::from_secs(10),
        cluster_name: CLUSTER_NAME.to_owned(),
        agent_version: "hostile/1".to_owned(),
        ..SwarmConfig::on_loopback(identity.into_keypair(), Some(ClusterSecret::parse_hex(secret)?))
    })
}

/// Splits the victim's address into its peer ID and the part before `/p2p/<id>`.
fn victim(address: &str) -> Result<(PeerId, Multiaddr)> {
    let mut address: Multiaddr = address.parse()?;
    match address.pop() {
        Some(Protocol::P2p(peer)) => Ok((peer, address)),
        _ => None.context("the address does not end in a peer's ID"),
    }
}

/// Wraps raw bytes in a `Metric`, because the host accepts only that type for the metrics topic. The host's encoder,
/// [`metric_bytes`], unwraps the bytes again, so they are sent unchanged.
fn metric_of(peer: PeerId, bytes: Vec<u8>) -> Metric {
    Metric {
        name: String::new(),
        peer,
        value: bytes.into_iter().map(char::from).collect(),
        expires: UnixNanos(0),
        valid: true,
        weight: 0,
        partitionable: false,
        received_at: UnixNanos(0),
    }
}

/// Extracts the raw bytes that [`metric_of`] wrapped.
fn metric_bytes(metric: &Metric) -> Vec<u8> {
    metric.value.chars().map(|byte| byte as u8).collect()
}

/// Wraps a received metric message with [`metric_of`]. Only the peer ID is decoded; it follows `KEY` and a two-byte
/// length (internals/wire-protocol.md#metric-messages).
fn read_metric(bytes: &[u8]) -> Option<Metric> {
    const KEY: &[u8] = b"\xa1p\xda";
    let at = bytes.windows(KEY.len()).position(|window| window == KEY)? + KEY.len();
    let (length, rest) = bytes.get(at..)?.split_first_chunk::<2>()?;
    let peer = rest.get(..usize::from(u16::from_be_bytes(*length)))?;
    Some(metric_of(PeerId::from_bytes(peer).ok()?, bytes.to_vec()))
}

/// The raw payload of a received gossip message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Heard {
    /// The payload of a message that announces DAG heads.
    Heads(Vec<u8>),
    /// The payload of a metric message.
    Metric(Vec<u8>),
}

/// How many messages are recorded. Later ones are ignored, so that a flood does not fill the memory.
const MAX_HEARD: usize = 100_000;

/// Records incoming gossip messages without forwarding them, and signals when `victim` subscribes to metrics.
struct GossipRecorder {
    victim: PeerId,
    listens: Notify,
    heard: Mutex<Vec<(PeerId, Heard)>>,
}

impl GossipRecorder {
    fn of(victim: PeerId) -> Arc<Self> {
        Arc::new(Self { victim, listens: Notify::new(), heard: Mutex::default() })
    }

    /// Connects to the victim, and waits until it has subscribed to the metrics topic.
    async fn meet(&self, network: &dyn Network, address: Multiaddr) -> Result<()> {
        let met = async {
            network.connect(self.victim, vec![address]).await?;
            self.listens.notified().await;
            Ok(())
        };
        tokio::time::timeout(MEET_LIMIT, met)
            .await
            .context("the victim did not connect and subscribe in time")?
    }

    /// Returns the messages recorded so far, in order.
    fn heard(&self) -> Vec<(PeerId, Heard)> {
        self.heard.lock().clone()
    }

    fn note(&self, author: PeerId, what: Heard) -> Verdict {
        let mut heard = self.heard.lock();
        if heard.len() < MAX_HEARD {
            heard.push((author, what));
        }
        Verdict::Ignore
    }
}

impl SwarmListener for GossipRecorder {
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        self.note(author, Heard::Heads(payload.to_vec()))
    }

    fn on_metric(&self, metric: Metric) -> Verdict {
        self.note(metric.peer, Heard::Metric(metric_bytes(&metric)))
    }

    fn on_peer(&self, event: PeerEvent) {
        if event == PeerEvent::ListensToMetrics(self.victim) {
            self.listens.notify_one();
        }
    }
}
