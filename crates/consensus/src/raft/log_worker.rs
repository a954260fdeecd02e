//! The thread that writes Raft's log. Queued commands are combined into one batch and one flush.

use super::{
    BUSY,
    position::LogPosition,
    rows::{COMMITTED, END, PURGED, VOTE, end_row, entry_key, position_row},
};
use cluster_core::ports::datastore::{Batch, Datastore, Durability, StoreError, Tree};
use parking_lot::Mutex;
use std::{collections::VecDeque, io, ops::Range, sync::Arc};
use tokio::sync::mpsc;

/// Number of commands taken from the queue at a time.
const GROUP: usize = 1024;

/// A batch is written once it reaches this many bytes, even if more commands are queued.
const BATCH_BYTES: usize = 4 * 1024 * 1024;

/// Maximum number of rows deleted per batch, so that deletions do not hold up appends.
const DELETED_ROWS: u64 = 1024;

/// A callback that receives a command's result once its batch is written, and flushed if the [`LogCommand`] requires
/// it.
pub(super) type Done = Box<dyn FnOnce(Result<(), io::Error>) + Send>;

/// A command for the [`LogWorker`]. Commands are executed in the order they are sent.
pub(super) enum LogCommand {
    /// Write entries, and flush them.
    Append {
        /// Each entry's index and encoded bytes.
        rows: Vec<(u64, Vec<u8>)>,
        done: Done,
    },
    /// Store an encoded vote and flush it to disk.
    Vote(Vec<u8>, Done),
    /// Delete these entries from the end of the log. No flush is needed: flushing their replacements makes the deletion
    /// durable too.
    Truncate(Range<u64>, Done),
    /// Purge the log up to the given position; the range holds the indexes to delete. Completes once the `purged`
    /// marker is written. The entries themselves are deleted later.
    Purge(LogPosition, Range<u64>, Done),
}

/// The latest commit index, if not yet stored. It is piggybacked on the log thread's next batch and never triggers a
/// write by itself. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct UnwrittenCommit(Arc<Mutex<Option<LogPosition>>>);

impl UnwrittenCommit {
    pub(super) fn note(&self, committed: Option<LogPosition>) {
        *self.0.lock() = committed;
    }

    /// Takes the commit index, unless it lies beyond the end of the log.
    fn take(&self, end: u64) -> Option<LogPosition> {
        let mut committed = self.0.lock();
        committed.take_if(|committed| committed.index < end)
    }
}

/// Writes the log. After a failed write it refuses all commands, as it cannot know what the store holds. Raft then
/// restarts with a new worker, which reads the store.
pub(super) struct LogWorker {
    store: Arc<dyn Datastore>,
    commands: mpsc::Receiver<LogCommand>,
    waiting: VecDeque<LogCommand>,
    committed: UnwrittenCommit,
    /// One past the index of the last entry submitted to the store.
    end: u64,
    /// Index ranges of purged entries whose rows are still in the store. Each batch deletes some of these rows.
    purging: VecDeque<Range<u64>>,
    failed: Option<String>,
}

/// A store batch that is being assembled from queued commands.
#[derive(Default)]
struct Forming {
    batch: Batch,
    bytes: usize,
    flushed: bool,
    done: Vec<Done>,
}

impl LogWorker {
    /// Creates a worker. `end` is one past the index of the last entry. `purging` holds the indexes of purged entries
    /// whose rows may not have been deleted yet.
    pub(super) fn new(
        store: Arc<dyn Datastore>,
        commands: mpsc::Receiver<LogCommand>,
        committed: UnwrittenCommit,
        end: u64,
        purging: Range<u64>,
    ) -> Self {
        let purging = VecDeque::from([purging]);
        Self { store, commands, waiting: VecDeque::new(), committed, end, purging, failed: None }
    }

    pub(super) async fn run(mut self) {
        let mut group = Vec::with_capacity(GROUP);
        loop {
            if self.waiting.is_empty() {
                let is_idle = self.purging.is_empty() || self.failed.is_some();
                if is_idle {
                    if self.commands.recv_many(&mut group, GROUP).await == 0 {
                        break;
                    }
                } else {
                    while group.len() < GROUP
                        && let Ok(command) = self.commands.try_recv()
                    {
                        group.push(command);
                    }
                }
                self.waiting.extend(group.drain(..));
            }
            self.write();
        }
        // Also store the latest commit index, so that after a restart this peer can apply committed entries without
        // waiting for a leader.
        if self.failed.is_none()
            && let Some(committed) = self.committed.take(self.end)
        {
            let mut batch = Batch::new();
            batch.put(Tree::RaftState, COMMITTED, position_row(committed));
            let _ = self.store.commit(batch, Durability::Lazy);
        }
    }

