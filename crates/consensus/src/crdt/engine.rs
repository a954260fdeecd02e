//! The engine decides when the Merkle-CRDT talks to other peers: which blocks to request, which heads to announce and
//! when to pack operations into a delta.
//!
//! It does no input or output. [`CrdtWorker`](crate::CrdtWorker) reports events as [`EngineInput`] and carries out each
//! [`EngineOutput`]. How a block changes the pinset is decided by the pinset's writer
//! ([`CrdtBackend`](super::CrdtBackend)).
//!
//! A block of another peer passes through these steps:
//!
//! 1. A peer announces a head. If it is unknown, `heard_heads` requests its block.
//! 2. The block arrives and waits in `arrived` until the writer has room; the blocks that it links to are requested at
//!    once. [`EngineOutput::Stage`] hands it to the writer.
//! 3. The writer merges it and reports in [`EngineInput::Committed`] which blocks are missing below it.
//! 4. `wants` requests those, some at a time. There can be too many to hold in memory, so their IDs are rows of the
//!    store: the *frontier* ([`Tree::Frontier`]).
//!
//! All of that pauses while the peer [reconciles](super::reconcile).

mod announcer;
mod backfill;
mod config;
mod heard_heads;
mod missing_blocks;
mod output;
mod pace;
mod packer;
mod rebroadcast;
mod wants;

pub use config::{Batching, EngineConfig};
pub use output::EngineOutput;

use super::{
    Block, BlockId, CrdtInput, CrdtOutput, MAX_BLOCK, MAX_OPEN_WALKS, Packing,
    reconcile::{Answer, Reconciler},
    rows::{WalkRow, decode_height},
};
use announcer::Announcer;
use backfill::Backfill;
use cluster_core::{
    PeerId, UnixMillis,
    ports::datastore::{Snapshot, StoreError, Tree},
};
use heard_heads::HeardHeads;
use missing_blocks::MissingBlocksScan;
use pace::Pace;
use packer::Packer;
use rebroadcast::Rebroadcast;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};
use wants::Wants;

/// Maximum total size of the uncommitted blocks handed to the pinset's writer. Further blocks wait in `arrived`.
const STAGE_BYTES: usize = 1024 * 1024;

/// The engine stops requesting blocks while the `arrived` queue holds more than this many bytes.
const MAX_BACKLOG: usize = 8 * 1024 * 1024;

/// Maximum number of heads accepted from one broadcast. Any excess is ignored until it is announced again.
const MAX_HEADS: usize = 1024;

/// Maximum number of peers whose last announcement is kept while blocks have to wait.
const MAX_HELD: usize = 64;

/// An event that the CRDT worker reports to [`CrdtEngine`].
#[derive(Debug)]
pub enum EngineInput {
    /// The peer is starting. The store may hold pending operations and unfinished fetches from before the restart.
    Start {
        /// Random jitter, so that peers started at the same time do not all broadcast their heads at once.
        random: u64,
    },
    /// A trusted peer announced these heads.
    HeadsHeard {
        /// The peer that announced the heads.
        author: PeerId,
        /// The announced heads, including any that this peer already has.
        heads: Vec<BlockId>,
    },
    /// Whether any connected peer is slow, meaning that it can process only a few deltas per second.
    SlowPeers(bool),
    /// A trusted peer of this suite has connected, or seems to have pruned its history.
    Partner(PeerId),
    /// A peer has disconnected.
    PartnerGone(PeerId),
    /// The answer to the [`EngineOutput::Ask`] with this number; `None` if the call failed.
    Answered(u64, Option<Answer>),
    /// [`EngineOutput::Shrink`] is carried out, or has failed.
    Shrunk,
    /// A peer sent a block.
    BlockReceived {
        /// The block that was requested.
        id: BlockId,
        /// The received bytes, which are not checked yet.
        bytes: Vec<u8>,
    },
    /// No peer sent the block.
    FetchFailed(BlockId),
    /// The pinset writer has durably committed a batch. Holds the CRDT backend's outputs for that batch.
    Committed(Vec<CrdtOutput>),
    /// The pinset's writer failed to commit a batch, or its report of the commit was lost. So the engine cannot tell
    /// whether the blocks that it handed over were stored.
    CommitFailed,
    /// The [`deadline`](CrdtEngine::deadline) has come.
    Tick {
        /// Random jitter, so that peers do not all broadcast their heads at once.
        random: u64,
    },
}

