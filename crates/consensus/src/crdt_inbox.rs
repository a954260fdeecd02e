//! The CRDT worker's inbox, which receives other peers' head announcements and connect and disconnect events.
//! From here, `crdt/engine.rs` fetches the announced blocks, and `crdt/merge.rs` turns them into pins.

mod merging;
mod questions;

use crate::crdt::{BlockId, Broadcast};
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, Datastore, HeadsExchange,
        datastore::{StoreError, Tree},
        swarm::Verdict,
    },
};
use merging::Merging;
use parking_lot::Mutex;
use questions::Questions;
pub(crate) use questions::ask;
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::sync::mpsc;

/// Capacity of the worker's queue. Messages that overflow it are dropped and counted. This is mostly harmless: peers
/// reannounce their heads, and connection events are sent again when connections change.
const QUEUE: usize = 1024;

/// Maximum number of heads sent directly to a peer in one message. The recipient learns of any others by gossip, or
/// through the links of the next block that this peer writes.
const MAX_HEADS: usize = 1000;

#[derive(Debug)]
pub(crate) enum CrdtMessage {
    Heads {
        author: PeerId,
        heads: Vec<BlockId>,
    },
    PeerConnected(PeerId),
    /// A trusted peer has a floor that this peer may lack.
    HasPruned(PeerId),
    PeerDisconnected(PeerId),
    SlowPeers(bool),
}

/// The connected peers of this suite that are not trusted. Trust may come later, as to a peer that was invited.
type Untrusted = Arc<Mutex<BTreeSet<PeerId>>>;

/// Sends messages to the worker. Cheap to clone; never blocks.
#[derive(Clone)]
pub struct CrdtInbox {
    queue: mpsc::Sender<CrdtMessage>,
    store: Arc<dyn Datastore>,
    trusted: Arc<dyn Fn(&PeerId) -> bool + Send + Sync>,
    untrusted: Untrusted,
    cluster_name: Arc<str>,
    counts: Arc<Counts>,
    merging: Merging,
    questions: Option<Arc<Questions>>,
}

#[derive(Debug, Default)]
struct Counts {
    /// Number of messages dropped because the queue was full.
    messages: AtomicU64,
    /// Number of head announcements that could not be decoded.
    unreadable: AtomicU64,
    /// Number of announced heads that the engine dropped without fetching them.
    heads: AtomicU64,
}

impl std::fmt::Debug for CrdtInbox {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CrdtInbox").field("counts", &self.counts).finish_non_exhaustive()
    }
}

/// The worker's end of the queue that a [`CrdtInbox`] fills.
pub struct CrdtMessages {
    pub(crate) trusted: Arc<dyn Fn(&PeerId) -> bool + Send + Sync>,
    pub(crate) queue: mpsc::Receiver<CrdtMessage>,
    pub(crate) cluster_name: Arc<str>,
    pub(crate) merging: Merging,
    untrusted: Untrusted,
    counts: Arc<Counts>,
}

impl std::fmt::Debug for CrdtMessages {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CrdtMessages").field("counts", &self.counts).finish_non_exhaustive()
    }
}

impl CrdtMessages {
    /// Returns the peers that have gained trust since they connected.
    pub(crate) fn take_newly_trusted(&self) -> Vec<PeerId> {
        self.untrusted.lock().extract_if(.., |peer| (self.trusted)(peer)).collect()
    }

    /// Tells the [`CrdtInbox`] how many heads the engine has dropped so far.
    pub(crate) fn note_dropped_heads(&self, count: u64) {
        self.counts.heads.store(count, Ordering::Relaxed);
    }
}

impl CrdtInbox {
    /// Creates the inbox and the worker's end of its queue. Takes heads only from peers that `trusted` accepts, and
    /// exchanges heads only with peers of the cluster `cluster_name`.
    pub fn new(
        store: Arc<dyn Datastore>,
        trusted: Arc<dyn Fn(&PeerId) -> bool + Send + Sync>,
        cluster_name: Arc<str>,
    ) -> (Self, CrdtMessages) {
        let (queue, messages) = mpsc::channel(QUEUE);
        let counts = Arc::<Counts>::default();
        let merging = Merging::default();
        let untrusted = Untrusted::default();
        let messages = CrdtMessages {
            untrusted: untrusted.clone(),
            trusted: trusted.clone(),
            queue: messages,
            cluster_name: cluster_name.clone(),
            merging: merging.clone(),
            counts: counts.clone(),
        };
        (Self { queue, store, trusted, untrusted, cluster_name, counts, merging, questions: None }, messages)
    }

    /// Handles a gossiped head announcement: if `author` is trusted and `payload` is well-formed, forwards the heads to
    /// the worker (internals/wire-protocol.md#announced-heads, internals/wire-protocol.md#trust).
    pub fn on_heads(&self, author: PeerId, payload: &[u8]) -> Verdict {
        if !(self.trusted)(&author) {
            return Verdict::Reject;
        }
        let heads = match Broadcast::decode(payload) {
            Ok(Broadcast { heads }) => heads,
            Err(error) => {
                let count = self.counts.unreadable.fetch_add(1, Ordering::Relaxed) + 1;
                // Log only at powers of two, so that a faulty peer cannot flood the log.
                if count.is_power_of_two() {
                    tracing::warn!(
                        target: "crdt", %author, %error, count,
                        "ignored a peer's announcement of pinset changes (CRDT heads): the message is malformed"
                    );
                }
                return Verdict::Reject;
            }
        };
        if self.send(CrdtMessage::Heads { author, heads }) { Verdict::Accept } else { Verdict::Ignore }
    }

