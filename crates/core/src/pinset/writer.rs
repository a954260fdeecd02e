//! The pinset's single writer. It turns inputs, such as pin operations, into atomic write batches in two phases:
//!
//! 1. **Staging.** [`Writer::stage`] takes one input, checks it against the pinset, and decides its outcome. Every row
//!    that changes with it (the pin, its index rows, its tracker row) is put into [`Staged`]: an overlay in memory that
//!    hides the stored rows. The next input reads through this overlay. So the inputs of a batch take effect one after
//!    the other, although none of them is on the disk yet.
//! 2. **Committing.** [`Writer::commit`] adds the per-batch rows (change feed, counters, fingerprint and sequence
//!    numbers) and writes everything atomically. Outcomes are returned only afterwards, so no caller gets a response
//!    before its change is durable. All inputs in a batch share one fsync.
//!
//! [`Writer::deadline`] says when to commit: at once if a *flushed* input is staged, and within [`LAZY_LIMIT`] if there
//! are only *lazy* ones ([`Input`](super::Input) says which is which).
//!
//! **Errors.** An input that breaks a rule stages nothing and does not disturb the others. If a read fails in the
//! middle of an input, its rows and the totals in memory are incomplete. So the writer becomes *stale*, as it does after
//! a failed commit: every commit fails, and its inputs with it, until [`Writer::reload`] or [`Writer::recover`] has
//! read everything from the store again.
//!
//! The writer has no thread and no clock. `cluster-runtime` runs it on a thread of its own.

mod commit;
mod retention;
mod staging;
mod submit;

use super::{
    backend::Backend,
    counters::Counters,
    events::Change,
    fingerprint::Fingerprint,
    indexing,
    input::{Outcome, Ticket},
    mutation::Sharing,
    mutation::{LaneRule, Mutation},
    newly_queued::NewlyQueued,
    position::Position,
    search_index::SearchIndex,
    staged::Staged,
    tracker_row::TrackerSignal,
};
use crate::{
    ReplicationFactors, UnixMillis,
    ports::{
        consensus::AppliedOn,
        datastore::{Datastore, StoreError},
    },
};
use libp2p_identity::PeerId;
use retention::Retention;
use std::{sync::Arc, time::Duration};

/// Maximum commit delay for a *lazy* input (one that is recoverable after a crash). The delay lets it share an fsync
/// with later inputs.
pub const LAZY_LIMIT: Duration = Duration::from_millis(20);

/// The batch size, in bytes, at which the caller should commit before staging more inputs.
pub const BATCH_BYTES: usize = 1024 * 1024;

/// Settings of the writer.
#[derive(Debug, Clone)]
pub struct WriterConfig {
    /// ID of this peer.
    pub local: PeerId,
    /// Default replication factors, for pins that do not set their own.
    pub replication: ReplicationFactors,
    /// Decides which pins go into the tracker's priority queue.
    pub lanes: LaneRule,
    /// The durability reported for committed changes: on this peer only, or on a quorum.
    pub applied_on: AppliedOn,
}

/// The writer of the pinset; the [module](self) describes how it works.
pub struct Writer<B: Backend> {
    store: Arc<dyn Datastore>,
    config: WriterConfig,
    sharing: Sharing,
    shares_kubo: bool,
    backend: B,
    staged: Staged,
    counters: Counters,
    fingerprint: Fingerprint,
    position: Position,
    newly_queued: NewlyQueued,
    /// Change feed events for the uncommitted batch.
    changes: Vec<Change>,
    /// Tracker rows changed by the uncommitted batch.
    signals: Vec<TrackerSignal>,
    /// Outcomes of the staged inputs, returned by the next commit.
    outcomes: Vec<(Ticket, Outcome)>,
    next_ticket: u64,
    /// Whether the current batch contains an input that requires an immediate commit.
    has_flushed_input: bool,
    /// When the current batch received its first *lazy* input, i.e. an input whose commit may be delayed.
    lazy_since: Option<UnixMillis>,
    /// Set to the cause when a failure may have left the in-memory state out of sync with the store.
    stale: Option<String>,
    retention: Retention,
    /// The search index that is being built.
    unfinished: Option<SearchIndex>,
    /// The first time after the committed tombstones of claims, once this batch has needed it.
    after_tombstones: Option<u64>,
}

impl<B: Backend> std::fmt::Debug for Writer<B> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Writer")
            .field("staged", &self.staged)
            .field("position", &self.position)
            .finish_non_exhaustive()
    }
}

impl<B: Backend> Writer<B> {
    /// Creates a writer for the pinset in `store`. Call [`format::ensure`](super::format::ensure) first.
    ///
    /// # Errors
    /// When the store fails.
    pub fn open(store: Arc<dyn Datastore>, backend: B, config: WriterConfig) -> Result<Self, StoreError> {
        let staged = Staged::new(store.snapshot()?);
        let mut writer = Self {
            store,
            config,
            sharing: Sharing::Never,
            shares_kubo: false,
            backend,
            staged,
            counters: Counters::default(),
            fingerprint: Fingerprint::default(),
            position: Position::default(),
            newly_queued: NewlyQueued::default(),
            changes: Vec::new(),
            signals: Vec::new(),
            outcomes: Vec::new(),
            next_ticket: 0,
            has_flushed_input: false,
            lazy_since: None,
            stale: None,
            retention: Retention::default(),
            unfinished: None,
            after_tombstones: None,
        };
        writer.reload()?;
        Ok(writer)
    }

