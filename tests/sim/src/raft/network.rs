//! The simulated connections between peers, and the requests that are on their way.

use cluster_core::ports::raft::{RaftCallError, RaftLane};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use tokio::{sync::oneshot, time::Instant};

/// The reply to a request, or why there is none.
pub(super) type Answer = Result<Vec<u8>, RaftCallError>;

/// A request on its way to a peer, or in its inbox.
pub(super) struct Arrived {
    pub(super) from: usize,
    pub(super) request: Vec<u8>,
    pub(super) reply: oneshot::Sender<Answer>,
}

/// A one-way link between two peers, as `(sender, receiver)` indexes.
pub(super) type Line = (usize, usize);

#[derive(Default)]
pub(super) struct Lines {
    /// Connections that drop all messages.
    pub(super) broken: BTreeSet<Line>,
    pub(super) on_their_way: BTreeMap<(Line, RaftLane), VecDeque<Arrived>>,
    /// The arrival time of the last message sent in each lane. Used to keep later messages from overtaking it.
    pub(super) last: BTreeMap<(Line, RaftLane), Instant>,
    pub(super) lost: u32,
    pub(super) slow: u32,
}

pub(super) struct Network {
    pub(super) lines: Mutex<Lines>,
}

impl Network {
    pub(super) fn new(lost: u32, slow: u32) -> Self {
        Self { lines: Mutex::new(Lines { lost, slow, ..Lines::default() }) }
    }

    /// Cuts the given one-way links.
    pub(super) fn break_lines(&self, lines: impl IntoIterator<Item = Line>) {
        self.lines.lock().broken.extend(lines);
    }

    /// Restores all connections.
    pub(super) fn restore_lines(&self) {
        self.lines.lock().broken.clear();
    }

    pub(super) fn end_faults(&self) {
        let mut lines = self.lines.lock();
        lines.broken.clear();
        lines.lost = 0;
        lines.slow = 0;
    }

    pub(super) fn is_broken(&self, line: Line) -> bool {
        self.lines.lock().broken.contains(&line)
    }
}
