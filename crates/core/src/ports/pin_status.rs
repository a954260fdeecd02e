//! The status of a pin, on one peer and on all peers.

use crate::{Pin, TrackerStatus, UnixMillis};
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::sync::Arc;

/// Status of one pin on one peer (reference/objects.md#status-answers, PinInfoShort).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PinStatusOnPeer {
    /// The cluster peer.
    pub peer: PeerId,
    /// Display name of the peer. Shared, like the addresses, because every status of a listing repeats it.
    pub peername: Arc<str>,
    /// ID of the peer's IPFS daemon, when known.
    pub ipfs_peer_id: Option<PeerId>,
    /// Addresses of the peer's IPFS daemon.
    pub ipfs_peer_addresses: Arc<[Multiaddr]>,
    /// The status.
    pub status: TrackerStatus,
    /// When the pin got this status.
    pub timestamp: UnixMillis,
    /// The last error, empty when there is none.
    pub error: String,
    /// Attempts made so far.
    pub attempt_count: u32,
    /// Whether the pin waits in the priority queue, which is served before the normal one.
    pub priority_pin: bool,
    /// If the peer keeps a copy that the pinset no longer asks of it: what that copy waits for. Otherwise empty.
    pub surplus: String,
    /// Size of the content in bytes; 0 if the peer does not know it.
    pub size: u64,
    /// When the peer last read its copy and found it intact.
    pub verified: Option<UnixMillis>,
    /// Set while the peer fetches the content, and after a failure.
    pub activity: Option<Box<PinActivity>>,
}

/// What a peer is doing about a pin that it has not completed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PinActivity {
    /// The running attempt.
    pub fetch: Option<FetchProgress>,
    /// Why the last attempt failed, also during the next one. Empty if none has.
    pub last_error: String,
    /// When it failed. Unknown after `recover`.
    pub failed_at: Option<UnixMillis>,
    /// When the next attempt is due, while the pin waits for it.
    pub next_attempt: Option<UnixMillis>,
}

/// How far a running attempt is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FetchProgress {
    /// The blocks that are there.
    pub blocks: u64,
    /// Their bytes; `None` with Kubo before 0.40.
    pub bytes: Option<u64>,
    /// The size that the root states.
    pub total: Option<u64>,
    /// Bytes a second, over the last few seconds.
    pub rate: Option<u64>,
    /// The peer IDs, gateways and networks that have sent blocks lately.
    pub sources: Vec<String>,
    /// When the last block came, or else when the attempt began.
    pub last_data: UnixMillis,
}

/// Status of one pin on one peer, together with the pin (reference/objects.md#status-answers, PinInfo).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalPinStatus {
    /// The stored pin, or a placeholder with default options if the CID is not in the pinset.
    pub pin: Pin,
    /// When the pin was created. For a CID outside the pinset, the time of the status query.
    pub created: UnixMillis,
    /// The pin's status on the queried peer.
    pub on_peer: PinStatusOnPeer,
}

/// Status of one pin on all peers queried (reference/objects.md#status-answers, GlobalPinInfo).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GlobalPinStatus {
    /// The stored pin, or a placeholder with default options if the CID is not in the pinset.
    pub pin: Pin,
    /// When the pin was created. For a CID outside the pinset, the time of the status query.
    pub created: UnixMillis,
    /// One entry per peer, sorted by textual peer ID.
    pub peers: Vec<PinStatusOnPeer>,
    /// Only for a sharded root. Each of `peers` then has the worst status of its shards.
    pub shards: Option<Box<ShardCounts>>,
}

/// How far the shards of a root are. The manifest counts as one of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShardCounts {
    /// Whether the content is still being cut, so that there will be more.
    pub is_splitting: bool,
    /// Their number.
    pub total: u64,
    /// Their bytes.
    pub bytes: u64,
    /// How many have their minimum of copies.
    pub complete: u64,
    /// The copies of the one that has the fewest.
    pub fewest_copies: u64,
    /// Until all have their minimum, the copies of the whole pin that keeps the content meanwhile.
    pub whole_copies: u64,
    /// How many each peer should hold.
    pub by_peer: Vec<(PeerId, u64)>,
}