    /// Writes queued commands to the store as one batch, which also deletes some leftover rows of purged entries.
    fn write(&mut self) {
        let mut forming = Forming::default();
        while forming.bytes < BATCH_BYTES
            && let Some(command) = self.waiting.pop_front()
        {
            if let Some(cause) = &self.failed {
                refuse(command, cause);
                continue;
            }
            self.take(command, &mut forming);
        }
        if self.failed.is_none()
            && let Some(range) = self.purging.front_mut()
        {
            let end = range.end.min(range.start.saturating_add(DELETED_ROWS));
            (range.start..end).for_each(|index| forming.batch.delete(Tree::RaftLog, entry_key(index)));
            range.start = end;
            if range.is_empty() {
                self.purging.pop_front();
            }
        }
        if !forming.batch.is_empty()
            && let Some(committed) = self.committed.take(self.end)
        {
            forming.batch.put(Tree::RaftState, COMMITTED, position_row(committed));
        }
        self.commit(forming);
    }

    fn take(&mut self, command: LogCommand, forming: &mut Forming) {
        match command {
            LogCommand::Append { rows, done } => {
                if let Some((last, _)) = rows.last() {
                    self.end = last + 1;
                    forming.batch.put(Tree::RaftState, END, end_row(self.end));
                }
                for (index, row) in rows {
                    forming.bytes += row.len();
                    forming.batch.put(Tree::RaftLog, entry_key(index), row);
                }
                forming.flushed = true;
                forming.done.push(done);
            }
            LogCommand::Vote(row, done) => {
                forming.batch.put(Tree::RaftState, VOTE, row);
                forming.flushed = true;
                forming.done.push(done);
            }
            LogCommand::Truncate(range, done) => {
                self.truncate(range, forming);
                forming.done.push(done);
            }
            LogCommand::Purge(upto, range, done) => {
                self.end = self.end.max(upto.index + 1);
                forming.batch.put(Tree::RaftState, PURGED, position_row(upto));
                self.purging.push_back(range);
                forming.done.push(done);
            }
        }
    }

    /// Deletes the entries in `range` from newest to oldest, so that a crash midway leaves no gap in the log.
    fn truncate(&mut self, mut range: Range<u64>, forming: &mut Forming) {
        self.end = self.end.min(range.start);
        while range.end > range.start + DELETED_ROWS {
            let cut = range.end - DELETED_ROWS;
            // On the first iteration, this also commits any appends already in `forming`.
            cut_off(&mut forming.batch, cut..range.end);
            self.commit(std::mem::take(forming));
            range.end = cut;
        }
        cut_off(&mut forming.batch, range);
    }

    fn commit(&mut self, forming: Forming) {
        let Forming { batch, flushed, done, .. } = forming;
        let durability = if flushed { Durability::Flushed } else { Durability::Lazy };
        let written = match &self.failed {
            Some(cause) => Err(cause.clone()),
            None if batch.is_empty() => Ok(()),
            None => self.try_commit(batch, durability).map_err(|error| self.fail(&error)),
        };
        for done in done {
            done(written.clone().map_err(io::Error::other));
        }
    }

    /// Writes a batch, retrying while an export blocks the store. Returning an error instead would stop Raft and make a
    /// leader step down.
    fn try_commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        let mut pause = BUSY.first;
        loop {
            // An export can take minutes, so stop retrying if the peer is shutting down.
            match self.store.commit(batch.clone(), durability) {
                Err(StoreError::Busy) if !self.commands.is_closed() => {}
                done => return done,
            }
            std::thread::sleep(pause);
            pause = BUSY.longer(pause);
        }
    }

    fn fail(&mut self, error: &StoreError) -> String {
        let cause = error.to_string();
        tracing::error!(target: "raft", %cause, "cannot write Raft's log; restarting Raft from its last saved state");
        self.failed = Some(cause.clone());
        cause
    }
}

/// Deletes entries at the end of the log, and records where the log ends now.
fn cut_off(batch: &mut Batch, range: Range<u64>) {
    if !range.is_empty() {
        batch.put(Tree::RaftState, END, end_row(range.start));
    }
    range.for_each(|index| batch.delete(Tree::RaftLog, entry_key(index)));
}

fn refuse(command: LogCommand, cause: &str) {
    match command {
        LogCommand::Append { done, .. }
        | LogCommand::Vote(_, done)
        | LogCommand::Truncate(_, done)
        | LogCommand::Purge(_, _, done) => done(Err(io::Error::other(cause.to_owned()))),
    }
}