    /// Says whether this peer keeps a share of the pinset.
    #[must_use]
    pub fn with_sharing(self, sharing: Sharing) -> Self {
        Self { sharing, ..self }
    }

    /// Says whether this peer is a follower beside Kubo, which may have pins of the volunteer too.
    #[must_use]
    pub fn sharing_kubo(self, shares_kubo: bool) -> Self {
        Self { shares_kubo, ..self }
    }

    /// Discards all staged writes and reloads the in-memory state from the store. Call this after a failed commit, once
    /// the store works again.
    ///
    /// # Errors
    /// When the store fails.
    pub fn reload(&mut self) -> Result<(), StoreError> {
        self.mark_stale(|| "its rows are being read again".to_owned());
        self.clear_batch();
        self.staged.rebase(self.store.snapshot()?);
        self.after_tombstones = None;
        let snapshot = self.store.snapshot()?;
        self.counters = Counters::load(&*snapshot)?;
        self.retention = Retention::load(&*snapshot, &self.counters)?;
        self.fingerprint = Fingerprint::load(&*snapshot)?;
        self.position = Position::load(&*snapshot)?;
        self.newly_queued = NewlyQueued::load(&*snapshot)?;
        self.unfinished = indexing::unfinished(&self.staged)?;
        self.backend.reload(&self.staged, &self.counters)?;
        self.stale = None;
        Ok(())
    }

    /// Reopens the store after a failed commit, then does what [`Writer::reload`] does.
    ///
    /// # Errors
    /// When the store still fails.
    pub fn recover(&mut self) -> Result<(), StoreError> {
        self.mark_stale(|| "it is being reopened".to_owned());
        self.staged.release(self.store.folder());
        self.store.recover()?;
        self.reload()
    }

    /// Returns whether the state in memory may differ from the store. Commits fail until [`Writer::reload`] succeeds.
    pub fn is_stale(&self) -> bool {
        self.stale.is_some()
    }

    /// Marks the in-memory state as out of sync with the store. Keeps only the first cause, since later errors result
    /// from it.
    fn mark_stale(&mut self, cause: impl FnOnce() -> String) {
        self.stale.get_or_insert_with(cause);
    }

    /// Returns the store.
    pub fn store(&self) -> &Arc<dyn Datastore> {
        &self.store
    }

    /// Returns the backend.
    pub fn backend(&self) -> &B {
        &self.backend
    }

    /// Returns the pinset's counters, including the effect of uncommitted changes.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Returns the deadline for calling [`Writer::commit`] (0 means immediately), or `None` if nothing is staged.
    pub fn deadline(&self) -> Option<UnixMillis> {
        if self.has_flushed_input || self.backend.is_urgent() {
            return Some(UnixMillis(0));
        }
        self.lazy_since.map(|t| t.plus(LAZY_LIMIT))
    }

    /// Returns whether the batch is so large that it should be committed before more is staged.
    pub fn is_full(&self) -> bool {
        self.staged.bytes() >= BATCH_BYTES
    }

    /// Returns the size of the batch so far, in bytes.
    pub fn staged_bytes(&self) -> usize {
        self.staged.bytes()
    }

    /// Counts the inputs that wait for the next commit.
    pub fn staged_inputs(&self) -> usize {
        self.outcomes.len()
    }

    /// Returns the sequence number of the most recent batch.
    pub fn batch(&self) -> u64 {
        self.position.batch
    }

    /// Returns the search index being built, if any. Keep calling [`Writer::stage_index_step`] until this is `None`.
    pub fn unfinished_index(&self) -> Option<SearchIndex> {
        self.unfinished
    }

    /// Splits `self` into a [`Mutation`] and the backend, so that both can be borrowed mutably.
    fn mutation(&mut self, now: UnixMillis) -> (Mutation<'_>, &mut B) {
        (
            Mutation {
                staged: &mut self.staged,
                counters: &mut self.counters,
                fingerprint: &mut self.fingerprint,
                local: self.config.local,
                lanes: self.config.lanes,
                sharing: self.sharing,
                shares_kubo: self.shares_kubo,
                revision: &mut self.position.revision,
                changes: &mut self.changes,
                signals: &mut self.signals,
                newly_queued: &mut self.newly_queued,
                now,
                removed_at: now,
            },
            &mut self.backend,
        )
    }

    fn clear_batch(&mut self) {
        self.outcomes.clear();
        self.changes.clear();
        self.signals.clear();
        self.has_flushed_input = false;
        self.lazy_since = None;
    }
}
