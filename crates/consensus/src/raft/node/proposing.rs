//! Hands proposals to openraft, in groups while many clients propose at once.
//!
//! A group costs the cluster a round of messages and syncs, about as much as two pins. Left alone, clients that each
//! wait for their last result split into several groups that take turns. So while there are many of them, a group waits
//! briefly for the clients of the one before it. A few clients never wait.

use super::{
    super::{RaftStateMachine, type_config::TypeConfig},
    Answer, ProposalBytes,
};
use cluster_runtime::until;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use openraft::{
    Raft,
    base::BoxStream,
    errors::{ClientWriteError, Fatal},
    raft::{WriteOption, WriteResult},
};
use std::time::Duration;
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

/// Capacity of the queue.
const QUEUE: usize = 4096;

/// Proposals wait for each other only while at least this many are made at once.
const MIN_CONCURRENT: usize = 8;

/// A group of this size gains little by being larger.
const LARGE_GROUP: usize = 64;

/// How long a group waits at most for the results of the group before it.
const RESULTS_WAIT: Duration = Duration::from_millis(5);

/// How long a group waits at most for the next proposals of the clients that have just got their results.
const NEXT_PROPOSAL_WAIT: Duration = Duration::from_millis(2);

type Reply = oneshot::Sender<Answer>;
type Results =
    Result<BoxStream<'static, Result<WriteResult<TypeConfig>, Fatal<TypeConfig>>>, Fatal<TypeConfig>>;

/// The queue of the task that proposes. The task ends when this is dropped.
pub(super) struct Proposer(mpsc::Sender<(ProposalBytes, Reply)>);

impl Proposer {
    pub(super) fn start(raft: Raft<TypeConfig, RaftStateMachine>) -> Self {
        let (sender, queue) = mpsc::channel(QUEUE);
        drop(cluster_runtime::spawn(run(raft, queue)));
        Self(sender)
    }

    /// Puts a proposal into the log, if this peer is the leader. The first poll queues it, so proposals keep the order
    /// in which they are polled.
    pub(super) async fn propose(&self, bytes: ProposalBytes) -> Answer {
        let (reply, answer) = oneshot::channel();
        // If the task has ended, `reply` is dropped.
        let _ = self.0.send((bytes, reply)).await;
        answer.await.unwrap_or_else(|_| Answer::Failed("Raft has stopped".to_owned()))
    }
}

async fn run(raft: Raft<TypeConfig, RaftStateMachine>, mut queue: mpsc::Receiver<(ProposalBytes, Reply)>) {
    let mut group = Vec::new();
    let mut under_way = FuturesUnordered::new();
    let mut crowd = Crowd::default();
    loop {
        let due = crowd.wait_until(group.len(), Instant::now());
        if due.is_none() && !group.is_empty() {
            crowd.on_sent(group.len(), Instant::now());
            let (proposals, replies): (Vec<_>, Vec<_>) = group.drain(..).unzip();
            let results = raft.client_write_many(proposals, WriteOption::default()).await;
            under_way.push(answer(results, replies));
        }
        tokio::select! {
            biased;
            Some(answered) = under_way.next() => crowd.on_answered(answered, Instant::now()),
            taken = queue.recv_many(&mut group, QUEUE) => if taken == 0 { return },
            () = until(due) => {}
        }
    }
}

/// Passes on the results of a group, and returns its size.
async fn answer(results: Results, replies: Vec<Reply>) -> usize {
    let size = replies.len();
    let Ok(mut results) = results else { return size };
    for reply in replies {
        let Some(Ok(result)) = results.next().await else { break };
        // Ignore the send error: the caller may have stopped waiting.
        let _ = reply.send(match result {
            Ok(_) => Answer::Committed,
            Err(ClientWriteError::ForwardToLeader(to)) => {
                Answer::NotLeader(to.leader_id.map(|node| node.peer()))
            }
            Err(error) => Answer::Failed(error.to_string()),
        });
    }
    size
}

/// Estimates how many clients are proposing, and decides whether a group waits for more of them.
#[derive(Debug, Default)]
struct Crowd {
    /// Number of proposals that openraft has not answered yet.
    under_way: usize,
    /// The most proposals that were open at once since the last group left.
    clients: usize,
    /// When the next group leaves at the latest.
    latest: Option<Instant>,
}

impl Crowd {
    /// Returns until when a group of so many proposals waits; `None` if it is empty or leaves now.
    fn wait_until(&mut self, size: usize, now: Instant) -> Option<Instant> {
        self.clients = self.clients.max(self.under_way + size);
        let is_short = self.clients >= MIN_CONCURRENT && (1..self.clients.min(LARGE_GROUP)).contains(&size);
        self.latest.filter(|latest| is_short && now < *latest)
    }

    fn on_sent(&mut self, size: usize, now: Instant) {
        self.under_way += size;
        self.clients = self.under_way;
        self.latest = Some(now + RESULTS_WAIT);
    }

    fn on_answered(&mut self, size: usize, now: Instant) {
        self.under_way -= size;
        if self.under_way == 0 {
            self.latest = Some(now + NEXT_PROPOSAL_WAIT);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_clients_never_wait() {
        let mut crowd = Crowd::default();
        let now = Instant::now();
        for _ in 1..MIN_CONCURRENT {
            assert_eq!(crowd.wait_until(1, now), None);
            crowd.on_sent(1, now);
        }
        assert_eq!(crowd.wait_until(1, now), Some(now + RESULTS_WAIT));
    }

    #[test]
    fn a_group_waits_until_all_clients_are_in_it_but_not_for_long() {
        let mut crowd = Crowd::default();
        let now = Instant::now();
        crowd.on_sent(10, now);
        assert_eq!(
            [now, now + RESULTS_WAIT].map(|now| crowd.wait_until(6, now)),
            [Some(now + RESULTS_WAIT), None]
        );
        crowd.on_answered(10, now);
        assert_eq!(
            [0, 15, 16].map(|size| crowd.wait_until(size, now)),
            [None, Some(now + NEXT_PROPOSAL_WAIT), None]
        );
        assert_eq!(crowd.wait_until(1, now + NEXT_PROPOSAL_WAIT), None, "the others have gone");
        crowd.on_sent(1, now + NEXT_PROPOSAL_WAIT);
        assert_eq!(crowd.wait_until(1, now + NEXT_PROPOSAL_WAIT), None, "and are not waited for again");
    }

    #[test]
    fn a_large_group_does_not_wait() {
        let mut crowd = Crowd::default();
        let now = Instant::now();
        crowd.on_sent(1000, now);
        assert_eq!(
            [LARGE_GROUP - 1, LARGE_GROUP].map(|size| crowd.wait_until(size, now)),
            [Some(now + RESULTS_WAIT), None]
        );
    }
}
