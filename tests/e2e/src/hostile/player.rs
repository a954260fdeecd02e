//! A test peer that replays traffic recorded from a real peer.

use super::{GossipRecorder, Session, config, metric_bytes, metric_of, read_metric, victim};
use anyhow::{Context, Result};
use cluster_consensus::crdt::BlockId;
use cluster_core::{
    Cid, Metric, PeerId,
    metric::UnixNanos,
    ports::{
        BlockSource, Broadcast, SwarmListener,
        swarm::{PeerEvent, Verdict},
    },
};
use cluster_net::{
    BITSWAP_PROTOCOLS, Bitswap, BoxedStream, Host, HostParts, InboundStreams, STREAM_PROTOCOLS,
};
use cluster_runtime::{Tasks, now};
use data_encoding::HEXLOWER;
use futures_util::{AsyncReadExt, AsyncWriteExt};
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

/// TTL of the replayed metrics, counted from the time they are broadcast.
const METRIC_TTL: Duration = Duration::from_secs(600);

/// Timeout for reading an incoming RPC request.
const CALL_LIMIT: Duration = Duration::from_secs(10);

/// Maximum length of an RPC request, in bytes. Longer requests get no reply.
const MAX_CALL: usize = 64 * 1024;

/// The pause between two broadcasts of heads.
const DELAY: Duration = Duration::from_millis(50);

/// A test peer that takes on a recorded peer's identity and replays its metrics, heads, blocks and RPC replies.
pub struct Player {
    host: Host,
    session: Session,
    script: Arc<Script>,
    _tasks: Tasks,
}

/// The recorded replies to play back, and a tally of the requests received during playback.
#[derive(Debug)]
struct Script {
    calls: HashMap<Vec<u8>, Vec<u8>>,
    blocks: HashMap<Cid, Vec<u8>>,
    requests: Mutex<Requests>,
}

/// A tally of the RPC calls and block requests that a [`Player`] has received.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Requests {
    /// Number of RPC calls answered with a recorded reply.
    pub answered: usize,
    /// Number of recorded blocks served.
    pub served: usize,
    /// The RPC requests that had no recorded reply, in hex.
    pub unknown_calls: Vec<String>,
    /// The requested blocks that were missing from the recording.
    pub unknown_blocks: Vec<String>,
}

impl Player {
    /// Starts a player and connects it to the peer at `address`, which ends in `/p2p/<id>`. Returns once that peer is
    /// subscribed to the player's gossip.
    ///
    /// # Errors
    /// If the session is invalid, or the two peers cannot connect.
    pub async fn meet(session: Session, address: &str) -> Result<Self> {
        let (victim, address) = victim(address)?;
        let script = Arc::new(Script::of(&session)?);
        let tasks = Tasks::new();
        let opener = Arc::new(OnceLock::<Host>::new());
        let bitswap = Arc::new(Bitswap::new(opener.clone(), script.clone(), tasks.stopping()));
        let recorder = GossipRecorder::of(victim);
        let parts = HostParts {
            trusted: Arc::new(|_| true),
            listener: Arc::new(EventDispatcher { bitswap: bitswap.clone(), recorder: recorder.clone() }),
            inbound: Arc::new(Streams { bitswap, script: script.clone() }),
            tasks: tasks.clone(),
            decode_metric: read_metric,
            encode_metric: metric_bytes,
        };
        let host = Host::start(config(&session.secret, session.identity()?)?, parts).await?;
        // This cannot fail, because `opener` is set only here.
        let _ = opener.set(host.clone());
        recorder.meet(&host, address).await?;
        Ok(Self { host, session, script, _tasks: tasks })
    }

    /// Broadcasts the recorded metrics, and then the recorded heads in order.
    ///
    /// # Errors
    /// If the session is invalid.
    pub async fn broadcast(&self) -> Result<()> {
        self.publish(&self.session.heads).await
    }

    /// Repeats the metrics and the last heads, as a Go peer does: gossip may lose any message.
    ///
    /// # Errors
    /// If the session is invalid.
    pub async fn rebroadcast(&self) -> Result<()> {
        self.publish(&self.session.heads[self.session.heads.len().saturating_sub(1)..]).await
    }

    async fn publish(&self, heads: &[String]) -> Result<()> {
        for metric in &self.session.metrics {
            let mut metric = bytes(metric)?;
            let expires = UnixNanos::from_millis(now().plus(METRIC_TTL));
            set_expiry(&mut metric, expires).context("a recorded metric does not say when it expires")?;
            self.host.publish_metric(&metric_of(self.host.local_peer(), metric));
        }
        for heads in heads {
            self.host.publish_heads(bytes(heads)?);
            tokio::time::sleep(DELAY).await;
        }
        Ok(())
    }

