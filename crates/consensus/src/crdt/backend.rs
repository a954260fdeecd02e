//! The Merkle-CRDT backend of the pinset's writer.

use super::{
    BlockId, CrdtOutput, Floor, Packing, PinHistory, Undelivered,
    cleanup::Cleanup,
    reconcile::{HeldRemovals, Unfinished},
    rows::{MAX_PRIORITY_KEY, NEXT_WALK_KEY, PendingRow, Stamp, WalkRow},
};
use cluster_core::{
    PinKey,
    pinset::{RowWriter, Staged},
    ports::datastore::{StoreError, Tree},
};
use std::collections::BTreeMap;

const VERSION: u8 = 1;

/// The Merkle-CRDT backend of the pinset writer. It keeps the heads, the unfinished walks and the current batch's
/// operations in memory; the pinset itself stays in the store.
#[derive(Debug)]
pub struct CrdtBackend {
    pub(super) configured: Packing,
    /// Whether this peer leaves it to others to take back outdated repairs.
    pub(super) is_follower: bool,
    /// The run of the blocks that this peer writes.
    pub(super) run: Option<u64>,
    /// The run with which this process began. Its later runs have the next numbers.
    pub(super) first_run: u64,
    pub(super) undelivered: Option<Undelivered>,
    /// A priority that no block of this peer exceeds.
    pub(super) last_written: u64,
    pub(super) floor: Floor,
    pub(super) cleanup: Option<Cleanup>,
    /// Whether a reconciliation is running. It is not resumed after a reload: the next one finds what is left.
    pub(super) is_reconciling: bool,
    pub(super) held_removals: HeldRemovals,
    pub(super) unfinished: Option<Unfinished>,
    pub(super) walk_stalled: bool,
    pub(super) pack_now: bool,
    /// Whether the store has any [`OpenRemovalRow`]s: removals that must also be applied to blocks not fetched yet.
    pub(super) open_removals: bool,
    /// Old blocks to link to and removals to repeat in the next delta; see [`CrdtInput::Republish`].
    pub(super) republish: PinHistory,
    /// Operations accepted during the current store batch, to be packed into a delta before the batch is written.
    pub(super) open: BTreeMap<PinKey, PendingRow>,
    /// Whether the last [`CrdtOutput::Waiting`] reported pending operations. If so, a final report is due when none
    /// remain.
    pub(super) reported_waiting: bool,
    /// Number of rows in [`Tree::Pending`].
    pub(super) pending_rows: u64,
    /// Whether rows of tables may wait with a pending operation. If not, packing does not look for them.
    pub(super) may_have_sealed: bool,
    /// The same when the current batch began. If not, the store has none.
    pub(super) has_stored_sealed: bool,
    pub(super) head_heights: BTreeMap<BlockId, u64>,
    pub(super) walks: BTreeMap<u64, WalkRow>,
    /// Whether any walk was open when the current batch began. Without one, the store has no rows of missing blocks.
    pub(super) has_stored_walks: bool,
    /// Whether the store had rows of missing blocks when it was loaded. In a damaged store, they may have no walk.
    pub(super) had_missing_blocks: bool,
    pub(super) next_walk: u64,
    pub(super) max_priority: u64,
    pub(super) outputs: Vec<CrdtOutput>,
    /// Whether the batch last passed to [`Backend::seal`] contains a block created by this peer. Such a batch must be
    /// durable before readers can see it.
    pub(super) packed: bool,
    /// Whether this batch completes a walk (the fetch of a head and its ancestors). Such a batch is written
    /// immediately, so that reads and event streams are not delayed.
    pub(super) urgent: bool,
}

impl CrdtBackend {
    /// Creates a backend that packs operations as `packing` says. [`Backend::reload`] reads its state from the store.
    pub fn new(packing: Packing) -> Self {
        Self {
            configured: packing,
            is_follower: false,
            run: None,
            first_run: 0,
            undelivered: None,
            last_written: 0,
            floor: Floor::default(),
            cleanup: None,
            is_reconciling: false,
            held_removals: HeldRemovals::default(),
            unfinished: None,
            walk_stalled: false,
            pack_now: false,
            open_removals: false,
            republish: PinHistory::default(),
            open: BTreeMap::new(),
            reported_waiting: false,
            pending_rows: 0,
            may_have_sealed: false,
            has_stored_sealed: false,
            head_heights: BTreeMap::new(),
            walks: BTreeMap::new(),
            has_stored_walks: false,
            had_missing_blocks: false,
            next_walk: 1,
            max_priority: 0,
            outputs: Vec::new(),
            packed: false,
            urgent: false,
        }
    }

    /// Makes this the backend of a follower, or not. A follower writes no blocks.
    #[must_use]
    pub fn follower(self, is_follower: bool) -> Self {
        Self { is_follower, ..self }
    }

    /// Makes the backend write its blocks as a run. The number must be random, and new at each start of the peer.
    #[must_use]
    pub fn in_run(self, run: u64) -> Self {
        Self { run: Some(run), first_run: run, ..self }
    }

    /// Returns whether blocks are merged now. During a reconciliation they are not: an old block could bring back a
    /// removed pin in a range that has been compared already.
    pub fn takes_blocks(&self) -> bool {
        !self.is_reconciling && !self.cleanup.as_ref().is_some_and(Cleanup::drops_walks)
    }

    /// Returns whether the pinset has had the elements of a block. Those that it lacks were then removed.
    pub(super) fn has_seen(&self, staged: &Staged, id: BlockId, stamp: Stamp) -> Result<bool, StoreError> {
        Ok(self.floor.covers(stamp) || staged.has(Tree::Merged, &id.0)?)
    }

    /// Returns whether accepted operations are queued in [`Tree::Pending`] instead of being packed immediately. This is
    /// the case with [`Packing::Deferred`] and during the initial fetch of the DAG.
    pub(super) fn defers(&self) -> bool {
        self.configured == Packing::Deferred || self.is_held()
    }

    /// Returns whether packing is on hold until the initial fetch of the DAG completes. Until then, this peer knows
    /// neither the highest priority, which a new delta must exceed, nor all the elements that a removal must tombstone.
    pub(super) fn is_held(&self) -> bool {
        !self.walk_stalled && self.walks.values().any(|walk| walk.first)
    }

    /// Returns the heads, in ascending order.
    pub fn heads(&self) -> Vec<BlockId> {
        self.head_heights.keys().copied().collect()
    }

    /// Returns the height of the highest head; 0 when there is none.
    pub fn height(&self) -> u64 {
        self.head_heights.values().copied().max().unwrap_or(0)
    }

    /// Returns the number of walks in progress. Each walk fetches another peer's head and its missing ancestors.
    pub fn open_walks(&self) -> usize {
        self.walks.len()
    }

    pub(super) fn put_max_priority(&mut self, staged: &mut Staged, seen: u64) {
        if seen > self.max_priority {
            self.max_priority = seen;
            staged.put(Tree::Meta, MAX_PRIORITY_KEY.to_vec(), RowWriter::new(VERSION).int(seen).finish());
        }
    }

    pub(super) fn take_walk_number(&mut self, staged: &mut Staged) -> u64 {
        let walk = self.next_walk;
        self.next_walk += 1;
        staged.put(Tree::Meta, NEXT_WALK_KEY.to_vec(), RowWriter::new(VERSION).int(self.next_walk).finish());
        walk
    }
}
