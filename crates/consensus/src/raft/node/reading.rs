//! Strongly consistent reads, using Raft's read-index protocol. Such a read sees every change that any peer
//! acknowledged to a client before the read began.
//!
//! 1. This peer asks the leader for the *read index*: the last entry that is committed now.
//! 2. The leader sends a heartbeat to all voters. The index is valid only if a majority answers that it still follows
//!    this leader. Otherwise another leader may have committed more.
//! 3. This peer waits until its own pinset has applied the log up to that index. Then it can answer from its own store.
//!
//! Steps 1 and 2 make up a *round*. One round serves all reads that are waiting when it begins (see `rounds`). A read
//! cannot join a round in progress, because that round's index may miss a change that was acknowledged just before the
//! read arrived.

use super::{
    Answer, Instance, RaftNode, Request, SHORT_DELAY,
    rounds::{Index, ReadReply, WAITING},
};
use cluster_core::{Backoff, ports::consensus::BarrierError};
use openraft::{
    errors::{LinearizableReadError, RaftError},
    raft::linearizable_read::LinearizerOption,
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

/// Timeout for getting the read index. Needed because a leader that has lost its majority would never answer.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);

/// Back-off for getting the first read index after startup. This peer serves no reads until it has that
/// index.
const FIRST_READ_BACKOFF: Backoff = Backoff { first: SHORT_DELAY, max: Duration::from_millis(500) };

/// Serves queued reads in a loop. Each iteration gets the read index from the leader once, and sends it to all reads
/// that were queued before the iteration began.
pub(super) async fn answer_rounds(node: Arc<RaftNode>, mut reads: mpsc::Receiver<ReadReply>) {
    let mut waiting = Vec::new();
    loop {
        let came = tokio::select! {
            biased;
            () = node.stop.cancelled() => return,
            came = reads.recv_many(&mut waiting, WAITING) => came,
        };
        if came == 0 {
            return;
        }
        let index = tokio::select! {
            biased;
            () = node.stop.cancelled() => return,
            index = node.read_index() => index,
        };
        for reply in waiting.drain(..) {
            // Ignore the error: the caller may have stopped waiting.
            let _ = reply.send(index.clone());
        }
    }
}

impl RaftNode {
    /// Waits until the local store has every change that any peer acknowledged to a client before this call. Concurrent
    /// calls share one request to the leader.
    ///
    /// # Errors
    /// [`BarrierError::TimedOut`] when that takes longer than `limit`, [`BarrierError::Removed`] when this peer was
    /// removed from the cluster, and [`BarrierError::Stopping`] when it is stopping.
    ///
    /// # Cancel safety
    /// Dropping the future has no effect.
    pub async fn read_barrier(&self, limit: Duration) -> Result<(), BarrierError> {
        let until = Instant::now() + limit;
        let mut cause = "the leader did not answer".to_owned();
        loop {
            if self.stop.is_cancelled() {
                return Err(BarrierError::Stopping);
            }
            if self.is_removed() {
                return Err(BarrierError::Removed);
            }
            let Some(instance) = self.instance() else {
                cause = self.no_leader();
                if !self.pause(until).await {
                    return Err(BarrierError::TimedOut { cause });
                }
                continue;
            };
            match timeout_at(until, self.rounds.next()).await {
                Err(_) => return Err(BarrierError::TimedOut { cause }),
                Ok(Some(Ok(index))) => match timeout_at(until, instance.wait_until_applied(index)).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => cause = self.no_leader(),
                    Err(_) => {
                        let cause = "this peer has not applied all committed changes yet".to_owned();
                        return Err(BarrierError::TimedOut { cause });
                    }
                },
                Ok(Some(Err(why))) => cause = why,
                Ok(None) => return Err(BarrierError::Stopping),
            }
            if !self.pause(until).await {
                return Err(BarrierError::TimedOut { cause });
            }
        }
    }

    /// Returns how long a strongly consistent read waits by default.
    pub(crate) fn barrier_wait(&self) -> Duration {
        self.config.barrier_wait
    }

    /// Sleeps briefly before a retry. Returns false if no time is left before `until`.
    pub(super) async fn pause(&self, until: Instant) -> bool {
        tokio::time::sleep_until(until.min(Instant::now() + SHORT_DELAY)).await;
        Instant::now() < until
    }

    /// Waits until this peer has found a leader and applied everything that was committed by then.
    pub(super) async fn first_barrier(&self, instance: &Instance) {
        let mut pause = FIRST_READ_BACKOFF.first;
        loop {
            if let Some(Ok(index)) = self.rounds.next().await
                && instance.wait_until_applied(index).await
            {
                return;
            }
            // Back off, because a peer that is not a member (not yet added, or removed) retries indefinitely.
            tokio::time::sleep(pause).await;
            pause = FIRST_READ_BACKOFF.longer(pause);
        }
    }

    /// Gets the read index from the current leader.
    async fn read_index(&self) -> Index {
        let until = Instant::now() + ROUND_TIMEOUT;
        let Some((instance, leader)) = self.wait_for_leader(until).await else {
            return Err(self.no_leader());
        };
        let answer = if leader == self.config.local {
            timeout_at(until, instance.confirmed_index()).await.map_err(|_| "no answer in time".to_owned())?
        } else {
            self.caller
                .call(leader, &Request::ReadIndex, until.saturating_duration_since(Instant::now()))
                .await
                .map_err(|error| error.to_string())?
        };
        match answer.accepted_by(&leader)? {
            Answer::ReadIndex(index) => Ok(index),
            _ => Err(format!("the answer of {leader} does not fit the request")),
        }
    }
}

impl Instance {
    /// Returns the read index once a majority has confirmed that this peer is still the leader. The confirmation must
    /// come from requests sent after this call. A leader lease would avoid these requests, but is safe only if all
    /// clocks run at the same rate.
    pub(super) async fn confirmed_index(&self) -> Answer {
        let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(ROUND_TIMEOUT);
        match self.raft.get_read_linearizer(option).await {
            Ok(linearizer) => Answer::ReadIndex(linearizer.read_log_id().log_id().index),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to))) => {
                Answer::NotLeader(to.leader_id.map(|node| node.peer()))
            }
            Err(RaftError::APIError(_)) => Answer::Failed("no majority has confirmed who leads".to_owned()),
            Err(error) => Answer::Failed(error.to_string()),
        }
    }
}
