//! A test peer that can send arbitrary bytes on any protocol, and never replies to requests.

use super::{GossipRecorder, Heard, Identity, config, flood, metric_bytes, metric_of, read_metric, victim};
use anyhow::{Context, Result};
use cluster_core::{
    PeerId,
    metric::UnixNanos,
    ports::{Broadcast, Network},
};
use cluster_net::{
    BITSWAP_PROTOCOLS, BoxedStream, Host, HostParts, InboundStreams, OWN_RPC_PROTOCOL, OpenStreams,
    RPC_PROTOCOL, SwarmConfig,
};
use cluster_runtime::{Tasks, now};
use futures_util::{AsyncReadExt, AsyncWriteExt};
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{io, sync::Arc, time::Duration};

const GO_RPC: &[StreamProtocol] = &[RPC_PROTOCOL];
const OWN_RPC: &[StreamProtocol] = &[OWN_RPC_PROTOCOL];

/// How long to keep a stream open after writing, so that the peer under test can read the data.
const SEEN_OFF: Duration = Duration::from_millis(200);

/// Lifetime of the `ping` metric that [`RawPeer::become_member`] broadcasts.
const PING_TTL: Duration = Duration::from_secs(600);

/// A test peer that can send arbitrary bytes on any protocol. It keeps inbound streams open but never reads them.
pub struct RawPeer {
    host: Host,
    victim: PeerId,
    recorder: Arc<GossipRecorder>,
    _tasks: Tasks,
}

/// A standard libp2p protocol, as opposed to one specific to IPFS Cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basic {
    /// The DHT (Kademlia).
    Kad,
    /// Identify push: a peer sends information about itself without a request.
    IdentifyPush,
    /// Gossipsub. Unlike [`RawPeer::broadcast_heads`], this also allows messages that are not correctly signed.
    Gossip,
}

impl Basic {
    fn protocols(self) -> &'static [StreamProtocol] {
        const KAD: &[StreamProtocol] = &[StreamProtocol::new("/ipfs/lan/kad/1.0.0")];
        const PUSH: &[StreamProtocol] = &[StreamProtocol::new("/ipfs/id/push/1.0.0")];
        const GOSSIP: &[StreamProtocol] = &[StreamProtocol::new("/meshsub/1.1.0")];
        match self {
            Self::Kad => KAD,
            Self::IdentifyPush => PUSH,
            Self::Gossip => GOSSIP,
        }
    }
}

/// A stream to the victim. Dropping this value resets the stream.
pub struct RawStream(BoxedStream);

impl RawPeer {
    /// Number of protocols that [`RawPeer::open`] can open: the two RPC protocols, followed by the bitswap versions.
    pub const PROTOCOLS: usize = 2 + BITSWAP_PROTOCOLS.len();

    /// The index to pass to [`RawPeer::open`] for the RPC protocol of Go IPFS Cluster.
    pub const CALLS: usize = 0;

    /// The index to pass to [`RawPeer::open`] for the first bitswap protocol.
    pub const BLOCKS: usize = 2;

    /// Starts a peer and connects it to the victim (the peer under test), whose `address` ends in `/p2p/<id>`. `secret`
    /// is the cluster secret in hex. Returns once the victim is subscribed to this peer's gossip.
    ///
    /// # Errors
    /// If the two peers cannot connect.
    pub async fn meet(secret: &str, address: &str) -> Result<Self> {
        Self::meet_as(Identity::random(), secret, address).await
    }

    /// As [`RawPeer::meet`], but with the given identity, which the victim may already know.
    ///
    /// # Errors
    /// As [`RawPeer::meet`].
    pub async fn meet_as(identity: Identity, secret: &str, address: &str) -> Result<Self> {
        Self::meet_with(config(secret, identity)?, address).await
    }

    /// As [`RawPeer::meet`], but announces no address. A crowd that did would connect to each other, and starve the test's thread.
    ///
    /// # Errors
    /// As [`RawPeer::meet`].
    pub async fn meet_unannounced(secret: &str, address: &str) -> Result<Self> {
        let no_announce = vec!["/ip4/127.0.0.0/ipcidr/8".parse()?];
        Self::meet_with(SwarmConfig { no_announce, ..config(secret, Identity::random())? }, address).await
    }

    async fn meet_with(config: SwarmConfig, address: &str) -> Result<Self> {
        let (victim, address) = victim(address)?;
        let this = Self::start(config, victim).await?;
        this.recorder.meet(&this.host, address).await?;
        Ok(this)
    }

    /// Connects without a secret, as anybody can to the host on the public IPFS network.
    ///
    /// # Errors
    /// As [`RawPeer::meet`].
    pub async fn meet_as_stranger(address: &str) -> Result<Self> {
        let (victim, address) = victim(address)?;
        let this =
            Self::start(SwarmConfig::on_loopback(Identity::random().into_keypair(), None), victim).await?;
        this.host.connect(victim, vec![address]).await?;
        Ok(this)
    }

    /// Returns this peer's ID.
    pub fn id(&self) -> PeerId {
        self.host.local_peer()
    }

    async fn start(config: SwarmConfig, victim: PeerId) -> Result<Self> {
        let tasks = Tasks::new();
        let recorder = GossipRecorder::of(victim);
        let parts = HostParts {
            trusted: Arc::new(|_| true),
            listener: recorder.clone(),
            inbound: Arc::new(Keeper::default()),
            tasks: tasks.clone(),
            decode_metric: read_metric,
            encode_metric: metric_bytes,
        };
        let host = Host::start(config, parts).await?;
        Ok(Self { host, victim, recorder, _tasks: tasks })
    }

