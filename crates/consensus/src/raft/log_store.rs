//! openraft's storage for the log, the vote and the commit index, in the datastore.
//!
//! One thread ([`LogWorker`]) does all writing, so that entries and votes share batches and flushes. Memory
//! ([`LogTail`]) holds the newest entries: all that are not flushed yet, and those that are still being sent to other
//! members. Older entries are read from the store.

use super::{
    codec::{self, position},
    entry_row,
    flush_reports::FlushReports,
    log_check::{CheckedLog, check_log},
    log_tail::LogTail,
    log_worker::{Done, LogCommand, LogWorker, UnwrittenCommit},
    position::LogPosition,
    rows::{broken, entry_index, entry_key},
    type_config::{Entry, LogId, TypeConfig, Vote},
};
use cluster_core::ports::datastore::{Datastore, StoreError, Tree};
use cluster_runtime::WorkerThread;
use openraft::{
    OptionalSend, RaftLogReader,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use parking_lot::Mutex;
use std::{
    fmt::Debug,
    io,
    ops::{Bound, Range, RangeBounds},
    sync::Arc,
};
use tokio::sync::{mpsc, oneshot, watch};

/// Capacity of the [`LogWorker`]'s command queue. openraft waits while the queue is full.
const QUEUE: usize = 4096;

/// Number of rows read from the store at a time; each may be a megabyte.
const PAGE: usize = 64;

/// `limited_get_log_entries` stops after this many bytes of entries. openraft then asks for the rest.
const READ_BYTES: usize = 1024 * 1024;

/// The state of the log as openraft sees it. The last changes may not be in the store yet.
struct Memory {
    tail: LogTail<Entry>,
    vote: Option<Vote>,
    committed: Option<LogPosition>,
}

struct Shared {
    store: Arc<dyn Datastore>,
    queue: mpsc::Sender<LogCommand>,
    unwritten: UnwrittenCommit,
    memory: Mutex<Memory>,
    /// Sequence number of the last flushed append; `None` once an append has failed.
    flushed: watch::Sender<Option<u64>>,
    reports: FlushReports,
}

impl Shared {
    fn on_appended(&self, append: u64, result: &Result<(), io::Error>) {
        if result.is_ok() {
            let mut memory = self.memory.lock();
            memory.tail.flushed(append);
        }
        self.flushed.send_modify(|flushed| *flushed = flushed.and(result.is_ok().then_some(append)));
    }
}

/// openraft's log in a datastore. Cheap to clone. The thread that writes ends when the last clone is dropped.
#[derive(Clone)]
pub struct RaftLogStore {
    shared: Arc<Shared>,
}

impl Debug for RaftLogStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RaftLogStore").finish_non_exhaustive()
    }
}

/// Why Raft's log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenLogError {
    /// The store fails, or its log is damaged.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The log thread cannot be spawned.
    #[error("cannot start the thread that writes Raft's log")]
    Thread(#[source] io::Error),
}

impl RaftLogStore {
    /// Opens the log of a store and starts the thread that writes it. Reads the whole log first, to make sure that no
    /// entry is damaged or missing. Does blocking disk I/O.
    ///
    /// # Errors
    /// When the store cannot be read, its log is damaged, or the thread cannot be spawned.
    pub fn open(store: Arc<dyn Datastore>) -> Result<(Self, WorkerThread), OpenLogError> {
        let view = store.snapshot()?;
        let log = check_log(&*view, |_| ())?;
        drop(view);
        let CheckedLog { vote, purged, committed, first_row, entries } = log;
        let tail = LogTail::new(purged, entries);
        // A purge updates the `purged` marker first and deletes the entries later. Finish any deletion that the restart
        // interrupted.
        let purge_end = purged.map_or(0, |purged| purged.index + 1);
        let purging = first_row.unwrap_or(purge_end).min(purge_end)..purge_end;
        let (queue, commands) = mpsc::channel(QUEUE);
        let unwritten = UnwrittenCommit::default();
        let end = tail.last().map_or(0, |last| last.index + 1);
        let worker = LogWorker::new(store.clone(), commands, unwritten.clone(), end, purging);
        let thread = WorkerThread::start("raft-log", move || worker.run()).map_err(OpenLogError::Thread)?;
        let memory = Mutex::new(Memory { tail, vote, committed });
        Ok((
            Self {
                shared: Arc::new(Shared {
                    store,
                    queue,
                    unwritten,
                    memory,
                    flushed: watch::Sender::new(Some(0)),
                    reports: FlushReports::default(),
                }),
            },
            thread,
        ))
    }

    /// Returns the position of the last entry, or of the last purged one when the log is empty.
    pub fn last(&self) -> Option<LogPosition> {
        self.shared.memory.lock().tail.last()
    }

    /// Waits until the local log is flushed to disk up to and including `index`.
    ///
    /// The state machine calls this before applying an entry, because the other voters can commit an entry before this
    /// peer has flushed it. Applying it early could leave the pinset ahead of the log after a power cut. The log might
    /// even hold an earlier leader's entry at that index.
    ///
    /// # Errors
    /// When a write to the log has failed.
    pub(super) async fn wait_until_flushed(&self, index: u64) -> Result<(), io::Error> {
        let Some(append) = self.shared.memory.lock().tail.unflushed(index) else { return Ok(()) };
        let mut flushed = self.shared.flushed.subscribe();
        let done = flushed.wait_for(|flushed| flushed.is_none_or(|flushed| flushed >= append)).await;
        match done.map(|flushed| *flushed) {
            Ok(Some(_)) => Ok(()),
            Ok(None) | Err(_) => Err(io::Error::other("Raft's log cannot be written")),
        }
    }

