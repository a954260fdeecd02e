//! The history of a pinset with the Merkle-CRDT, and its pruning (reference/history.md).

use super::{BoxFuture, datastore::StoreError, rpc::CallError};
use crate::{PeerId, UnixMillis};

/// Key of the row that the tree `Frontier` has from the beginning of a reconciliation until one is complete.
pub const UNFINISHED_KEY: &[u8] = b"r";

/// How far a reconciliation is, in rows of the other peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Progress {
    /// The rows that have arrived, or were found to be here already.
    pub done: u64,
    /// All rows.
    pub total: u64,
}

/// What this peer keeps of the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Past {
    /// Number of stored blocks.
    pub blocks: u64,
    /// Their sizes, added up.
    pub block_bytes: u64,
    /// Number of blocks of which only the ID is stored.
    pub block_ids: u64,
    /// Number of heads. A pruning keeps their blocks.
    pub heads: u64,
    /// Number of tombstones.
    pub tombstones: u64,
    /// When the history was last pruned.
    pub pruned_at: Option<UnixMillis>,
    /// Whether a pruning is still deleting rows, or giving their space back.
    pub is_pruning: bool,
    /// How far the unfinished reconciliation is.
    pub reconciling: Option<Progress>,
}

/// What another peer says of its history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerHistory {
    /// Whether it has completed the last pruning that this peer knows of.
    pub has_pruned: bool,
    /// Whether it is still receiving the pinset.
    pub is_catching_up: bool,
}

/// Why the history was not pruned.
#[derive(Debug, thiserror::Error)]
pub enum PruneError {
    /// A peer has not confirmed in time that it has all of this peer's blocks.
    #[error("the peer {0} lacks changes that this peer has")]
    Behind(Box<PeerId>),
    /// This peer is reconciling or pruning already.
    #[error("this peer is still catching up or pruning: try again when `cluster-ctl history` shows neither")]
    Busy,
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The history of the Merkle-CRDT.
pub trait History: Send + Sync + 'static {
    /// Reads what this peer keeps.
    fn past(&self) -> BoxFuture<'_, Result<Past, StoreError>>;

    /// Asks `peer` about its history. If it trusts this peer, that also makes it take over this peer's last pruning.
    fn history_of(&self, peer: PeerId) -> BoxFuture<'_, Result<PeerHistory, CallError>>;

    /// Waits until this peer has stored all blocks that `peer` has now, and its last pruning. Returns false if that takes more
    /// than 2 s.
    fn catch_up_with(&self, peer: PeerId) -> BoxFuture<'_, Result<bool, CallError>>;

    /// Encodes this peer's heads and its last pruning, once they cover all that it has acknowledged or merged so far. `None` if
    /// [`History::is_whole`] or [`History::pack_all`] fails.
    fn settled_heads(&self) -> BoxFuture<'_, Result<Option<Vec<u8>>, StoreError>>;

    /// Like [`History::catch_up_with`], without a call: `peer` has sent its [`History::settled_heads`].
    fn catch_up_to(&self, peer: PeerId, heads: Vec<u8>) -> BoxFuture<'_, Result<bool, CallError>>;

    /// Waits for some seconds at most until `peer` has all blocks that this peer has now.
    fn let_catch_up(&self, peer: PeerId) -> BoxFuture<'_, ()>;

    /// Waits until the blocks that are known to be missing now have arrived. Returns false if that takes more than 2 s,
    /// or a reconciliation is unfinished.
    fn is_whole(&self) -> BoxFuture<'_, Result<bool, StoreError>>;

    /// Stops fetching the blocks that are missing now. The changes that have arrived stay in the pinset.
    fn give_up_missing_blocks(&self) -> BoxFuture<'_, ()>;

    /// Puts all changes that were acknowledged so far into blocks, whatever `batching` says. Returns whether that worked.
    fn pack_all(&self) -> BoxFuture<'_, Result<bool, StoreError>>;

    /// Waits until one of `peers` has stored all blocks that this peer has now. Returns false if that takes more than 5 s.
    /// If this peer finds that it was put back to a snapshot, it first publishes its latest pins again.
    fn hand_over(&self, peers: Vec<PeerId>) -> BoxFuture<'_, Result<bool, StoreError>>;

    /// Like [`History::hand_over`], but the blocks then count as delivered, and are never published again. Call it only
    /// while no writer is awaited: that one may have pruned what this peer wrote before a return to a snapshot.
    fn note_delivery(&self, peers: Vec<PeerId>) -> BoxFuture<'_, Result<bool, StoreError>>;

    /// Returns whether this peer has written blocks that no [`History::note_delivery`] has covered.
    fn has_undelivered(&self) -> BoxFuture<'_, Result<bool, StoreError>>;

    /// Prunes the history up to this peer's present heads, once it and all `writers` have each other's. Returns when that is durable;
    /// the rows are deleted afterwards.
    fn prune(&self, writers: Vec<PeerId>) -> BoxFuture<'_, Result<(), PruneError>>;
}

/// Why a peer holds up the pruning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldUp {
    /// It runs Go IPFS Cluster, which can only replay blocks.
    NeedsHistory,
    /// It is trusted, and does not answer.
    Away,
    /// It is trusted, and still receiving the pinset.
    CatchingUp,
}

impl HoldUp {
    /// Says what is wrong with the peer, and what to do.
    pub fn explanation(self) -> &'static str {
        match self {
            Self::NeedsHistory => {
                "needs the whole history, because it runs Go IPFS Cluster: migrate it, or remove \
                 it with `peers rm --forget`"
            }
            Self::Away => {
                "is trusted and does not answer: start it, remove it with `peers rm --forget`, or prune with --force"
            }
            Self::CatchingUp => "is still receiving the pinset: wait for it, or prune with --force",
        }
    }
}

/// A peer with its display name, which is empty if it has not been heard.
pub type NamedPeer = (PeerId, String);

/// The history of the cluster, as one peer sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HistoryReport {
    /// What this peer keeps.
    pub past: Past,
    /// The peers that hold up a pruning.
    pub held_up_by: Vec<(NamedPeer, HoldUp)>,
    /// The running peers that have not completed the last pruning, this one included.
    pub pruning_on: Vec<NamedPeer>,
}

/// How to prune.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PruneOptions {
    /// Only find out whether it would be refused.
    pub is_dry_run: bool,
    /// Do not wait for trusted peers that are away or behind.
    pub is_forced: bool,
}