/// A state machine that decides which blocks to fetch, which heads to announce and when to pack operations into a
/// delta; see the [module](self).
///
/// # Contract
/// * `view` shows committed rows only. When [`EngineInput::Committed`] is handled, it already shows the rows of that
///   batch. After [`EngineInput::CommitFailed`], merged blocks may be gone again.
/// * The worker carries out outputs in order. The writer may commit a `Stage` at any later time.
#[derive(Debug)]
pub struct CrdtEngine {
    config: EngineConfig,
    heard: HeardHeads,
    wants: Wants,
    pace: Pace,
    packer: Packer,
    announcer: Announcer,
    rebroadcast: Rebroadcast,
    missing_blocks_scan: MissingBlocksScan,
    reconciler: Reconciler,
    backfill: Backfill,
    /// Whether a reconciliation was running at the last turn.
    was_reconciling: bool,
    /// The last announcements that came while blocks had to wait.
    held_heads: BTreeMap<PeerId, Vec<BlockId>>,
    /// Received blocks that are held back until the pinset writer can accept more.
    arrived: VecDeque<(BlockId, Vec<u8>)>,
    arrived_bytes: usize,
    /// Blocks handed to the writer and not committed yet, with their sizes.
    staged: VecDeque<(BlockId, usize)>,
    /// When the pinset's writer last finished processing a block, or when fetching began. Used to detect that the
    /// initial fetch of the DAG has stalled.
    last_progress: UnixMillis,
}

impl CrdtEngine {
    /// Creates an engine. Its first input must be [`EngineInput::Start`].
    pub fn new(config: EngineConfig) -> Self {
        Self {
            packer: Packer::new(&config),
            announcer: Announcer::new(config.announce_interval),
            rebroadcast: Rebroadcast::new(config.rebroadcast_interval),
            missing_blocks_scan: MissingBlocksScan::new(config.repair_interval),
            pace: Pace::new(config.slow_delta_time),
            reconciler: Reconciler::new(config.clone()),
            backfill: Backfill::default(),
            was_reconciling: false,
            held_heads: BTreeMap::new(),
            config,
            heard: HeardHeads::default(),
            wants: Wants::default(),
            arrived: VecDeque::new(),
            arrived_bytes: 0,
            staged: VecDeque::new(),
            last_progress: UnixMillis(0),
        }
    }

    /// Returns the backend's initial [`Packing`] mode. The engine may defer packing later, to limit the rate of deltas
    /// while slow (Go) peers are connected.
    pub fn packing(&self) -> Packing {
        if self.config.batching.is_some() { Packing::Deferred } else { Packing::Immediate }
    }

    /// Returns the time by which the worker must send the next [`EngineInput::Tick`].
    pub fn deadline(&self) -> UnixMillis {
        let times = [
            Some(self.rebroadcast.deadline()),
            self.announcer.deadline(),
            self.missing_blocks_scan.deadline(),
            self.reconciler.deadline(),
            self.backfill.deadline(&self.config, self.may_fill()),
            self.heard.deadline(self.config.fetch_timeout),
            self.wants.deadline(&self.config, self.may_fill()),
            self.packer.deadline(self.last_progress),
        ];
        times.into_iter().flatten().min().unwrap_or_default()
    }

    /// Returns how long to wait for a block.
    pub fn fetch_timeout(&self) -> Duration {
        self.config.fetch_timeout
    }

    /// Returns the number of announced heads that were dropped because too many were queued or their block could not be
    /// fetched.
    pub fn dropped_heads(&self) -> u64 {
        self.heard.dropped()
    }

