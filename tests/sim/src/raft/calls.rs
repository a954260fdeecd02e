//! The RPC transport between simulated peers. It provides only the guarantees of `RaftCalls`: messages in the same
//! *lane* (class of traffic) arrive in order and at most once, but may be lost.

use super::{
    network::{Answer, Arrived, Line},
    world::World,
};
use cluster_consensus::raft::RaftNode;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture,
        raft::{RaftCallError, RaftCalls, RaftLane},
    },
};
use std::{collections::VecDeque, sync::Arc, task::Poll, time::Duration};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

/// Timeout for an unresponsive connection, in milliseconds.
const LINE_DEAD: u64 = 20_000;

fn not_sent() -> RaftCallError {
    RaftCallError::NotSent { cause: "the other peer cannot be reached".to_owned() }
}

fn not_answered() -> RaftCallError {
    RaftCallError::NotAnswered { cause: "the connection broke".to_owned() }
}

/// One peer's handle for making RPC calls over the simulated network.
pub(super) struct Calls {
    world: Arc<World>,
    from: usize,
}

impl Calls {
    pub(super) fn new(world: Arc<World>, from: usize) -> Self {
        Self { world, from }
    }
}

impl RaftCalls for Calls {
    fn call(&self, peer: PeerId, lane: RaftLane, request: Vec<u8>) -> BoxFuture<'_, Answer> {
        Box::pin(async move {
            let Some(to) = self.world.number_of(&peer) else { return Err(not_sent()) };
            let world = &self.world;
            match world.send((self.from, to), lane, request) {
                Ok(answer) => {
                    if let Ok(answer) = answer.await {
                        return answer;
                    }
                }
                Err(true) => {
                    let wait = world.millis(0..30);
                    tokio::time::sleep(wait).await;
                    return Err(not_sent());
                }
                Err(false) => {}
            }
            // The message was lost, or the other peer is down. Half of the time, fail quickly; otherwise wait up to the
            // connection timeout.
            let longest = if world.permille(500) { 2_000 } else { LINE_DEAD };
            let wait = world.millis(0..longest);
            tokio::time::sleep(wait).await;
            Err(not_answered())
        })
    }
}

impl World {
    /// Returns a random one-way network latency.
    fn way(&self) -> Duration {
        let slow = self.network.lines.lock().slow;
        if self.permille(slow) { self.millis(200..3_000) } else { self.millis(0..self.faults.way + 1) }
    }

    fn is_lost(&self, line: Line) -> bool {
        let (lost, is_broken) = {
            let lines = self.network.lines.lock();
            (lines.lost, lines.broken.contains(&line))
        };
        let is_lost = is_broken || self.permille(lost);
        self.summary.lock().lost_messages += u64::from(is_lost);
        is_lost
    }

    /// Sends a request. A lost request yields `Err(true)` if the sender can tell that it was never delivered, or
    /// `Err(false)` if the sender merely gets no reply.
    fn send(
        self: &Arc<Self>,
        line: Line,
        lane: RaftLane,
        request: Vec<u8>,
    ) -> Result<oneshot::Receiver<Answer>, bool> {
        let (from, to) = line;
        let kind = request.get(1).copied().unwrap_or_default();
        self.journal.note("call", &[from as u64, to as u64, u64::from(kind), request.len() as u64]);
        if self.peers[to].serving().is_none() {
            return Err(self.permille(700));
        }
        if self.is_lost(line) {
            return Err(self.permille(300));
        }
        let (reply, answer) = oneshot::channel();
        let way = self.way();
        let at = {
            let mut lines = self.network.lines.lock();
            lines.on_their_way.entry((line, lane)).or_default().push_back(Arrived { from, request, reply });
            let earliest = Instant::now() + way;
            let at = lines.last.get(&(line, lane)).map_or(earliest, |last| earliest.max(*last));
            lines.last.insert((line, lane), at);
            at
        };
        let world = self.clone();
        self.spawn(async move {
            tokio::time::sleep_until(at).await;
            world.arrive(line, lane);
        });
        Ok(answer)
    }

    /// Delivers the oldest in-flight request on the given connection and lane.
    fn arrive(&self, line: Line, lane: RaftLane) {
        let first =
            self.network.lines.lock().on_their_way.get_mut(&(line, lane)).and_then(VecDeque::pop_front);
        let Some(arrived) = first else { return };
        if self.network.is_broken(line) {
            self.summary.lock().lost_messages += 1;
            return;
        }
        if let Some((_, _, serving)) = self.peers[line.1].serving() {
            self.summary.lock().messages += 1;
            // This fails if the peer has stopped, or if its inbox is full after a long pause. The request is then lost.
            let _ = serving.inbox.try_send(arrived);
        }
    }

    fn answer(self: &Arc<Self>, line: Line, answer: Vec<u8>, reply: oneshot::Sender<Answer>) {
        let kind = answer.get(1).copied().unwrap_or_default();
        self.journal.note("answer", &[line.0 as u64, line.1 as u64, u64::from(kind), answer.len() as u64]);
        if self.is_lost(line) {
            return;
        }
        let way = self.way();
        let world = self.clone();
        self.spawn(async move {
            tokio::time::sleep(way).await;
            if !world.network.is_broken(line) {
                // This fails only if the caller no longer waits for the answer.
                let _ = reply.send(Ok(answer));
            }
        });
    }
}

/// Dispatches incoming requests to a peer, and ensures that their handlers start in order of arrival.
pub(super) async fn accept(
    world: Arc<World>,
    number: usize,
    node: Arc<RaftNode>,
    mut arriving: mpsc::Receiver<Arrived>,
) {
    while let Some(Arrived { from, request, reply }) = arriving.recv().await {
        let node = node.clone();
        let caller = world.peers[from].id;
        let mut work = Box::pin(async move { node.answer(caller, &request).await });
        let line = (number, from);
        match futures_util::poll!(work.as_mut()) {
            Poll::Ready(answer) => world.answer(line, answer, reply),
            Poll::Pending => {
                let world = world.clone();
                drop(cluster_runtime::spawn(async move {
                    let answer = work.await;
                    world.answer(line, answer, reply);
                }));
            }
        }
    }
}
