//! The loop of the writer's thread.

mod unsynced;

use super::command::{Command, Group, GroupFailed};
use crate::clock;
use cluster_core::{
    Backoff, ErrorChain, UnixMillis,
    pinset::{
        Backend, CommitFailed, Committed, Input, Outcome, Ticket, TrackerOutcome, TrackerSignal, Writer,
        indexing::IndexState,
    },
    ports::{
        consensus::{Applied, SubmitError},
        datastore::StoreError,
    },
};
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Instant,
};
use unsynced::Unsynced;

/// Maximum number of commands taken from the queue at a time. A batch with this many inputs is committed, because a
/// larger one would only need more memory.
const MAX_COMMANDS: usize = 1024;

/// Back-off for reopening the store after a failed write.
const RETRIES: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(5) };

/// A shorter back-off than [`RETRIES`], used while an export blocks writes to the store.
const EXPORT_RETRIES: Backoff = Backoff { max: Duration::from_millis(200), ..RETRIES };

/// Pause between the steps in which an idle writer builds a search index. Limits indexing to about half a CPU core.
const INDEX_PAUSE: Duration = Duration::from_millis(2);

/// Callbacks that receive the results of commits. They run on the writer's thread and must not block, so
/// implementations push to bounded queues and record any overflow.
pub trait Effects<O>: Send + Sync {
    /// Called with the consensus backend's outputs when a batch is committed. Runs before submitters get their replies,
    /// so that replication to other peers starts as early as possible.
    fn committed(&self, outputs: Vec<O>);

    /// Called after submitters get their replies, with the pin status updates for the tracker. Any update that triggers
    /// an unpin is already durable.
    fn tracked(&self, signals: Vec<TrackerSignal>);

    /// Called when the store works again after a failed write. Workers that mirror stored state must reload it.
    fn recovered(&self);
}

/// A no-op implementation, for when no worker needs to be notified of commits.
impl<O> Effects<O> for () {
    fn committed(&self, _: Vec<O>) {}
    fn tracked(&self, _: Vec<TrackerSignal>) {}
    fn recovered(&self) {}
}

enum Reply {
    Submit(oneshot::Sender<Result<Applied, SubmitError>>),
    Tracker(oneshot::Sender<TrackerOutcome>),
}

/// The sending halves of the watch channels that [`Pinset`](super::Pinset) exposes.
pub(super) struct Watched {
    /// Publishes the sequence number of the last batch written to the store.
    pub(super) batches: watch::Sender<u64>,
    /// Publishes the number of store failures so far.
    pub(super) failures: watch::Sender<u64>,
    pub(super) life: watch::Sender<Option<u64>>,
}

pub(super) struct Worker<B: Backend> {
    writer: Writer<B>,
    commands: mpsc::Receiver<Command<B::Input>>,
    effects: Arc<dyn Effects<B::Output>>,
    watched: Watched,
    replies: HashMap<Ticket, Reply>,
    /// The deadline for committing the staged changes.
    due: Option<Instant>,
    /// The commits that are not yet synced to disk; `None` if there are none.
    unsynced: Option<Unsynced>,
    /// Set while the store refuses writes: the reason, and when to try again.
    broken: Option<Broken>,
}

struct Broken {
    cause: String,
    /// Whether the store refuses writes only because it is being exported.
    is_busy: bool,
    retry_at: Instant,
    pause: Duration,
}

impl Broken {
    fn group_failed(&self) -> GroupFailed {
        GroupFailed { cause: self.cause.clone(), is_busy: self.is_busy }
    }
}

impl<B: Backend> Worker<B> {
    pub(super) fn new(
        writer: Writer<B>,
        commands: mpsc::Receiver<Command<B::Input>>,
        effects: Arc<dyn Effects<B::Output>>,
        watched: Watched,
    ) -> Self {
        Self {
            writer,
            commands,
            effects,
            watched,
            replies: HashMap::new(),
            due: None,
            unsynced: None,
            broken: None,
        }
    }

    /// Runs the writer's main loop, which stages incoming commands and commits or flushes them as deadlines expire.
    /// Exits after a final commit and flush once all `Pinset` handles are dropped.
    pub(super) async fn run(mut self) {
        let mut group = Vec::with_capacity(MAX_COMMANDS);
        loop {
            let taken = self.wait(&mut group).await;
            let now = clock::now();
            for command in group.drain(..) {
                self.stage(command, now);
                if self.writer.is_full() || self.writer.staged_inputs() >= MAX_COMMANDS {
                    self.commit(now);
                }
            }
            self.index(now);
            self.set_due(now);
            if self.due.is_some_and(|at| at <= Instant::now()) || taken == Some(0) {
                self.commit(now);
            }
            if self.unsynced.as_ref().is_some_and(|waiting| waiting.due <= Instant::now()) || taken == Some(0)
            {
                self.sync();
            }
            self.try_recover();
            if taken == Some(0) {
                return;
            }
        }
    }