    pub(super) fn flush_reports(&self) -> &FlushReports {
        &self.shared.reports
    }

    async fn send(&self, command: LogCommand) -> Result<(), io::Error> {
        self.shared.queue.send(command).await.map_err(|_| stopped())
    }

    /// Sends a command to the log's thread and waits for its result.
    async fn run(&self, command: impl FnOnce(Done) -> LogCommand) -> Result<(), io::Error> {
        let (reply, answer) = oneshot::channel();
        let done: Done = Box::new(move |result| {
            // Ignore the error: the caller may have stopped waiting.
            let _ = reply.send(result);
        });
        self.send(command(done)).await?;
        answer.await.unwrap_or_else(|_| Err(stopped()))
    }

    /// Reads the entries in `range` from the store, stopping once their total size reaches about `bytes`.
    async fn read_stored(&self, range: Range<u64>, bytes: usize) -> Result<Vec<Entry>, io::Error> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let store = self.shared.store.clone();
        let read = cluster_runtime::blocking(move || read_entries(&*store, range, bytes)).await;
        read.map_err(io::Error::other)?.map_err(io::Error::other)
    }

    /// Reads the entries in `range` from the store and memory. Stops at roughly `bytes` bytes, but reads at least one
    /// entry.
    async fn read(&self, range: Range<u64>, bytes: usize) -> Result<Vec<Entry>, io::Error> {
        let (found, wanted, mut entries) = loop {
            let found = self.shared.memory.lock().tail.find(range.clone());
            let wanted = found.stored.end - found.stored.start;
            match self.read_stored(found.stored.clone(), bytes).await {
                Ok(entries) => break (found, wanted, entries),
                // The log was purged or truncated during the read. Try again.
                Err(_) if self.shared.memory.lock().tail.find(range.clone()).stored != found.stored => {}
                Err(error) => return Err(error),
            }
        };
        if entries.len() as u64 == wanted {
            entries.extend(found.entries);
        }
        if bytes != usize::MAX {
            let mut left = bytes;
            let fits = entries.iter().take_while(|entry| {
                let fits = left > 0;
                left = left.saturating_sub(codec::entry_bytes(entry));
                fits
            });
            let fits = fits.count();
            entries.truncate(fits);
        }
        Ok(entries)
    }
}

fn stopped() -> io::Error {
    io::Error::other("the thread that writes Raft's log has stopped")
}

/// Reads the entries of a range from the store. Stops after `limit` bytes, but reads at least one entry.
fn read_entries(store: &dyn Datastore, range: Range<u64>, limit: usize) -> Result<Vec<Entry>, StoreError> {
    let view = store.snapshot()?;
    let to = entry_key(range.end);
    let mut next = range.start;
    let mut bytes = 0;
    let mut entries = Vec::new();
    while next < range.end && bytes < limit {
        let from = entry_key(next);
        let page = view.page(Tree::RaftLog, Bound::Included(&from), Bound::Excluded(&to), PAGE)?;
        for (key, row) in &page {
            // Fail on a gap, which the caller would otherwise mistake for the end of the log.
            let entry = entry_index(key).filter(|index| *index == next);
            let entry = entry.and_then(|index| entry_row::read_row(index, row));
            entries.push(entry.ok_or_else(|| broken(format!("entry {next} cannot be read")))?);
            bytes += row.len();
            next += 1;
        }
        if page.is_empty() {
            return Err(broken(format!("entry {next} is missing")));
        }
    }
    Ok(entries)
}

fn bounds(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

impl RaftLogReader<TypeConfig> for RaftLogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(bounds(&range), usize::MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.shared.memory.lock().vote)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.read(start..end, READ_BYTES).await
    }
}

impl RaftLogStorage<TypeConfig> for RaftLogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let memory = self.shared.memory.lock();
        Ok(LogState {
            last_purged_log_id: memory.tail.purged().map(codec::log_id),
            last_log_id: memory.tail.last().map(codec::log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let row = codec::write_vote(vote);
        self.run(|done| LogCommand::Vote(row, done)).await?;
        self.shared.memory.lock().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let committed = committed.as_ref().map(position);
        self.shared.memory.lock().committed = committed;
        self.shared.unwritten.note(committed);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let memory = self.shared.memory.lock();
        // Ignore a commit index beyond the end of the log. That can happen when a power cut loses unflushed entries.
        let last = memory.tail.last();
        Ok(memory.committed.filter(|committed| Some(*committed) <= last).map(codec::log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut rows = Vec::new();
        let mut items = Vec::new();
        for entry in entries {
            let row = entry_row::write_row(&entry);
            items.push((position(&entry.log_id), entry, row.len()));
            rows.push((items.last().map_or(0, |(at, _, _)| at.index), row));
        }
        let append = self.shared.memory.lock().tail.append(items);
        let shared = Arc::downgrade(&self.shared);
        let first = rows.first().map_or(0, |(index, _)| *index);
        let done: Done = Box::new(move |result| {
            let shared = shared.upgrade().inspect(|shared| shared.on_appended(append, &result));
            match shared.filter(|_| result.is_ok()) {
                Some(shared) => shared.reports.on_flushed(first, || callback.io_completed(result)),
                None => callback.io_completed(result),
            }
        });
        self.send(LogCommand::Append { rows, done }).await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let keep = last.as_ref().map(position);
        let range = self.shared.memory.lock().tail.truncate_after(keep);
        self.run(|done| LogCommand::Truncate(range, done)).await
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        let upto = position(&upto);
        let Some(range) = self.shared.memory.lock().tail.purge(upto) else { return Ok(()) };
        self.run(|done| LogCommand::Purge(upto, range, done)).await
    }
}
