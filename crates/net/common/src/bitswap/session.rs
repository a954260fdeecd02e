//! The state that the tasks for one connected peer share.

use super::asks::{Asks, MAX_OPEN};
use cluster_core::PeerId;
use parking_lot::Mutex;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};
use tokio::{
    sync::{Notify, Semaphore},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

/// Maximum number of concurrent inbound streams per peer; excess streams are dropped and counted. Go peers open one
/// stream per response, and do not wait until it is read.
pub(super) const MAX_STREAMS: usize = MAX_OPEN + 32;

/// Per-peer memory budget for inbound messages, in bytes. Small messages are exempt. A message that does not fit waits,
/// and its stream is closed if the wait times out.
const MAX_INBOUND_BYTES: usize = 8 * 1024 * 1024;

/// The Bitswap state for one peer, kept for as long as the peer stays connected.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) peer: PeerId,
    /// Cancelled when the peer disconnects or the exchange stops.
    pub(super) gone: CancellationToken,
    /// Wakes the task that sends our wants to this peer.
    pub(super) wants_ready: Notify,
    /// Wakes the task that answers this peer's wants.
    pub(super) answers_ready: Notify,
    /// Limits the peer's concurrent inbound streams, with one permit per stream.
    pub(super) streams: Arc<Semaphore>,
    /// Limits the memory used by the peer's large inbound messages, with one permit per byte.
    pub(super) bytes: Arc<Semaphore>,
    /// What this peer has asked of a stranger.
    pub(super) asks: Mutex<Asks>,
    /// Limits these wants, with one permit for each.
    pub(super) open_wants: Arc<Semaphore>,
    /// When a block last went to the peer, or a wanted one came from a stranger.
    pub(super) last_block: Mutex<Option<Instant>>,
    is_rust_peer: AtomicBool,
}

impl Session {
    pub(super) fn new(peer: PeerId, gone: CancellationToken) -> Self {
        Self {
            peer,
            gone,
            wants_ready: Notify::new(),
            answers_ready: Notify::new(),
            streams: Arc::new(Semaphore::new(MAX_STREAMS)),
            bytes: Arc::new(Semaphore::new(MAX_INBOUND_BYTES)),
            asks: Mutex::default(),
            open_wants: Arc::new(Semaphore::new(MAX_OPEN)),
            last_block: Mutex::default(),
            is_rust_peer: AtomicBool::new(false),
        }
    }

    /// Says whether the peer is known to run ipfs-cluster-rs.
    pub(super) fn is_rust_peer(&self) -> bool {
        self.is_rust_peer.load(Relaxed)
    }

    /// Records that the peer runs ipfs-cluster-rs.
    pub(super) fn mark_as_rust_peer(&self) {
        self.is_rust_peer.store(true, Relaxed);
    }
}