    /// Returns a tally of the requests received so far.
    pub fn requests(&self) -> Requests {
        self.script.requests.lock().clone()
    }
}

impl Script {
    fn of(session: &Session) -> Result<Self> {
        let calls = session.calls.iter().map(|call| Ok((bytes(&call.call)?, bytes(&call.reply)?)));
        let blocks = session.blocks.iter().map(|block| {
            let block = bytes(block)?;
            Ok((BlockId::of(&block).cid(), block))
        });
        Ok(Self {
            calls: calls.collect::<Result<_>>()?,
            blocks: blocks.collect::<Result<_>>()?,
            requests: Mutex::default(),
        })
    }

    fn count(&self, change: impl FnOnce(&mut Requests)) {
        change(&mut self.requests.lock());
    }

    /// Answers one RPC call with its recorded reply, or resets the stream if no reply was recorded.
    async fn answer(&self, mut stream: BoxedStream) {
        let mut call = Vec::new();
        let mut piece = [0; 4096];
        let reply = async {
            while call.len() < MAX_CALL {
                if let Some(reply) = self.calls.get(&call) {
                    return Some(reply);
                }
                match stream.read(&mut piece).await {
                    Ok(0) | Err(_) => return None,
                    Ok(count) => call.extend_from_slice(&piece[..count]),
                }
            }
            None
        };
        let reply = tokio::time::timeout(CALL_LIMIT, reply).await.ok().flatten();
        let Some(reply) = reply else {
            return self.count(|requests| requests.unknown_calls.push(HEXLOWER.encode(&call)));
        };
        // If the caller closes the stream early, it already has what it wanted, so ignore errors.
        if stream.write_all(reply).await.is_ok() && stream.close().await.is_ok() {
            self.count(|requests| requests.answered += 1);
            // Wait until the caller has closed its side too. If the stream were dropped earlier, the caller might lose
            // the answer.
            let _ = tokio::time::timeout(CALL_LIMIT, stream.read(&mut piece)).await;
        }
    }
}

impl BlockSource for Script {
    fn block(&self, cid: &Cid) -> Option<Vec<u8>> {
        let block = self.blocks.get(cid).cloned();
        self.count(|requests| match block {
            Some(_) => requests.served += 1,
            None => requests.unknown_blocks.push(cid.to_string()),
        });
        block
    }
}

/// Forwards all swarm events to the [`GossipRecorder`], and peer events to bitswap as well.
struct EventDispatcher {
    bitswap: Arc<Bitswap>,
    recorder: Arc<GossipRecorder>,
}

impl SwarmListener for EventDispatcher {
    fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        self.recorder.on_heads(author, payload)
    }

    fn on_metric(&self, metric: Metric) -> Verdict {
        self.recorder.on_metric(metric)
    }

    fn on_peer(&self, event: PeerEvent) {
        self.bitswap.on_peer(&event);
        self.recorder.on_peer(event);
    }
}

/// Routes each incoming stream to bitswap or, for an RPC call, to the [`Script`] of recorded replies.
struct Streams {
    bitswap: Arc<Bitswap>,
    script: Arc<Script>,
}

impl InboundStreams for Streams {
    /// Returns the protocols that a Go peer speaks. Skips the first two, which are specific to ipfs-cluster-rs.
    fn protocols(&self) -> &'static [StreamProtocol] {
        &STREAM_PROTOCOLS[3..]
    }

    fn on_stream(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream) {
        if BITSWAP_PROTOCOLS.contains(&protocol) {
            self.bitswap.on_stream(peer, stream);
        } else {
            let script = self.script.clone();
            tokio::spawn(async move { script.answer(stream).await });
        }
    }
}

fn bytes(hex: &str) -> Result<Vec<u8>> {
    HEXLOWER.decode(hex.as_bytes()).context("the session has bytes that are not hex")
}

/// Overwrites the expiry time in an encoded metric: the eight bytes after `KEY`
/// (internals/wire-protocol.md#metric-messages).
fn set_expiry(metric: &mut [u8], expires: UnixNanos) -> Option<()> {
    const KEY: &[u8] = b"\xa1e\xd3";
    let at = metric.windows(KEY.len()).position(|window| window == KEY)? + KEY.len();
    metric.get_mut(at..at + 8)?.copy_from_slice(&expires.0.to_be_bytes());
    Some(())
}