    /// Opens a stream to the victim. `protocol` is an index less than [`RawPeer::PROTOCOLS`].
    ///
    /// # Errors
    /// If the victim refuses, or too many streams are open.
    pub async fn open(&self, protocol: usize) -> Result<RawStream> {
        let protocols = match protocol {
            0 => GO_RPC,
            1 => OWN_RPC,
            _ => BITSWAP_PROTOCOLS.get(protocol - 2..=protocol - 2).context("there is no such protocol")?,
        };
        let (_, stream) = self.host.open(self.victim, protocols).await?;
        Ok(RawStream(stream))
    }

    /// Opens a stream of the public DHT.
    ///
    /// # Errors
    /// If the victim does not serve it.
    pub async fn open_dht(&self) -> Result<RawStream> {
        const DHT: &[StreamProtocol] = &[StreamProtocol::new("/ipfs/kad/1.0.0")];
        Ok(RawStream(self.host.open(self.victim, DHT).await?.1))
    }

    /// Opens a stream for a standard libp2p protocol, sends `bytes`, and closes the write half.
    ///
    /// # Errors
    /// If the victim refuses the stream or resets it.
    pub async fn say_on(&self, protocol: Basic, bytes: &[u8]) -> Result<()> {
        let (_, mut stream) = self.host.open(self.victim, protocol.protocols()).await?;
        stream.write_all(bytes).await?;
        stream.close().await?;
        // Give the victim time to read the bytes. The victim may keep its side open, so this wait has a limit.
        let _ = tokio::time::timeout(SEEN_OFF, stream.read_to_end(&mut Vec::new())).await;
        Ok(())
    }

    /// Makes an RPC call as a Go peer does, and returns the whole reply. `protocol` is an index, as in
    /// [`RawPeer::open`]. Set `streams` for a streaming method: the write half is then closed before reading the reply
    /// rather than afterwards.
    ///
    /// # Errors
    /// If the victim refuses the stream, or ends it in the middle of the answer.
    pub async fn call(&self, protocol: usize, bytes: &[u8], streams: bool) -> Result<Vec<u8>> {
        let mut stream = self.open(protocol).await?.0;
        stream.write_all(bytes).await?;
        stream.flush().await?;
        if streams {
            stream.close().await?;
        }
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await?;
        if !streams {
            stream.close().await?;
        }
        Ok(answer)
    }

    /// Publishes `count` messages on the heads topic as fast as possible. `payload(n)` supplies the body of message
    /// `n`, which may be invalid.
    pub async fn broadcast_heads(&self, count: u64, payload: impl Fn(u64) -> Vec<u8>) {
        let publish = |number| self.host.publish_heads(payload(number));
        flood(count, || self.host.counters().dropped_publishes.get(), publish).await;
    }

    /// Does the same as [`RawPeer::broadcast_heads`], but on the topic for metrics.
    pub async fn broadcast_metrics(&self, count: u64, payload: impl Fn(u64) -> Vec<u8>) {
        flood(
            count,
            || self.host.counters().dropped_publishes.get(),
            |number| self.host.publish_metric(&metric_of(self.victim, payload(number))),
        )
        .await;
    }

    /// Closes all connections, so that another test peer can reuse this identity. The victim sends its gossip
    /// subscriptions only on the first connection from a peer ID, so a second, concurrent connection would miss them.
    pub async fn leave(self) {
        self.host.stop().await;
    }

    /// Returns the gossip messages received so far, with their authors, in order of arrival.
    pub fn heard(&self) -> Vec<(PeerId, Heard)> {
        self.recorder.heard()
    }

    /// Broadcasts a long-lived `ping` metric, so that the victim counts this peer as a cluster member.
    pub async fn become_member(&self) {
        let mut ping = b"\x85\xa1n\xa4ping\xa1p\xda\x00\x26".to_vec();
        ping.extend_from_slice(&self.host.local_peer().to_bytes());
        ping.extend_from_slice(b"\xa1v\xa0\xa1e\xd3");
        let expires = UnixNanos::from_millis(now().plus(PING_TTL));
        ping.extend_from_slice(&expires.0.to_be_bytes());
        ping.extend_from_slice(b"\xa1d\xc3");
        self.broadcast_metrics(1, |_| ping.clone()).await;
    }
}

impl RawStream {
    /// Sends bytes.
    ///
    /// # Errors
    /// If the victim has reset the stream.
    pub async fn say(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all(bytes).await?;
        self.0.flush().await
    }

    /// Reads exactly enough bytes to fill the buffer.
    ///
    /// # Errors
    /// If the stream ends before the buffer is full.
    pub async fn read_exact(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.0.read_exact(buffer).await
    }

    /// Reads until the victim closes or resets the stream, and returns the number of bytes read.
    pub async fn until_end(&mut self) -> usize {
        let mut all = 0;
        let mut buffer = [0; 4096];
        loop {
            match self.0.read(&mut buffer).await {
                Ok(0) | Err(_) => return all,
                Ok(count) => all += count,
            }
        }
    }
}

/// Keeps incoming streams open and never reads them.
#[derive(Default)]
struct Keeper(Mutex<Vec<BoxedStream>>);

impl InboundStreams for Keeper {
    fn protocols(&self) -> &'static [StreamProtocol] {
        cluster_net::STREAM_PROTOCOLS
    }

    fn on_stream(&self, _: PeerId, _: StreamProtocol, stream: BoxedStream) {
        self.0.lock().push(stream);
    }
}
