//! The pins that were queued with priority last, and have no row in the index `by-status` yet.
//!
//! Most of them are pinned before long, so their row would be written only to be deleted. Until it is written, the
//! change feed stands in for it: the row `position` says after which batch to read the feed. Whoever needs all queued
//! pins calls [`read`] first, and reads the index then.
//!
//! Without this, a peer needs 5 % more CPU time per pin with 16 clients, and 13 % more with 256
//! (`cargo xtask bench suite acks --delay 0`).

use super::{
    events::{self, ChangeKind},
    position::Position,
    staged::Staged,
    tracker_row::{TrackedState, TrackerRow},
};
use crate::{
    PinKey,
    ports::datastore::{MAX_PAGE, Snapshot, StoreError, Tree},
};
use std::collections::BTreeSet;

/// The state of the pins whose index rows are written late.
pub const STATE: TrackedState = TrackedState::PinQueuedPriority;

/// The missing rows are written once a reader would have to go through this many changes. Fewer fit into one page of
/// the feed, even if each has a batch of its own.
const MAX_CHANGES: usize = MAX_PAGE;

/// Returns the keys of the pins in [`STATE`] that the index lacks.
///
/// # Errors
/// When the store fails.
pub fn read(snapshot: &dyn Snapshot) -> Result<BTreeSet<PinKey>, StoreError> {
    Ok(NewlyQueued::load(snapshot)?.keys)
}

/// The writer's list of the pins that the index lacks.
#[derive(Debug, Default)]
pub(super) struct NewlyQueued {
    keys: BTreeSet<PinKey>,
    /// Number of changes in the feed after [`Position::indexed`].
    changes: usize,
}

impl NewlyQueued {
    pub(super) fn load(snapshot: &dyn Snapshot) -> Result<Self, StoreError> {
        let Position { batch, indexed, .. } = Position::load(snapshot)?;
        let mut loaded = Self::default();
        for (_, row) in events::batches(snapshot, indexed.saturating_add(1), batch, MAX_CHANGES)? {
            loaded.changes += row.changes.len();
            for change in row.changes {
                match change.kind {
                    ChangeKind::Status(STATE) => drop(loaded.keys.insert(change.key)),
                    ChangeKind::Status(_) | ChangeKind::UnpinnedHere => drop(loaded.keys.remove(&change.key)),
                    ChangeKind::Pinned(_) | ChangeKind::Unpinned | ChangeKind::Claim { .. } => {}
                }
            }
        }
        Ok(loaded)
    }

    /// Notes that a pin has entered `state`, and stages its index row unless that can wait.
    pub(super) fn enter(&mut self, staged: &mut Staged, state: TrackedState, key: &PinKey) {
        if state == STATE {
            self.keys.insert(key.clone());
        } else {
            staged.put(Tree::ByStatus, TrackerRow::status_key(state, key), Vec::new());
        }
    }

    /// Notes that a pin has left `state`, and stages the removal of its index row if it has one.
    pub(super) fn leave(&mut self, staged: &mut Staged, state: TrackedState, key: &PinKey) {
        if state != STATE || !self.keys.remove(key) {
            staged.delete(Tree::ByStatus, TrackerRow::status_key(state, key));
        }
    }

    /// Stages all missing rows.
    pub(super) fn index_all(&mut self, staged: &mut Staged) {
        for key in std::mem::take(&mut self.keys) {
            staged.put(Tree::ByStatus, TrackerRow::status_key(STATE, &key), Vec::new());
        }
    }

    /// Ends the batch at `position`, which adds so many changes to the feed.
    pub(super) fn seal(&mut self, staged: &mut Staged, position: &mut Position, changes: usize) {
        self.changes += changes;
        if self.changes >= MAX_CHANGES {
            self.index_all(staged);
        }
        if self.keys.is_empty() {
            self.changes = 0;
            position.indexed = position.batch;
        }
    }
}
