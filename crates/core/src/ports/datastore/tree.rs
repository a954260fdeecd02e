//! The trees (sorted keyspaces) that make up a peer's store (internals/state.md#trees).

/// A logical tree: an ordered key-value table. To save memory, an engine may keep several in one physical table.
///
/// The comments below say what a row holds: key → value. `‖` joins the parts of a key, and `()` is an empty value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Tree {
    /// Store-wide metadata, such as the format version and the owning peer's ID, keyed by name.
    Meta = 0,
    /// The pinset: `PinKey` → a version byte followed by the encoded pin.
    Pins = 1,
    /// Index of pins by allocated peer, for the planner. Keys are peer ID ‖ `PinKey`; values are empty. Pins with too many
    /// or too few allocations are also listed under an empty peer ID.
    ByPeer = 2,
    /// Index of pins by expiry time. Keys are time ‖ `PinKey`; values are empty.
    ByExpiry = 3,
    /// Index of pins by name. Keys are name ‖ `PinKey`; values are empty.
    ByName = 4,
    /// Index of pins by metadata. Keys are metadata entry ‖ `PinKey`; values are empty.
    ByMeta = 5,
    /// Index of pins by creation time. Keys are time ‖ `PinKey`; values are empty.
    ByCreated = 6,
    /// `PinKey` → state of the pin on this peer.
    Tracker = 7,
    /// Index of pins by tracker state. Keys are state ‖ `PinKey`; values are empty.
    ByStatus = 8,
    /// Index of the pins awaiting a retry. Keys are retry time ‖ `PinKey`; values are empty.
    ByNextAttempt = 9,
    /// Running totals, such as the number of pins.
    Counters = 10,
    /// Deduplicates retried requests: idempotency key → the request's hash and outcome.
    Requests = 11,
    /// The change feed: batch sequence number → the pin changes committed in that batch.
    Events = 12,
    /// Hash bucket → digests of the CRDT elements and tombstones in that bucket.
    Fingerprint = 13,
    /// `PinKey` ‖ block → the CRDT element's priority, plus its value unless that is already stored in `Pins`.
    Elements = 14,
    /// CRDT tombstones, which mark removed pin versions. Keys are `PinKey` ‖ block ID; a value may hold the
    /// element's stamp.
    Tombstones = 15,
    /// The current heads of the CRDT DAG: block ID → height.
    Heads = 16,
    /// The CRDT blocks already merged into the pinset: block ID → the block's height and origin.
    Merged = 17,
    /// The blocks of the CRDT DAG: block ID → raw block.
    Blocks = 18,
    /// DAG blocks still to be fetched, and the unfinished walks (traversals from a head) that need them. Also the row of
    /// an unfinished reconciliation.
    Frontier = 19,
    /// `PinKey` → local operation not yet packed into a CRDT delta.
    Pending = 20,
    /// Raft: index → log entry.
    RaftLog = 21,
    /// Raft: vote, applied index, snapshot position.
    RaftState = 22,
    /// The beginning of a `PinKey` → digests of the CRDT elements and tombstones whose keys begin so.
    Ranges = 23,
    /// The tables: the name of a row → its version. Also their floors.
    Tables = 24,
    /// Digests and indexes of the tables.
    TableIndex = 25,
}

impl Tree {
    /// All trees, ordered by discriminant.
    pub const ALL: [Self; 26] = [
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
        Self::Ranges,
        Self::Tables,
        Self::TableIndex,
    ];

    /// Returns the number that identifies this tree on disk. These numbers must never change.
    pub fn number(self) -> u8 {
        self as u8
    }
}
