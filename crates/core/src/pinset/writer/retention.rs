//! Prunes the rows that are kept only for a while: events, outcomes of requests, and removed pins.
//!
//! Commits do this in small steps. Each step can delete more rows than were added since the last, so none pile up.

use super::super::{
    counters::{Counter, Counters},
    events,
    position::Position,
    removed_row, requests,
    staged::Staged,
};
use crate::{
    UnixMillis,
    clocks::expiry_time,
    ports::datastore::{Snapshot, StoreError},
};
use std::time::Duration;

/// Removed pins have no index by time, so a sweep reads all of them.
const SWEEP_INTERVAL: Duration = Duration::from_hours(12);
/// While a sweep runs, each commit reads at least this many removed pins.
const SWEEP_ROWS: usize = 256;

/// How far the pruning has got.
#[derive(Default)]
pub(super) struct Retention {
    /// Lower bound on the batch numbers in the `events` tree. Pruning starts here.
    oldest_event: u64,
    /// The batch from which on old events are pruned again.
    next_event_trim: u64,
    /// The number of requests that their last pruning has left.
    kept_requests: u64,
    sweep_began: UnixMillis,
    /// The key at which the running sweep of removed pins resumes.
    sweep_from: Option<Vec<u8>>,
}

impl Retention {
    pub(super) fn load(view: &dyn Snapshot, counters: &Counters) -> Result<Self, StoreError> {
        Ok(Self {
            // Starting at 0 would step over every pruned batch that the engine has not merged away: seconds in a large store.
            oldest_event: events::trimmed(view)?,
            kept_requests: counters.get(Counter::Requests),
            ..Self::default()
        })
    }

    pub(super) fn prune_events(
        &mut self,
        staged: &mut Staged,
        counters: &mut Counters,
        position: &Position,
        now: UnixMillis,
    ) -> Result<(), StoreError> {
        let total = counters.get(Counter::Changes);
        if total > events::MAX_CHANGES || position.batch >= self.next_event_trim {
            self.next_event_trim = position.batch + events::TRIM_ROWS as u64 / 2;
            let gone = events::trim(staged, total, &mut self.oldest_event, position.indexed, now)?;
            counters.sub(Counter::Changes, gone);
        }
        Ok(())
    }

    pub(super) fn prune_requests(
        &mut self,
        staged: &mut Staged,
        counters: &mut Counters,
        position: &Position,
        now: UnixMillis,
    ) -> Result<(), StoreError> {
        let total = counters.get(Counter::Requests);
        let added = total.saturating_sub(self.kept_requests) as usize;
        if added >= 16 * requests::TRIM_ROWS || (total > 0 && position.batch.is_multiple_of(64)) {
            let gone = requests::trim(staged, total, requests::TRIM_ROWS + 2 * added, now)?;
            counters.sub(Counter::Requests, gone);
            self.kept_requests = counters.get(Counter::Requests);
        }
        Ok(())
    }

    /// `changes` is the number of changes in this commit. Each may have removed a pin.
    pub(super) fn prune_removed_pins(
        &mut self,
        staged: &mut Staged,
        changes: usize,
        now: UnixMillis,
    ) -> Result<(), StoreError> {
        // The clock may have been set back.
        let is_due = now.since(self.sweep_began).max(self.sweep_began.since(now)) >= SWEEP_INTERVAL;
        if is_due && self.sweep_from.is_none() {
            self.sweep_began = now;
            self.sweep_from = Some(removed_row::PREFIX.to_vec());
        }
        if let Some(from) = &self.sweep_from {
            let time = expiry_time(staged.committed(), now)?;
            self.sweep_from = removed_row::sweep(staged, from, SWEEP_ROWS + 8 * changes, time)?;
        }
        Ok(())
    }
}
