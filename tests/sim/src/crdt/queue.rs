//! The queue of scheduled events, ordered by virtual time.

use cluster_consensus::crdt::{BlockId, CrdtInput, EngineInput, reconcile::Question};
use cluster_core::{
    PeerId, PinKey, UnixMillis,
    pinset::TrackerInput,
    ports::{consensus::Operation, ipfs_connector::IpfsPin},
    tracker::{Action, Confirmations, Questions},
};
use std::{cmp::Reverse, collections::BinaryHeap};

/// The position of a replica in the list of replicas.
pub(super) type Peer = usize;

/// A client request and its remaining number of retries.
#[derive(Debug, Clone)]
pub(super) struct Request {
    pub(super) operation: Operation,
    pub(super) repeats: u32,
}

/// An event at a replica. `life` is the generation number of the replica's process when the event was scheduled. If
/// that process has since crashed, the event is dropped.
#[derive(Debug)]
pub(super) enum Happening {
    /// A client makes a new request.
    Client,
    /// A client moves a pin that is never removed.
    Move,
    /// A client repeats a request that got no answer.
    Request(Request),
    /// A broadcast arrives.
    Gossip { author: PeerId, payload: Vec<u8> },
    /// A request for a block reaches the other replicas.
    BlockRequest { life: u32, id: BlockId },
    /// The response to a block request arrives. `bytes` is `None` if no replica could supply the block.
    Answer { life: u32, id: BlockId, bytes: Option<Vec<u8>> },
    /// An input from the CRDT engine reaches the pinset writer.
    Stage { life: u32, input: CrdtInput },
    /// An input from the tracker reaches the pinset writer.
    Transition { life: u32, input: TrackerInput },
    /// A question of this replica reaches `source`.
    Question { life: u32, source: Peer, number: u64, question: Box<Question> },
    /// Something other than a block reaches the CRDT engine.
    Engine { life: u32, input: Box<EngineInput> },
    /// The replica prunes the history.
    Prune,
    /// The replica's store is backed up.
    Backup,
    /// The replica stops, and its last backup is restored.
    Restore,
    /// The pinset writer commits its batch.
    Commit { life: u32 },
    /// The CRDT engine's timer fires.
    EngineTick { life: u32 },
    /// The tracker's periodic timer fires.
    TrackerTick { life: u32 },
    /// A request to the IPFS daemon ends.
    JobEnd { life: u32, key: PinKey, revision: u64, action: Action },
    /// A page of the IPFS daemon's pin listing arrives. An empty page ends the listing.
    Listed { life: u32, pins: Vec<IpfsPin> },
    /// The next of `questions` reaches its replica. If none is left, the answers reach the tracker.
    Asking { life: u32, questions: Questions, answers: Confirmations },
    /// The IPFS daemon collects garbage.
    Collect,
    /// The replica tries to recover its store after a failed write.
    Recover { life: u32 },
    /// The power fails.
    Crash,
    /// The process starts.
    Start,
    /// The store's derived rows, such as counters, are checked against recomputed values.
    Audit,
    /// The network is partitioned in two. This is a cluster-wide event, not addressed to one replica.
    Split,
    /// The network partition heals. This event is not specific to a replica.
    Join,
}

struct Entry {
    at: UnixMillis,
    number: u64,
    peer: Peer,
    happening: Happening,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl Eq for Entry {}

impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Entry {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

/// The scheduled events, ordered by time. Simultaneous events run in the order in which they were scheduled.
#[derive(Default)]
pub(super) struct Queue {
    entries: BinaryHeap<Reverse<Entry>>,
    number: u64,
}

impl Queue {
    pub(super) fn plan(&mut self, at: UnixMillis, peer: Peer, happening: Happening) {
        self.number += 1;
        self.entries.push(Reverse(Entry { at, number: self.number, peer, happening }));
    }

    pub(super) fn next(&mut self) -> Option<(UnixMillis, Peer, Happening)> {
        self.entries.pop().map(|Reverse(entry)| (entry.at, entry.peer, entry.happening))
    }

    pub(super) fn next_at(&self) -> Option<UnixMillis> {
        self.entries.peek().map(|Reverse(entry)| entry.at)
    }
}