    /// Handles heads that a connected peer sent with its new blocks, and with the name of its cluster.
    pub fn on_direct_heads(&self, from: PeerId, payload: &[u8]) {
        if let Some(heads) = of_cluster(&self.cluster_name, payload).filter(|_| (self.trusted)(&from)) {
            self.merging.begin();
            self.on_heads(from, heads);
        }
    }

    /// Reports a connected peer that runs ipfs-cluster-rs. Once it is trusted, the worker exchanges heads with it, and again
    /// after announcing new heads. An untrusted peer can still start an exchange itself.
    pub fn on_rust_peer(&self, peer: PeerId) {
        if (self.trusted)(&peer) {
            self.send(CrdtMessage::PeerConnected(peer));
        } else {
            self.untrusted.lock().insert(peer);
        }
    }

    /// Tells the worker that a peer disconnected.
    pub fn on_disconnected(&self, peer: PeerId) {
        self.untrusted.lock().remove(&peer);
        self.send(CrdtMessage::PeerDisconnected(peer));
    }

    /// Tells the worker whether any connected peer is slow (can process only a few deltas per second).
    pub fn on_slow_peers(&self, connected: bool) {
        self.send(CrdtMessage::SlowPeers(connected));
    }

    /// Returns how many messages and heads were dropped since the start.
    pub fn drops(&self) -> [(&'static str, u64); 2] {
        [
            ("messages to the CRDT dropped", self.counts.messages.load(Ordering::Relaxed)),
            ("heads dropped", self.counts.heads.load(Ordering::Relaxed)),
        ]
    }

    fn send(&self, message: CrdtMessage) -> bool {
        let sent = self.queue.try_send(message);
        // Count a drop only if the queue is full. A closed queue just means that the worker has stopped.
        if let Err(mpsc::error::TrySendError::Full(_)) = &sent {
            self.counts.messages.fetch_add(1, Ordering::Relaxed);
        }
        sent.is_ok()
    }
}

/// Encodes our heads (internals/wire-protocol.md#announced-heads).
pub(crate) fn heads_payload(store: &dyn Datastore) -> Result<Vec<u8>, StoreError> {
    let rows = store.snapshot()?.prefix(Tree::Heads, &[], MAX_HEADS)?;
    let heads = rows.iter().filter_map(|(key, _)| BlockId::from_slice(key)).collect();
    Ok(Broadcast { heads }.encode())
}

/// Prefixes `heads` with the cluster name, for sending directly to a peer. The name is needed because peers of
/// different clusters can call each other if they share a secret. Broadcasts omit it, since each cluster has its own
/// topic.
pub(crate) fn to_cluster(name: &str, heads: &[u8]) -> Vec<u8> {
    [name.as_bytes(), &[0], heads].concat()
}

/// Strips the prefix added by [`to_cluster`]; `None` if the payload is for another cluster.
pub(crate) fn of_cluster<'a>(name: &str, payload: &'a [u8]) -> Option<&'a [u8]> {
    payload.strip_prefix(name.as_bytes())?.strip_prefix(&[0])
}

impl HeadsExchange for CrdtInbox {
    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(async move {
            let Some(theirs) = of_cluster(&self.cluster_name, &payload) else { return Vec::new() };
            self.on_heads(from, theirs);
            let store = self.store.clone();
            let read = cluster_runtime::blocking(move || heads_payload(&*store)).await;
            // Reply without heads when the store fails.
            let heads = read.ok().and_then(Result::ok).unwrap_or_default();
            to_cluster(&self.cluster_name, &heads)
        })
    }

    fn reconcile(&self, from: PeerId, question: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(async move { self.answer(from, &question).await.unwrap_or_default() })
    }

    fn until_merged(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.merging.until_ended())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_that_gains_trust_while_it_is_connected_is_reported_once() {
        let trusted = Arc::new(Mutex::new(false));
        let [stays, leaves] = [(); 2].map(|()| PeerId::random());
        let store = Arc::new(cluster_datastore::MemoryStore::new());
        let is_trusted = trusted.clone();
        let (inbox, messages) = CrdtInbox::new(store, Arc::new(move |_| *is_trusted.lock()), "one".into());
        [stays, leaves].into_iter().for_each(|peer| inbox.on_rust_peer(peer));
        inbox.on_disconnected(leaves);
        assert_eq!(messages.take_newly_trusted(), []);
        *trusted.lock() = true;
        assert_eq!(messages.take_newly_trusted(), [stays]);
        assert_eq!(messages.take_newly_trusted(), []);
    }

    #[test]
    fn heads_are_for_one_cluster() {
        let payload = to_cluster("one", b"heads");
        assert_eq!(of_cluster("one", &payload), Some(&b"heads"[..]));
        assert_eq!(of_cluster("on", &payload), None);
        assert_eq!(of_cluster("one two", &payload), None);
        assert_eq!(of_cluster("one", b"one"), None);
    }
}
