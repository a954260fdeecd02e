//! Schedules retries of failed pins and unpins, and finds the retries that are due.

use crate::{
    Backoff, PinKey, UnixMillis,
    ports::datastore::{Snapshot, StoreError, Tree},
};
use std::ops::Bound;

/// Maximum number of due retries loaded from the store at a time.
const DUE_PAGE: usize = 256;

/// Schedules retries, and finds the tracker rows whose `next_attempt` is due.
#[derive(Debug)]
pub(super) struct Retries {
    backoff: Backoff,
    /// Pins that are due for a retry, most overdue last.
    due: Vec<PinKey>,
    /// Whether more pins were due than `due` had room for.
    are_more: bool,
    /// Whether a retry has started since `due` was filled. If not, the store would give the same pins again.
    has_started: bool,
    /// Whether each look goes on behind the last. The most overdue retries may all wait for the turn of one owner.
    pub(super) goes_round: bool,
    after: Option<Vec<u8>>,
}

impl Retries {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self { backoff, due: Vec::new(), are_more: false, has_started: false, goes_round: false, after: None }
    }

    /// Returns the time at which to retry after `failures` failed attempts. `random` provides the jitter.
    pub(super) fn next_attempt(&self, failures: u32, now: UnixMillis, random: u64) -> UnixMillis {
        now.plus(self.backoff.spread_after(failures, random))
    }

    /// Refills `due` from the store if it is empty.
    ///
    /// # Errors
    /// When the store fails.
    pub(super) fn look(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        if self.due.is_empty() {
            let to = now.0.saturating_add(1).to_be_bytes();
            let after = self.after.take().filter(|after| after[..] < to[..]);
            let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
            let rows = view.page(Tree::ByNextAttempt, from, Bound::Excluded(&to), DUE_PAGE)?;
            self.after = rows.get(DUE_PAGE - 1).filter(|_| self.goes_round).map(|(key, _)| key.clone());
            self.due =
                rows.iter().rev().filter_map(|(key, _)| PinKey::from_bytes(key.get(8..)?).ok()).collect();
            self.are_more = rows.len() == DUE_PAGE;
            self.has_started = false;
        }
        Ok(())
    }

    /// Returns the next pin to retry. Its row may have changed since `due` was filled.
    pub(super) fn pop(&mut self) -> Option<PinKey> {
        self.due.pop()
    }

    /// Like [`Retries::pop`], but does not wait for the next tick to read more. For when nothing else is queued: after the
    /// loss of a disk, all pins are due at once.
    pub(super) fn pop_more(
        &mut self,
        now: UnixMillis,
        view: &dyn Snapshot,
    ) -> Result<Option<PinKey>, StoreError> {
        if self.are_more && self.has_started {
            self.look(now, view)?;
        }
        Ok(self.pop())
    }

    pub(super) fn on_started(&mut self) {
        self.has_started = true;
    }
}
