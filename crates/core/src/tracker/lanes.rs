//! Queues of pins waiting to be pinned or unpinned on IPFS. Each queued `TrackedState` has its own queue, a [`Lane`].
//!
//! A lane buffers a bounded number of keys in memory, in FIFO order. Keys that overflow are still in the store, and when
//! the buffer runs empty, a *sweep* (a paged scan of the index `by-status`) refills it. If a key overflows during a
//! sweep, the lane starts another sweep once the current one ends.

use crate::{
    PinKey,
    pinset::{TrackedState, newly_queued},
    ports::datastore::{Snapshot, StoreError, Tree, prefix_end},
};
use std::{collections::VecDeque, ops::Bound};

/// Maximum number of keys that a lane buffers in memory. The rest are found later by scanning the `by-status` index.
const LOOK_AHEAD: usize = 4096;

/// Page size for scanning the `by-status` index.
const SWEEP_PAGE: usize = 256;

/// A queue of the pins that are in one tracker state, such as `PinQueued`.
#[derive(Debug)]
pub(super) struct Lane {
    state: TrackedState,
    next: VecDeque<PinKey>,
    /// Cursor of the `by-status` scan that refills `next`; `None` if `next` holds every queued key.
    sweep: Option<Vec<u8>>,
    /// Whether another scan is needed, because a key overflowed `next` after the current one had begun.
    overflowed: bool,
}

impl Lane {
    /// Creates a lane that starts by scanning the store for pins left queued by a previous run.
    pub(super) fn new(state: TrackedState) -> Self {
        Self { state, next: VecDeque::new(), sweep: Some(vec![state.number()]), overflowed: false }
    }

    /// Restarts the scan of the `by-status` index from this lane's first row.
    pub(super) fn restart(&mut self) {
        self.sweep = Some(vec![self.state.number()]);
        self.overflowed = false;
    }

    /// Adds the key of a newly queued pin.
    pub(super) fn push(&mut self, key: PinKey) {
        if self.next.len() < LOOK_AHEAD {
            return self.next.push_back(key);
        }
        match &self.sweep {
            None => self.restart(),
            Some(at) => self.overflowed |= *at != [self.state.number()],
        }
    }

    /// Returns whether [`Lane::pop`] is sure to find nothing.
    pub(super) fn is_empty(&self) -> bool {
        self.next.is_empty() && self.sweep.is_none()
    }

    /// Dequeues the next key. The caller must reread its row, which may have changed. Unless more keys are pushed,
    /// repeated calls eventually return `None`, because each row in `view` is scanned at most twice.
    pub(super) fn pop(&mut self, view: &dyn Snapshot) -> Result<Option<PinKey>, StoreError> {
        if self.next.is_empty() {
            self.sweep_on(view)?;
        }
        Ok(self.next.pop_front())
    }

    fn sweep_on(&mut self, view: &dyn Snapshot) -> Result<(), StoreError> {
        let Some(from) = self.sweep.take() else { return Ok(()) };
        let prefix = [self.state.number()];
        if from == prefix && self.state == newly_queued::STATE {
            self.next.extend(newly_queued::read(view)?);
        }
        let end = prefix_end(&prefix);
        let to = end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let rows = view.page(Tree::ByStatus, Bound::Excluded(&from), to, SWEEP_PAGE)?;
        if rows.len() == SWEEP_PAGE {
            self.sweep = rows.last().map(|(key, _)| key.clone());
        } else if self.overflowed {
            self.restart();
        }
        self.next.extend(rows.iter().filter_map(|(key, _)| PinKey::from_bytes(key.get(1..)?).ok()));
        Ok(())
    }
}