    /// Handles an input and returns the actions to perform.
    ///
    /// # Errors
    /// When the store fails. Do not repeat the input: the engine may have handled it in part.
    pub fn handle(
        &mut self,
        input: EngineInput,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Vec<EngineOutput>, StoreError> {
        let mut outputs = Vec::new();
        match input {
            EngineInput::Start { random } => {
                self.last_progress = now;
                self.wants.read_frontier();
                self.packer.on_start(now, view)?;
                self.reconciler.on_start(now, view)?;
                self.backfill.look(&self.config, now, view)?;
                self.rebroadcast.start(now, random);
                outputs.extend(self.missing_blocks_scan.start(now, view)?.map(EngineOutput::Stage));
            }
            EngineInput::HeadsHeard { author, heads } => self.on_heads(author, heads, now, view)?,
            EngineInput::SlowPeers(connected) => self.pace.set_slow_peers(connected),
            EngineInput::Partner(peer) => self.reconciler.on_partner(peer, now),
            EngineInput::PartnerGone(peer) => self.reconciler.on_partner_gone(&peer),
            EngineInput::Answered(number, answer) => self.reconciler.on_answer(number, answer, now, view)?,
            EngineInput::Shrunk => self.reconciler.on_shrunk(),
            EngineInput::BlockReceived { id, bytes } => self.on_block(id, bytes, now, view, &mut outputs)?,
            EngineInput::FetchFailed(id) => {
                self.backfill.end_request(&id);
                self.heard.on_failed(&id);
                self.wants.on_failed(id, &self.config, now);
            }
            EngineInput::Committed(done) => self.on_committed(done, now, view)?,
            EngineInput::CommitFailed => {
                self.staged.clear();
                self.arrived.clear();
                self.arrived_bytes = 0;
                for (head, author) in self.wants.on_commit_failed() {
                    self.heard.add(author, head);
                }
                self.reconciler.on_commit_failed(now, view)?;
                self.backfill.look(&self.config, now, view)?;
                // Reread the number of pending operations, since the batch may have been committed after all.
                self.packer.on_start(now, view)?;
            }
            EngineInput::Tick { random } => {
                self.heard.expire(&self.config, now);
                self.wants.expire(&self.config, now);
                self.backfill.expire(&self.config, now);
                let stuck = || stuck_blocks((&self.heard, &self.wants), &self.config, now, view);
                self.reconciler.on_tick((now, random), view, stuck)?;
                if self.rebroadcast.is_due(now) {
                    let heads = read_heads(view)?;
                    outputs.extend(
                        self.rebroadcast.turn(heads, now, random).into_iter().map(EngineOutput::Announce),
                    );
                }
                outputs
                    .extend(self.missing_blocks_scan.turn(now, view)?.into_iter().map(EngineOutput::Stage));
            }
        }
        outputs.extend(self.reconciler.turn(now, view)?);
        self.follow_reconciler(now, view)?;
        outputs.extend(self.announcer.turn(now).map(|head| EngineOutput::Announce(vec![head])));
        outputs.extend(self.packer.turn(self.last_progress, now).into_iter().map(EngineOutput::Stage));
        self.stage_blocks(&mut outputs);
        if self.may_fill() {
            while let Some((id, author)) = self.heard.next(now) {
                outputs.push(EngineOutput::Fetch { id, from: Some(author) });
            }
            let wanted = self.wants.fill(&self.config, now, view)?;
            outputs.extend(wanted.into_iter().map(|(id, from)| EngineOutput::Fetch { id, from }));
            let absent = self.backfill.fill(&self.config, now, view)?;
            outputs.extend(absent.into_iter().map(|id| EngineOutput::Fetch { id, from: None }));
        }
        Ok(outputs)
    }

    fn may_fill(&self) -> bool {
        self.arrived_bytes < MAX_BACKLOG && !self.reconciler.holds_blocks()
    }

    /// Forgets the requests for blocks when a reconciliation begins, and takes up the fetching again when it has ended.
    fn follow_reconciler(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        let is_reconciling = self.reconciler.is_running();
        if std::mem::replace(&mut self.was_reconciling, is_reconciling) != is_reconciling {
            self.held_heads.extend(self.heard.clear());
            self.wants = Wants::default();
            self.wants.read_frontier();
            self.backfill.look(&self.config, now, view)?;
        }
        if !self.reconciler.holds_blocks() {
            for (author, heads) in std::mem::take(&mut self.held_heads) {
                self.on_heads(author, heads, now, view)?;
            }
        }
        Ok(())
    }

    fn on_heads(
        &mut self,
        author: PeerId,
        mut heads: Vec<BlockId>,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        heads.truncate(MAX_HEADS);
        self.rebroadcast.on_heard(&heads);
        self.reconciler.on_announced(&heads);
        if self.reconciler.holds_blocks() {
            if self.held_heads.len() < MAX_HELD || self.held_heads.contains_key(&author) {
                self.held_heads.insert(author, heads);
            }
            return Ok(());
        }
        for head in heads {
            if view.get(Tree::Merged, &head.0)?.is_some() {
                continue;
            }
            self.pace.on_writer(author, now);
            if self.wants.contains(&head) || view.get(Tree::Frontier, &WalkRow::missing_key(&head))?.is_some()
            {
                self.wants.retry_now(&head, author, now);
            } else {
                self.heard.add(author, head);
            }
        }
        Ok(())
    }

    fn on_block(
        &mut self,
        id: BlockId,
        bytes: Vec<u8>,
        now: UnixMillis,
        view: &dyn Snapshot,
        outputs: &mut Vec<EngineOutput>,
    ) -> Result<(), StoreError> {
        if self.backfill.end_request(&id) && BlockId::of(&bytes) == id {
            self.arrived_bytes += bytes.len();
            self.arrived.push_back((id, bytes));
            return Ok(());
        }
        if !self.wants.is_wanted(&id) && !self.heard.contains(&id) {
            return Ok(());
        }
        let is_genuine = bytes.len() <= MAX_BLOCK && BlockId::of(&bytes) == id;
        let Some(block) = Block::decode(&bytes).ok().filter(|_| is_genuine) else {
            // Count this as a failed request: another peer may have the genuine block.
            self.heard.on_failed(&id);
            self.wants.on_failed(id, &self.config, now);
            return Ok(());
        };
        let author = self.heard.take(&id);
        let from = self.wants.on_arrived(id, author);
        self.arrived_bytes += bytes.len();
        self.arrived.push_back((id, bytes));
        // Prefetch the linked blocks before this block is committed. Otherwise, fetching a chain would wait for one
        // commit per block.
        for link in block.links {
            if self.may_fill()
                && !self.heard.contains(&link)
                && view.get(Tree::Merged, &link.0)?.is_none()
                && self.wants.request_early(link, from, &self.config, now)
            {
                outputs.push(EngineOutput::Fetch { id: link, from });
            }
        }
        Ok(())
    }

    fn on_committed(
        &mut self,
        done: Vec<CrdtOutput>,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<(), StoreError> {
        let mut has_written = false;
        let mut waiting = (0, false);
        for output in done {
            match output {
                CrdtOutput::Announce(id) => {
                    has_written = true;
                    self.announcer.on_head(id);
                }
                CrdtOutput::Fetch(missing) => {
                    if self.wants.is_idle() {
                        self.last_progress = now;
                    }
                    self.wants.add(&missing);
                }
                CrdtOutput::Waiting { operations, held } => waiting = (operations, held),
                CrdtOutput::History { number, is_reconciling } => {
                    self.reconciler.on_reported((number, is_reconciling), now, view)?;
                }
                CrdtOutput::Taken(id) => {
                    self.last_progress = now;
                    self.wants.on_taken(&id);
                    self.staged.retain(|(staged, _)| *staged != id);
                }
            }
        }
        let least = self.pace.interval(now);
        self.packer.on_committed(has_written, waiting, least, now);
        Ok(())
    }

    /// Hands received blocks to the pinset's writer, keeping the uncommitted total within [`STAGE_BYTES`]. A block
    /// larger than that limit is handed over on its own.
    fn stage_blocks(&mut self, outputs: &mut Vec<EngineOutput>) {
        let mut with_writer: usize = self.staged.iter().map(|(_, size)| size).sum();
        while let Some((_, bytes)) = self.arrived.front()
            && (self.staged.is_empty() || with_writer + bytes.len() <= STAGE_BYTES)
        {
            let Some((id, bytes)) = self.arrived.pop_front() else { break };
            self.arrived_bytes -= bytes.len();
            with_writer += bytes.len();
            self.staged.push_back((id, bytes.len()));
            outputs.push(EngineOutput::Stage(CrdtInput::Block { id, bytes }));
        }
    }
}

/// Lists the heads that do not arrive, and the roots of all walks if a missing block does not. Nobody may have them.
fn stuck_blocks(
    (heard, wants): (&HeardHeads, &Wants),
    config: &EngineConfig,
    now: UnixMillis,
    view: &dyn Snapshot,
) -> Result<Vec<BlockId>, StoreError> {
    let mut stuck = heard.stuck(config, now);
    if wants.is_stuck(config, now) {
        let walks = view.prefix(Tree::Frontier, WalkRow::PREFIX, MAX_OPEN_WALKS)?;
        stuck.extend(walks.iter().filter_map(|(_, row)| WalkRow::decode(row)?.root));
    }
    Ok(stuck)
}

/// Maximum number of heads read from the store for a broadcast. There are rarely more than a few, because every block
/// that this peer writes replaces all current heads.
const HEADS_PAGE: usize = 4096;

fn read_heads(view: &dyn Snapshot) -> Result<Vec<BlockId>, StoreError> {
    let rows = view.prefix(Tree::Heads, &[], HEADS_PAGE)?;
    Ok(rows
        .iter()
        .filter(|(_, row)| decode_height(row).is_some())
        .filter_map(|(key, _)| BlockId::from_slice(key))
        .collect())
}

#[cfg(test)]
mod tests;
