//! The logical trees of a peer's state (reference/state.md#trees).

/// A logical tree: an ordered key-value table. To save memory, an engine may keep several in one physical table.
///
/// The comments below say what a row holds: key → value. `‖` joins the parts of a key, and `()` is an empty value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Tree {
    /// Name → a fact about the whole store, such as its format or the ID of its peer.
    Meta = 0,
    /// `PinKey` → version byte ‖ the pin.
    Pins = 1,
    /// Peer ‖ `PinKey` → (): the pins allocated to one peer, for repinning.
    ByPeer = 2,
    /// Expiry ‖ `PinKey` → ().
    ByExpiry = 3,
    /// Name ‖ `PinKey` → ().
    ByName = 4,
    /// Metadata ‖ `PinKey` → ().
    ByMeta = 5,
    /// Creation time ‖ `PinKey` → ().
    ByCreated = 6,
    /// `PinKey` → state of the pin on this peer.
    Tracker = 7,
    /// State ‖ `PinKey` → ().
    ByStatus = 8,
    /// Time of the next attempt ‖ `PinKey` → (): only pins that wait for a retry.
    ByNextAttempt = 9,
    /// Name → integer.
    Counters = 10,
    /// Caller's idempotency key → hash of the request, outcome.
    Requests = 11,
    /// Number of a batch → the changes of pins in this batch.
    Events = 12,
    /// Hash bucket → digests of the CRDT elements and tombstones in that bucket.
    Fingerprint = 13,
    /// `PinKey` ‖ block → the CRDT element's priority, plus its value unless that is already stored in `Pins`.
    Elements = 14,
    /// `PinKey` ‖ block → ().
    Tombstones = 15,
    /// Block → height.
    Heads = 16,
    /// Merged block → its height, and how this peer got it.
    Merged = 17,
    /// Block → its bytes.
    Blocks = 18,
    /// DAG blocks still to be fetched, and the unfinished walks (traversals from a head) that need them.
    Frontier = 19,
    /// `PinKey` → local operation not yet packed into a CRDT delta.
    Pending = 20,
    /// Raft: index → log entry.
    RaftLog = 21,
    /// Raft: vote, applied index, snapshot position.
    RaftState = 22,
}

impl Tree {
    /// Every tree, in number order.
    pub const ALL: [Self; 23] = [
        Self::Meta,
        Self::Pins,
        Self::ByPeer,
        Self::ByExpiry,
        Self::ByName,
        Self::ByMeta,
        Self::ByCreated,
        Self::Tracker,
        Self::ByStatus,
        Self::ByNextAttempt,
        Self::Counters,
        Self::Requests,
        Self::Events,
        Self::Fingerprint,
        Self::Elements,
        Self::Tombstones,
        Self::Heads,
        Self::Merged,
        Self::Blocks,
        Self::Frontier,
        Self::Pending,
        Self::RaftLog,
        Self::RaftState,
    ];

    /// Returns the stored number of the tree. It never changes.
    pub fn number(self) -> u8 {
        self as u8
    }
}