    /// Waits for commands or for the next timer (commit, flush, indexing step, or attempt to reopen the store). Returns
    /// the number of commands received, `Some(0)` once all handles are dropped, or `None` if a timer fired.
    async fn wait(&mut self, group: &mut Vec<Command<B::Input>>) -> Option<usize> {
        let lazy = self.due.map(|at| at.saturating_duration_since(Instant::now()));
        let step = self.index_pause();
        let retry = self.broken.as_ref().map(|b| b.retry_at.saturating_duration_since(Instant::now()));
        let sync = self.unsynced.as_ref().map(|u| u.due.saturating_duration_since(Instant::now()));
        match lazy.into_iter().chain(retry).chain(step).chain(sync).min() {
            None => Some(self.commands.recv_many(group, MAX_COMMANDS).await),
            Some(wait) => tokio::time::timeout(wait, self.commands.recv_many(group, MAX_COMMANDS)).await.ok(),
        }
    }

    /// Sets `due` to the writer's deadline. Converts it to an [`Instant`], because the wall clock may jump.
    fn set_due(&mut self, now: UnixMillis) {
        self.due = self.writer.deadline().filter(|_| self.broken.is_none()).map(|at| {
            let due = Instant::now() + at.since(now);
            self.due.map_or(due, |before| before.min(due))
        });
    }

    /// Returns the delay before the next indexing step, if a search index is being built.
    fn index_pause(&self) -> Option<Duration> {
        let is_open = self.broken.is_none() && self.writer.unfinished_index().is_some();
        is_open.then_some(INDEX_PAUSE)
    }

    /// Stages the next step of building a search index, to be written by the next commit.
    fn index(&mut self, now: UnixMillis) {
        if self.broken.is_some() {
            return;
        }
        let Some((index, state)) = self.writer.stage_index_step(now) else { return };
        let name = index.name();
        match state {
            IndexState::Building { done: 0, .. } => {
                tracing::info!(
                    target: "service", pins = self.writer.counters().pins(),
                    "building the index for searching pins by {name}"
                );
            }
            IndexState::Ready => {
                tracing::info!(target: "service", "the index for searching pins by {name} is ready")
            }
            IndexState::Building { .. } | IndexState::Clearing(_) => {}
        }
    }

    fn stage(&mut self, command: Command<B::Input>, now: UnixMillis) {
        if let Some(broken) = &self.broken {
            match command {
                Command::Submit(_, reply) => {
                    // Ignore the send error: the caller may have stopped waiting.
                    let _ = reply.send(Err(SubmitError::Busy { cause: broken.cause.clone() }));
                }
                Command::Tracker(_, reply) => {
                    if let Some(reply) = reply {
                        let _ = reply.send(TrackerOutcome::Ignored);
                    }
                }
                Command::Backend(_) => {}
                Command::Group(_, reply) => drop(reply.send(Err(broken.group_failed()))),
            }
            return;
        }
        match command {
            Command::Submit(operation, reply) => {
                let ticket = self.writer.stage(Input::Submit(operation), now);
                self.replies.insert(ticket, Reply::Submit(reply));
            }
            Command::Tracker(input, reply) => {
                let ticket = self.writer.stage(Input::Tracker(input), now);
                if let Some(reply) = reply {
                    self.replies.insert(ticket, Reply::Tracker(reply));
                    // A caller is waiting for the reply, so commit immediately.
                    self.due = Some(Instant::now());
                }
            }
            Command::Backend(input) => {
                self.writer.stage(Input::Backend(input), now);
            }
            Command::Group(group, reply) => {
                // Ignore the send error: the caller may have stopped waiting.
                let _ = reply.send(self.carry_out(group, now));
            }
        }
    }

    /// Commits the changes in `group` and any changes staged earlier. The group is not durable until a later flush.
    fn carry_out(&mut self, group: Group<B::Input>, now: UnixMillis) -> Result<Vec<Outcome>, GroupFailed> {
        // A deadline of 0 marks staged changes that exist only on this peer, and so must be flushed before readers see
        // them. Commit them separately first, because `group` is written without a flush.
        if self.writer.deadline() == Some(UnixMillis(0)) {
            self.commit(now);
            if let Some(broken) = &self.broken {
                return Err(broken.group_failed());
            }
        }
        let tickets: Vec<Ticket> =
            group.into_iter().map(|(input, at)| self.writer.stage(input, at)).collect();
        self.due = None;
        match self.writer.commit_own_synced(now) {
            Ok(mut committed) => {
                // Split off the outcomes that belong to `group`. Outcomes are in staging order, so the group's outcomes
                // start at its first ticket.
                let first = tickets.first().copied();
                let split = committed.outcomes.iter().position(|(ticket, _)| Some(*ticket) == first);
                let of_group = committed.outcomes.split_off(split.unwrap_or(committed.outcomes.len()));
                self.hand_out(committed);
                Ok(of_group.into_iter().map(|(_, outcome)| outcome).collect())
            }
            Err(CommitFailed { error, outcomes }) => {
                let is_busy = matches!(error, StoreError::Busy);
                let failed = GroupFailed { cause: error.to_string(), is_busy };
                self.on_failed(&error, outcomes);
                Err(failed)
            }
        }
    }

