//! What goes into the Merkle-CRDT's backend, and what comes out.

use super::{
    BlockId, Floor, PinHistory,
    reconcile::{Entry, Part},
};
use cluster_core::{ports::history::Progress, tables::Change};

/// Determines when accepted pin and unpin operations are *packed*, that is, written to the DAG as a delta.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Packing {
    /// Pack each operation in the same store batch that applies it to the local pinset.
    Immediate,
    /// Pack only on [`CrdtInput::Pack`]. Until then, operations are durable and visible locally, but unknown to other
    /// peers.
    Deferred,
}

/// A command from the CRDT worker to [`CrdtBackend`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CrdtInput {
    /// Repair the DAG by fetching the listed blocks.
    FetchMissing {
        /// Merged blocks whose bytes are gone or damaged.
        lost: Vec<BlockId>,
        /// Blocks that merged blocks link to, but that are neither merged nor being fetched.
        holes: Vec<BlockId>,
    },
    /// Delete the operator's dirty or clean [`Mark`], which has now been acted on.
    ClearMark,
    /// Merge a fetched block: either a block that was recorded as missing, or a new head of another peer.
    Block {
        /// The block's ID.
        id: BlockId,
        /// The encoded block, which hashes to `id`.
        bytes: Vec<u8>,
    },
    /// Take a step of a reconciliation or a pruning, and report [`CrdtOutput::History`] with this number.
    History(u64, Box<HistoryInput>),
    /// Another peer has stored this peer's blocks up to this priority.
    Delivered(u64),
    /// Write the pins of these elements anew, because this peer's run has forked.
    PublishAgain(Vec<Entry>),
    /// Put the pending operations into a delta.
    Pack,
    /// Write a delta that links to the given old blocks and repeats the given removals. This is a no-op locally, but
    /// repairs the pinsets of Go peers: a Go peer fetches a block it skipped only when a new block links to it, and
    /// rechecks a pin it failed to remove only when the removal is repeated.
    Republish(PinHistory),
    /// Change the tables, which are not part of the DAG.
    Tables(Change),
    /// Set the packing mode. Switching to [`Packing::Immediate`] also packs any pending operations.
    SetPacking(Packing),
    /// The initial fetch of the DAG has stalled. Pack the pending operations without waiting for it to finish.
    WalkStalled,
}

/// An instruction or notification for the CRDT worker. It is delivered after the batch is committed, so any blocks that
/// this peer created in the batch are already durable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CrdtOutput {
    /// Announce a new head.
    Announce(BlockId),
    /// Fetch these blocks.
    Fetch(Vec<BlockId>),
    /// Reports the number of pending operations. Also sent once when that number drops to zero.
    Waiting {
        /// Number of accepted operations not yet packed into a delta.
        operations: u64,
        /// Whether packing is on hold during the initial fetch of the DAG. Until that fetch finishes or stalls,
        /// [`CrdtInput::Pack`] has no effect.
        held: bool,
    },
    /// The backend has processed this fetched block, whether or not it could be merged.
    Taken(BlockId),
    /// The backend has processed a [`CrdtInput::History`].
    History {
        /// The number of the input.
        number: u64,
        /// Whether the backend takes the rows of a reconciliation now.
        is_reconciling: bool,
    },
}

/// A step of a reconciliation or a pruning, for the pinset's writer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HistoryInput {
    /// Begin to reconcile: drop the open walks, and merge no blocks until the end. Ignored while there is a cleanup.
    Begin {
        /// The heads of the source.
        heads: Vec<Entry>,
        /// Its greatest priority. What this peer writes from now on is newer than all that is to arrive.
        max_priority: u64,
        /// Number of its rows.
        total: u64,
    },
    /// Merge rows of the source. Ignored, like `Finish`, if anything since `Begin` may have been lost.
    Rows {
        /// What the rows are.
        part: Part,
        /// Rows that this peer may lack.
        arrived: Vec<Entry>,
        /// Elements of this peer that were removed.
        removed: Vec<Entry>,
        /// Those of them that the source may never have seen, because this peer's run has forked.
        forked: Vec<Entry>,
        /// How far the reconciliation is then.
        progress: Progress,
    },
    /// End the reconciliation: the pinset has all that the source had at its beginning.
    Finish {
        /// The floor of the source.
        floor: Floor,
        /// Its heads.
        heads: Vec<Entry>,
        /// The heads of this peer that it had.
        known_heads: Vec<Entry>,
    },
    /// Drop the whole history of a follower, and keep its pins. Each stays until the next history mentions it.
    Reset {
        /// The heads of the source with which it reconciles next.
        heads: Vec<Entry>,
    },
    /// End the reconciliation, which stays unfinished.
    Abort,
    /// Drop the open walks, whose blocks nobody has. Ignored while there is a cleanup.
    GiveUp,
    /// Prune the history. Ignored while there is a cleanup or an unfinished reconciliation.
    Prune {
        /// The new floor.
        floor: Floor,
        /// The heads from which it was made. If a failed write has lost one, nothing is pruned.
        heads: Vec<BlockId>,
    },
    /// Take the next step of the cleanup.
    Step,
}
