//! Records the traffic of a peer: its streams in the order in which they were opened, and its gossip messages.

use cluster_core::PeerId;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct StreamRecord {
    pub(super) protocol: StreamProtocol,
    /// Whether the stream was opened by this peer rather than by the remote.
    pub(super) by_us: bool,
    pub(super) sent: Vec<u8>,
    pub(super) received: Vec<u8>,
}

#[derive(Clone, PartialEq)]
pub(super) struct GossipMessage {
    pub(super) topic: String,
    pub(super) author: PeerId,
    pub(super) payload: Vec<u8>,
}

/// The recorded traffic of a peer. All clones share it.
#[derive(Clone, Default)]
pub(super) struct Tape(Arc<Mutex<Reel>>);

#[derive(Default)]
struct Reel {
    streams: Vec<StreamRecord>,
    gossip: Vec<GossipMessage>,
}

impl Tape {
    /// Starts the record of a stream and returns its number.
    pub(super) fn begin(&self, protocol: &StreamProtocol, by_us: bool) -> usize {
        let mut reel = self.0.lock();
        let sent = Vec::new();
        let received = Vec::new();
        reel.streams.push(StreamRecord { protocol: protocol.clone(), by_us, sent, received });
        reel.streams.len() - 1
    }

    pub(super) fn on_sent(&self, number: usize, bytes: &[u8]) {
        self.0.lock().streams[number].sent.extend_from_slice(bytes);
    }

    pub(super) fn on_received(&self, number: usize, bytes: &[u8]) {
        self.0.lock().streams[number].received.extend_from_slice(bytes);
    }

    pub(super) fn on_gossip(&self, topic: &str, author: PeerId, payload: &[u8]) {
        let message = GossipMessage { topic: topic.to_owned(), author, payload: payload.to_vec() };
        self.0.lock().gossip.push(message);
    }

    pub(super) fn streams(&self) -> Vec<StreamRecord> {
        self.0.lock().streams.clone()
    }

    pub(super) fn gossip(&self) -> Vec<GossipMessage> {
        self.0.lock().gossip.clone()
    }
}
