//! Tracks the queued and in-flight Raft requests for one peer and one lane (control, log or snapshot).

use super::{
    MAX_IN_FLIGHT, WRITE_SIZE,
    frame::{Kind, write_frame},
    max_in_flight_bytes,
};
use crate::raft::backoff::BackoffState;
use cluster_core::ports::raft::{RaftCallError, RaftLane};
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

/// Maximum number of requests in the send queue. New requests fail while it is full.
const MAX_WAITING: usize = 16 * 1024;

/// Maximum total size of the send queue, in bytes. New requests fail while it is full.
const MAX_WAITING_BYTES: usize = 64 * 1024 * 1024;

pub(super) type CallResult = Result<Vec<u8>, RaftCallError>;

pub(super) fn not_sent(cause: impl ToString) -> RaftCallError {
    RaftCallError::NotSent { cause: cause.to_string() }
}

/// The FIFO request queue for one peer and one `RaftLane`.
#[derive(Debug)]
pub(super) struct Lane {
    queue: Mutex<Queue>,
    max_in_flight_bytes: usize,
    /// Wakes the writer task when a request is queued, or when a response frees up capacity for another in-flight
    /// request.
    pub(super) sendable: Notify,
    /// Notified when the peer disconnects. The stream does not always report an error in that case, for example if we
    /// closed the connection ourselves.
    pub(super) gone: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    /// Sequence number of the most recently queued request.
    last: u64,
    /// The unsent requests, ordered by sequence number.
    waiting: BTreeMap<u64, Waiting>,
    waiting_bytes: usize,
    in_flight: HashMap<u64, InFlight>,
    in_flight_bytes: usize,
    /// Whether a task is opening or using the stream.
    running: bool,
    /// Whether any answer has been received on the current stream.
    answered: bool,
    backoff: BackoffState,
    /// Why the last stream ended or could not be opened.
    last_failure: String,
}

#[derive(Debug)]
struct Waiting {
    request: Vec<u8>,
    reply: oneshot::Sender<CallResult>,
}

#[derive(Debug)]
struct InFlight {
    bytes: usize,
    reply: oneshot::Sender<CallResult>,
}

pub(super) struct Queued {
    pub(super) number: u64,
    pub(super) answer: oneshot::Receiver<CallResult>,
    /// Whether the caller must start a task for the stream.
    pub(super) start: bool,
}

impl Lane {
    pub(super) fn new(lane: RaftLane) -> Self {
        let max_in_flight_bytes = max_in_flight_bytes(lane);
        Self { queue: Mutex::default(), max_in_flight_bytes, sendable: Notify::new(), gone: Notify::new() }
    }

    /// Queues a request behind all others.
    ///
    /// # Errors
    /// [`RaftCallError::NotSent`] if the lane is backing off after a failure, or its queue is full.
    pub(super) fn push(&self, request: Vec<u8>, now: Instant) -> Result<Queued, RaftCallError> {
        let mut queue = self.queue.lock();
        if !queue.running && queue.backoff.holds(now) {
            return Err(not_sent(&queue.last_failure));
        }
        if queue.waiting.len() >= MAX_WAITING || queue.waiting_bytes + request.len() > MAX_WAITING_BYTES {
            return Err(not_sent("too many requests are waiting for the peer"));
        }
        queue.last += 1;
        let number = queue.last;
        let (reply, answer) = oneshot::channel();
        queue.waiting_bytes += request.len();
        queue.waiting.insert(number, Waiting { request, reply });
        let start = !std::mem::replace(&mut queue.running, true);
        drop(queue);
        self.sendable.notify_one();
        Ok(Queued { number, answer, start })
    }

    /// Removes a request, unless it was already sent.
    pub(super) fn withdraw(&self, number: u64) {
        let mut queue = self.queue.lock();
        if let Some(waiting) = queue.waiting.remove(&number) {
            queue.waiting_bytes -= waiting.request.len();
        }
    }

    /// Appends waiting requests to `frames`, in order, and marks them as sent. Stops when `frames` has [`WRITE_SIZE`]
    /// bytes, when no request waits, or when the peer has too many unanswered requests.
    pub(super) fn fill(&self, frames: &mut Vec<u8>) {
        let mut queue = self.queue.lock();
        while frames.len() < WRITE_SIZE && queue.in_flight.len() < MAX_IN_FLIGHT {
            let Some(first) = queue.waiting.first_entry() else { return };
            let number = *first.key();
            let bytes = first.get().request.len();
            if queue.in_flight_bytes + bytes > self.max_in_flight_bytes {
                return;
            }
            let Some(Waiting { request, reply }) = queue.waiting.remove(&number) else { return };
            queue.waiting_bytes -= bytes;
            queue.in_flight_bytes += bytes;
            queue.in_flight.insert(number, InFlight { bytes, reply });
            write_frame(frames, number, Kind::Request, &request);
        }
    }

    /// Says whether a request was sent and not answered yet.
    pub(super) fn has(&self, number: u64) -> bool {
        self.queue.lock().in_flight.contains_key(&number)
    }

    /// Delivers `result` to the caller waiting on request `number`. Returns `false` if that request is not in flight.
    pub(super) fn answer(&self, number: u64, result: CallResult) -> bool {
        let mut queue = self.queue.lock();
        let Some(InFlight { bytes, reply }) = queue.in_flight.remove(&number) else { return false };
        queue.in_flight_bytes -= bytes;
        queue.answered = true;
        queue.backoff.end();
        let has_waiting = !queue.waiting.is_empty();
        drop(queue);
        if has_waiting {
            self.sendable.notify_one();
        }
        // This fails only if the caller has stopped waiting.
        let _ = reply.send(result);
        true
    }

    /// Must be called when the stream ended or could not be opened. All requests fail: with
    /// [`RaftCallError::NotAnswered`] if they were sent, and with [`RaftCallError::NotSent`] if not. The next request
    /// starts a new task.
    pub(super) fn ended(&self, cause: String, now: Instant) {
        let mut queue = self.queue.lock();
        if !std::mem::take(&mut queue.answered) {
            queue.backoff.grow(now);
        }
        let waiting = std::mem::take(&mut queue.waiting);
        let in_flight = std::mem::take(&mut queue.in_flight);
        queue.waiting_bytes = 0;
        queue.in_flight_bytes = 0;
        queue.running = false;
        queue.last_failure.clone_from(&cause);
        drop(queue);
        for lost in in_flight.into_values() {
            let _ = lost.reply.send(Err(RaftCallError::NotAnswered { cause: cause.clone() }));
        }
        for unsent in waiting.into_values() {
            let _ = unsent.reply.send(Err(not_sent(&cause)));
        }
    }

    /// Must be called when the peer connects. Clears the retry back-off.
    pub(super) fn connected(&self) {
        self.queue.lock().backoff.end();
    }
}

#[cfg(test)]
mod tests;
