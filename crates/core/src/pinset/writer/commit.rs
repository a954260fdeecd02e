//! The writer's commit phase: adds the per-batch rows, such as events and counters, and writes the batch.

use super::{
    super::{
        backend::Backend,
        counters::Counter,
        events::{self, EventBatch},
        input::{CommitFailed, Committed},
        tracker_row::TrackerSignal,
    },
    Writer,
};
use crate::{
    UnixMillis,
    ports::datastore::{Durability, Row, StoreError, Tree},
    tables::{Records, Table},
};

/// Selects which batches are fsynced before the commit returns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Synced {
    All,
    /// Fsync only if the batch triggers an unpin, or has an IPNS record or local changes that cannot be refetched.
    Own,
    None,
}

impl<B: Backend> Writer<B> {
    /// Writes everything staged as one durable batch, and returns the outcomes.
    ///
    /// # Errors
    /// Returns the store's error and the outcome of every staged input. The writer must then be reloaded.
    pub fn commit(&mut self, now: UnixMillis) -> Result<Committed<B::Output>, CommitFailed> {
        self.commit_as(Synced::All, now)
    }

    /// Like [`Writer::commit`], but skips the fsync if the batch is recoverable after a crash, i.e. holds only other
    /// peers' blocks and tracker updates. In that case [`Committed::is_synced`] is false, and the caller should sync
    /// the store soon; one sync can cover many batches.
    ///
    /// # Errors
    /// As [`Writer::commit`].
    pub fn commit_own_synced(&mut self, now: UnixMillis) -> Result<Committed<B::Output>, CommitFailed> {
        self.commit_as(Synced::Own, now)
    }

    /// Like [`Writer::commit`], but never syncs, so a crash may lose the batch after its outcomes were returned. Used
    /// for populating a new store, which is synced at the end, and for changes that can be replayed from Raft's log.
    ///
    /// # Errors
    /// As [`Writer::commit`].
    pub fn commit_unsynced(&mut self, now: UnixMillis) -> Result<Committed<B::Output>, CommitFailed> {
        self.commit_as(Synced::None, now)
    }

    /// Like [`Writer::commit_unsynced`], but returns the rows of `trees` instead of writing them. Only for populating a
    /// new store with pins that all differ: then no row is deleted or read again. The caller must write the rows before
    /// anybody uses the store.
    ///
    /// # Errors
    /// As [`Writer::commit`].
    pub fn commit_except(&mut self, trees: &[Tree], now: UnixMillis) -> Result<Vec<Vec<Row>>, StoreError> {
        // The backend adds its rows when it is sealed. Sealing it again adds nothing.
        let (mut mutation, backend) = self.mutation(now);
        backend.seal(&mut mutation)?;
        self.newly_queued.index_all(&mut self.staged);
        let rows = trees.iter().map(|tree| self.staged.take_rows(*tree)).collect();
        self.commit_unsynced(now).map_err(|failed| failed.error)?;
        Ok(rows)
    }

    fn commit_as(&mut self, synced: Synced, now: UnixMillis) -> Result<Committed<B::Output>, CommitFailed> {
        match self.try_commit(synced, now) {
            Ok((outputs, is_synced)) => {
                let committed = Committed {
                    outcomes: std::mem::take(&mut self.outcomes),
                    signals: std::mem::take(&mut self.signals),
                    outputs,
                    batch: self.position.batch,
                    is_synced,
                };
                self.clear_batch();
                Ok(committed)
            }
            Err(error) => {
                self.mark_stale(|| error.to_string());
                let failed = CommitFailed::new(error, std::mem::take(&mut self.outcomes));
                self.clear_batch();
                Err(failed)
            }
        }
    }

    /// Commits the batch. Returns the backend's post-commit work, and whether the batch was synced.
    fn try_commit(&mut self, synced: Synced, now: UnixMillis) -> Result<(Vec<B::Output>, bool), StoreError> {
        if let Some(cause) = &self.stale {
            // An input failed half-way, so the totals in memory may be wrong. They must not be stored.
            return Err(StoreError::ReadOnly { path: self.store.folder().to_owned(), cause: cause.clone() });
        }
        let (mut mutation, backend) = self.mutation(now);
        let outputs = backend.seal(&mut mutation)?;
        if self.staged.is_empty() && self.changes.is_empty() {
            return Ok((outputs, true));
        }
        let first_number = self.position.batch + 1;
        self.position.batch += self.changes.len().div_ceil(events::ROW_CHANGES).max(1) as u64;
        self.newly_queued.seal(&mut self.staged, &mut self.position, self.changes.len());
        self.retention.prune_removed_pins(&mut self.staged, self.changes.len(), now)?;
        if !self.changes.is_empty() {
            self.counters.add(Counter::Changes, self.changes.len() as u64);
            let mut all = self.changes.drain(..);
            for number in first_number..=self.position.batch {
                let row = EventBatch { time: now, changes: all.by_ref().take(events::ROW_CHANGES).collect() };
                self.staged.put(Tree::Events, events::key(number), row.encode());
            }
            self.retention.prune_events(&mut self.staged, &mut self.counters, &self.position, now)?;
        }
        if !self.backend.forgets_requests() {
            self.retention.prune_requests(&mut self.staged, &mut self.counters, &self.position, now)?;
        }
        self.counters.stage(&mut self.staged)?;
        self.fingerprint.stage(&mut self.staged)?;
        self.position.stage(&mut self.staged);
        let is_synced = self.write(synced)?;
        self.staged.rebase(self.store.snapshot()?);
        self.after_tombstones = None;
        Ok((outputs, is_synced))
    }

    /// Writes the batch to the store, and returns whether it was fsynced.
    ///
    /// A batch is synced before it becomes visible in three cases: it has changes that exist only on this peer, which a
    /// crash would lose after readers saw them; it triggers an unpin, which may delete the only copy of the content; or
    /// it has an IPNS record, because a restarted peer's gateway serves before it has caught up, and must not go back.
    /// Any other batch can be refetched from other peers, so it becomes visible immediately.
    fn write(&mut self, synced: Synced) -> Result<bool, StoreError> {
        let unpins = |signal: &TrackerSignal| signal.row.as_ref().is_some_and(|row| row.state.wants_unpin());
        let has_record = !self.staged.prefix_new(Tree::Tables, Records::SPEC.prefix.as_bytes()).is_empty();
        let syncs_first = self.has_flushed_input
            || self.backend.sealed_own()
            || self.signals.iter().any(unpins)
            || has_record;
        let batch = self.staged.take();
        if synced != Synced::None && syncs_first {
            self.store.commit(batch, Durability::Flushed)?;
            return Ok(true);
        }
        self.store.commit(batch, Durability::Lazy)?;
        let syncs_now = synced == Synced::All || (synced == Synced::Own && syncs_first);
        if syncs_now {
            self.store.sync()?;
        }
        Ok(syncs_now)
    }
}
