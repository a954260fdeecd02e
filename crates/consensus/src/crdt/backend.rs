//! The Merkle-CRDT backend of the pinset's writer.

use super::{
    BlockId, Floor, Mark, PinHistory, Undelivered,
    cleanup::Cleanup,
    reconcile::{Entry, HistoryInput, Unfinished},
    rows::{ElementRow, OpenRemovalRow, PendingRow, Stamp, WalkRow, decode_height},
};
use cluster_core::{
    PinKey,
    facts::Facts,
    pinset::{
        Backend, RowReader, RowWriter, Staged,
        backend::Accepted,
        counters::{Counter, Counters},
        mutation::Mutation,
    },
    ports::datastore::{Snapshot, StoreError, Tree},
};
use std::collections::BTreeMap;

/// Maximum number of walks in progress. A *walk* fetches another peer's head and all its missing ancestors. At this
/// limit, new heads are ignored; peers will announce them again later.
pub const MAX_OPEN_WALKS: usize = 1024;

const VERSION: u8 = 1;
const MAX_PRIORITY_KEY: &[u8] = b"crdt/max-priority";
const NEXT_WALK_KEY: &[u8] = b"crdt/next-walk";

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
    /// Merge these into the facts of the cluster, which are not part of the DAG.
    Facts(Facts),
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

/// The Merkle-CRDT backend of the pinset writer. It keeps the heads, the unfinished walks and the current batch's
/// operations in memory; the pinset itself stays in the store.
#[derive(Debug)]
pub struct CrdtBackend {
    configured: Packing,
    /// Whether this peer leaves it to others to take back outdated repairs.
    pub(super) is_follower: bool,
    /// The run of the blocks that this peer writes.
    pub(super) run: Option<u64>,
    pub(super) undelivered: Option<Undelivered>,
    /// A priority that no block of this peer exceeds.
    pub(super) last_written: u64,
    pub(super) floor: Floor,
    pub(super) cleanup: Option<Cleanup>,
    /// Whether a reconciliation is running. It is not resumed after a reload: the next one finds what is left.
    pub(super) is_reconciling: bool,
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
    reported_waiting: bool,
    /// Number of rows in [`Tree::Pending`].
    pub(super) pending_rows: u64,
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
            undelivered: None,
            last_written: 0,
            floor: Floor::default(),
            cleanup: None,
            is_reconciling: false,
            unfinished: None,
            walk_stalled: false,
            pack_now: false,
            open_removals: false,
            republish: PinHistory::default(),
            open: BTreeMap::new(),
            reported_waiting: false,
            pending_rows: 0,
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
        Self { run: Some(run), ..self }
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

fn decode_int(row: &[u8]) -> Option<u64> {
    RowReader::new(row, VERSION).and_then(|mut r| r.int())
}

/// Reads the highest priority (DAG height) of any block seen so far, or 0 if the DAG is empty.
pub(super) fn max_priority(view: &dyn Snapshot) -> Result<u64, StoreError> {
    Ok(view.get(Tree::Meta, MAX_PRIORITY_KEY)?.as_deref().and_then(decode_int).unwrap_or(0))
}

/// Reads the number that the next walk gets.
pub(super) fn next_walk(view: &dyn Snapshot) -> Result<u64, StoreError> {
    Ok(view.get(Tree::Meta, NEXT_WALK_KEY)?.as_deref().and_then(decode_int).unwrap_or(1))
}

impl Backend for CrdtBackend {
    type Input = CrdtInput;
    type Output = CrdtOutput;