    /// Flushes all unsynced commits to disk.
    fn sync(&mut self) {
        if self.broken.is_some() || self.unsynced.is_none() {
            return;
        }
        match self.writer.store().sync() {
            Ok(()) => self.on_synced(),
            Err(error) => self.on_failed(&error, Vec::new()),
        }
    }

    /// After a sync, publishes the number of the last batch that it made durable.
    fn on_synced(&mut self) {
        if let Some(Unsynced { batch, .. }) = self.unsynced.take() {
            self.report(batch);
        }
    }

    fn hand_out(&mut self, committed: Committed<B::Output>) {
        let Committed { outcomes, signals, outputs, batch, is_synced } = committed;
        if !outputs.is_empty() {
            self.effects.committed(outputs);
        }
        self.reply(outcomes);
        if !signals.is_empty() {
            self.effects.tracked(signals);
        }
        match &mut self.unsynced {
            None if is_synced => self.report(batch),
            unsynced => unsynced.get_or_insert_with(Unsynced::new).batch = batch,
        }
    }

    /// Publishes the number of the last synced batch, which wakes the event streams.
    fn report(&self, batch: u64) {
        self.watched.batches.send_if_modified(|known| std::mem::replace(known, batch) != batch);
    }

    /// Handles a failed write by refusing changes until the store works again. Unflushed writes may be lost, so
    /// [`Effects::recovered`] later tells the workers to reload their state.
    fn on_failed(&mut self, error: &StoreError, outcomes: Vec<(Ticket, Outcome)>) {
        let is_busy = matches!(error, StoreError::Busy);
        if is_busy {
            tracing::info!(target: "service", "the store is being exported; refusing changes until the export ends");
        } else {
            self.watched.life.send_replace(None);
            self.watched.failures.send_modify(|failures| *failures += 1);
            tracing::error!(target: "service", error = %ErrorChain(error), "a write to the store failed; refusing changes until the store works again");
        }
        self.broken = Some(Broken {
            cause: error.to_string(),
            is_busy,
            retry_at: Instant::now() + RETRIES.first,
            pause: RETRIES.first,
        });
        self.reply(outcomes);
        // The store is busy with an export, which may take a long time. Sync earlier commits now instead of waiting.
        if is_busy && self.unsynced.is_some() && self.writer.store().sync().is_ok() {
            self.on_synced();
        }
        self.unsynced = None;
    }

    fn commit(&mut self, now: UnixMillis) {
        self.due = None;
        let before = self.writer.batch();
        match self.writer.commit_own_synced(now) {
            Ok(committed) => {
                // A synced commit also makes all earlier commits durable, unless it was empty: an unchanged batch
                // number means that nothing was written or synced.
                if committed.is_synced && committed.batch != before {
                    self.on_synced();
                }
                self.hand_out(committed);
            }
            Err(CommitFailed { error, outcomes }) => self.on_failed(&error, outcomes),
        }
    }

    /// Replies to waiting callers. Each reply wakes a thread that may preempt this one and delay the remaining replies,
    /// so `Submit` replies, which clients are waiting for, are sent first.
    fn reply(&mut self, outcomes: Vec<(Ticket, Outcome)>) {
        let mut later = Vec::new();
        for (ticket, outcome) in outcomes {
            // If the caller has stopped waiting, the reply is lost, but the change is kept.
            match (outcome, self.replies.remove(&ticket)) {
                (Outcome::Submit(result), Some(Reply::Submit(reply))) => {
                    drop(reply.send(result.map(|applied| *applied)))
                }
                (Outcome::Tracker(outcome), Some(Reply::Tracker(reply))) => later.push((reply, outcome)),
                _ => {}
            }
        }
        for (reply, outcome) in later {
            let _ = reply.send(outcome);
        }
    }

    fn try_recover(&mut self) {
        let Some(broken) = &mut self.broken else { return };
        if Instant::now() < broken.retry_at {
            return;
        }
        // Sync after recovering: unsynced commits may have survived the failure and still need to be made durable.
        let recovered = self.writer.recover().and_then(|()| self.writer.store().sync());
        match recovered {
            Ok(()) => {
                tracing::info!(target: "service", "the store works again; accepting changes");
                self.broken = None;
                self.watched.life.send_replace(Some(*self.watched.failures.borrow()));
                self.report(self.writer.batch());
                self.effects.recovered();
            }
            Err(error) => {
                broken.is_busy = matches!(error, StoreError::Busy);
                let pauses = if broken.is_busy { EXPORT_RETRIES } else { RETRIES };
                broken.pause = pauses.longer(broken.pause);
                broken.retry_at = Instant::now() + broken.pause;
                broken.cause = error.to_string();
                tracing::debug!(target: "service", error = %ErrorChain(&error), "the store still does not work; trying again later");
            }
        }
    }
}
