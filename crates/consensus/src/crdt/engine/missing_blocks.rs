//! Scans the DAG for missing blocks, reading a few merged blocks per call to `turn`. A block is missing if it was
//! merged but its bytes are lost, or if a merged block links to it but it was never fetched. Possible causes are a
//! damaged disk, a bug, or another program writing to the store.

use crate::crdt::{
    Block, BlockId, CrdtInput, Floor, Mark,
    rows::{MergedRow, WalkRow},
};
use cluster_core::{
    UnixMillis,
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};
use std::time::Duration;

/// Maximum number of blocks checked in one step of a scan.
const TURN_BLOCKS: usize = 256;

/// A step of a scan also ends once it has read this many bytes.
const TURN_BYTES: usize = 2 * 1024 * 1024;

/// Number of blocks read at a time.
const PAGE: usize = 16;

/// Pause between two steps of a scan.
const STEP_PAUSE: Duration = Duration::from_millis(100);

/// Interval between scans while the DAG is marked [`Mark::Dirty`]. Scanning repeats until no blocks are missing.
const REPEAT_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct MissingBlocksScan {
    interval: Option<Duration>,
    next: Option<UnixMillis>,
    /// The position of the current scan; `None` between scans.
    pass: Option<Cursor>,
    /// Whether the current scan has found a missing block.
    found: bool,
    /// Whether an operator has marked the DAG as [`Mark::Dirty`]. If so, scanning repeats until no blocks are missing.
    is_dirty: bool,
}

impl MissingBlocksScan {
    pub(super) fn new(interval: Option<Duration>) -> Self {
        Self { interval, next: None, pass: None, found: false, is_dirty: false }
    }

    /// Plans the first scan. Damage is most likely after a restart, so the scan starts right away, unless an operator
    /// has marked the DAG as [`Mark::Clean`].
    pub(super) fn start(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Option<CrdtInput>, StoreError> {
        let mark = Mark::read(view)?;
        self.is_dirty = mark == Some(Mark::Dirty);
        let wait = match mark {
            Some(Mark::Dirty) => Some(STEP_PAUSE),
            Some(Mark::Clean) => self.interval,
            None => self.interval.map(|interval| interval.min(STEP_PAUSE)),
        };
        self.next = wait.map(|wait| now.plus(wait));
        Ok((mark == Some(Mark::Clean)).then_some(CrdtInput::ClearMark))
    }

    pub(super) fn deadline(&self) -> Option<UnixMillis> {
        self.next
    }

    /// Runs the next step of the scan and returns any missing blocks to fetch.
    pub(super) fn turn(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Vec<CrdtInput>, StoreError> {
        if self.next.is_none_or(|at| at > now) {
            return Ok(Vec::new());
        }
        self.next = Some(now.plus(self.interval.map_or(STEP_PAUSE, |interval| interval.min(STEP_PAUSE))));
        // The blocks of a pruned history link to blocks that nobody has.
        if Floor::read(view)?.exists() {
            return Ok(Vec::from_iter(self.end_pass(now)));
        }
        let pass = self.pass.get_or_insert_with(|| Cursor::all(Tree::Merged));
        let mut lost = Vec::new();
        let mut holes = Vec::new();
        let mut blocks = 0;
        let mut bytes = 0;
        while blocks < TURN_BLOCKS && bytes < TURN_BYTES && !pass.is_done() {
            for (key, row) in pass.next_page_of(view, PAGE)? {
                blocks += 1;
                if MergedRow::decode(&row).is_some_and(|row| row.is_absent) {
                    continue;
                }
                let Some(id) = BlockId::from_slice(&key) else { continue };
                let stored = view.get(Tree::Blocks, &key)?;
                bytes += stored.as_ref().map_or(0, Vec::len);
                let block =
                    stored.filter(|bytes| BlockId::of(bytes) == id).map(|bytes| Block::decode(&bytes));
                let Some(Ok(block)) = block else {
                    lost.push(id);
                    continue;
                };
                for link in block.links {
                    if view.get(Tree::Merged, &link.0)?.is_none()
                        && view.get(Tree::Frontier, &WalkRow::missing_key(&link))?.is_none()
                    {
                        holes.push(link);
                    }
                }
            }
        }
        let is_done = pass.is_done();
        let mut inputs = Vec::new();
        if !lost.is_empty() || !holes.is_empty() {
            self.found = true;
            inputs.push(CrdtInput::FetchMissing { lost, holes });
        }
        if is_done {
            inputs.extend(self.end_pass(now));
        }
        Ok(inputs)
    }

    /// Schedules the next scan, and clears [`Mark::Dirty`] if this scan found no missing blocks. If it found some,
    /// another scan is needed, because the limit on concurrent walks may have kept some from being fetched.
    fn end_pass(&mut self, now: UnixMillis) -> Option<CrdtInput> {
        self.pass = None;
        let found = std::mem::take(&mut self.found);
        let is_clean_now = self.is_dirty && !found;
        self.is_dirty &= found;
        let again = self.is_dirty.then_some(REPEAT_AFTER);
        self.next = [self.interval, again].into_iter().flatten().min().map(|wait| now.plus(wait));
        is_clean_now.then_some(CrdtInput::ClearMark)
    }
}