    fn reload(&mut self, staged: &Staged, counters: &Counters) -> Result<(), StoreError> {
        self.open.clear();
        self.outputs.clear();
        self.urgent = false;
        self.pack_now = false;
        self.republish = PinHistory::default();
        self.open_removals = !staged.range(Tree::Frontier, OpenRemovalRow::PREFIX, 1)?.is_empty();
        self.pending_rows = counters.get(Counter::Pending);
        self.reported_waiting = self.pending_rows > 0;
        let view = staged.committed();
        (self.max_priority, self.next_walk) = (max_priority(view)?, next_walk(view)?);
        (self.floor, self.cleanup, self.unfinished) =
            (Floor::read(view)?, Cleanup::read(view)?, Unfinished::read(view)?);
        (self.undelivered, self.last_written) = (Undelivered::read(view)?, self.max_priority);
        self.is_reconciling = false;
        let heads = staged.prefix(Tree::Heads, &[])?;
        self.head_heights =
            heads.iter().filter_map(|(k, v)| Some((BlockId::from_slice(k)?, decode_height(v)?))).collect();
        let walks = staged.prefix(Tree::Frontier, WalkRow::PREFIX)?;
        self.walks = walks
            .iter()
            .filter_map(|(k, v)| {
                Some((u64::from_be_bytes(k.get(1..)?.try_into().ok()?), WalkRow::decode(v)?))
            })
            .collect();
        self.has_stored_walks = !walks.is_empty();
        self.had_missing_blocks = !staged.range(Tree::Frontier, WalkRow::MISSING_PREFIX, 1)?.is_empty();
        Ok(())
    }

    fn mark_repair(
        &self,
        staged: &Staged,
        key: &PinKey,
        previous: &[u8],
        value: &mut Vec<u8>,
    ) -> Result<(), StoreError> {
        super::repairs::mark(staged, key, previous, value)
    }

    fn accept(&mut self, mutation: &mut Mutation<'_>, change: Accepted<'_>) -> Result<(), StoreError> {
        self.add_pending(mutation, change)
    }

    fn apply(&mut self, mutation: &mut Mutation<'_>, input: CrdtInput) -> Result<(), StoreError> {
        match input {
            CrdtInput::FetchMissing { lost, holes } => self.fetch_missing(mutation, &lost, &holes),
            CrdtInput::ClearMark => {
                Mark::clear(mutation.staged);
                Ok(())
            }
            CrdtInput::Block { id, bytes } => self.take_block(mutation, id, bytes),
            CrdtInput::History(number, input) => {
                self.take_history(mutation, *input)?;
                self.urgent = true;
                self.outputs.push(CrdtOutput::History { number, is_reconciling: self.is_reconciling });
                Ok(())
            }
            CrdtInput::PublishAgain(elements) => {
                elements.iter().try_for_each(|element| self.publish_again(mutation, element))
            }
            CrdtInput::Delivered(priority) => {
                self.on_delivered(mutation.staged, priority);
                Ok(())
            }
            CrdtInput::Pack => {
                self.pack_now = true;
                Ok(())
            }
            CrdtInput::Facts(facts) => facts.stage(mutation.staged),
            CrdtInput::Republish(pin_history) => {
                for id in pin_history.blocks {
                    if mutation.staged.has(Tree::Merged, &id.0)? {
                        self.republish.blocks.insert(id);
                    }
                }
                for (key, block) in pin_history.removed {
                    if mutation.staged.has(Tree::Tombstones, &ElementRow::key(&key, &block))? {
                        self.republish.removed.push((key, block));
                    }
                }
                Ok(())
            }
            CrdtInput::SetPacking(packing) => {
                self.configured = packing;
                Ok(())
            }
            CrdtInput::WalkStalled => {
                self.walk_stalled = true;
                Ok(())
            }
        }
    }

    fn is_urgent(&self) -> bool {
        self.urgent || self.pack_now || self.republish.len() > 0
    }

    fn seal(&mut self, mutation: &mut Mutation<'_>) -> Result<Vec<CrdtOutput>, StoreError> {
        self.urgent = false;
        self.packed = false;
        self.has_stored_walks = !self.walks.is_empty();
        self.pack(mutation)?;
        if self.pending_rows > 0 || self.reported_waiting {
            self.reported_waiting = self.pending_rows > 0;
            let held = self.is_held();
            self.outputs.push(CrdtOutput::Waiting { operations: self.pending_rows, held });
        }
        Ok(std::mem::take(&mut self.outputs))
    }

    fn sealed_own(&self) -> bool {
        self.packed
    }
}
