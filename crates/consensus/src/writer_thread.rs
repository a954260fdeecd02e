//! Starts the thread that writes the pinset, and passes its commits on to the tracker and to the worker of the Merkle-CRDT.

use crate::{
    crdt::{CrdtBackend, CrdtInput, CrdtOutput},
    raft::{RaftBackend, RaftInput},
};
use cluster_core::pinset::{Backend, TrackerSignal, Writer};
use cluster_runtime::{Effects, Feed, FeedSender, Pinset, TrackerPort, WorkerThread, feed, start_pinset};
use std::{io, sync::Arc};

/// The running writer of a pinset.
pub struct WriterThread<I> {
    /// Takes the inputs of the consensus.
    pub pinset: Pinset<I>,
    /// Takes the inputs of the tracker.
    pub tracker: Arc<dyn TrackerPort>,
    /// Ends when both are dropped.
    pub thread: WorkerThread,
}

/// Starts the writer of the Merkle-CRDT. Also returns the feed for its worker.
///
/// # Errors
/// When the thread cannot be spawned.
pub fn start_crdt_writer(
    writer: Writer<CrdtBackend>,
    tracker: FeedSender<TrackerSignal>,
) -> io::Result<(WriterThread<CrdtInput>, Feed<CrdtOutput>)> {
    let (worker, commits) = feed();
    Ok((start(writer, CommitEffects { tracker, worker: Some(worker) })?, commits))
}

/// Starts the writer of Raft.
///
/// # Errors
/// When the thread cannot be spawned.
pub fn start_raft_writer(
    writer: Writer<RaftBackend>,
    tracker: FeedSender<TrackerSignal>,
) -> io::Result<WriterThread<RaftInput>> {
    start(writer, CommitEffects { tracker, worker: None })
}

fn start<B: Backend + 'static>(
    writer: Writer<B>,
    effects: CommitEffects<B::Output>,
) -> io::Result<WriterThread<B::Input>> {
    let (pinset, thread) = start_pinset(writer, Arc::new(effects))?;
    Ok(WriterThread { tracker: Arc::new(pinset.clone()), pinset, thread })
}

struct CommitEffects<O> {
    tracker: FeedSender<TrackerSignal>,
    worker: Option<FeedSender<O>>,
}

impl<O: Send> Effects<O> for CommitEffects<O> {
    fn committed(&self, outputs: Vec<O>) {
        if let Some(worker) = &self.worker {
            worker.push(outputs);
        }
    }

    fn tracked(&self, signals: Vec<TrackerSignal>) {
        self.tracker.push(signals);
    }

    fn recovered(&self) {
        self.tracker.ask_to_reread();
        if let Some(worker) = &self.worker {
            worker.ask_to_reread();
        }
    }
}
