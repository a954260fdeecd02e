//! Submits changes. A change is sent to the leader, and its result is known once this peer applies the log entry to its
//! own pinset (see `waiters`).

use super::{
    super::{
        chance,
        proposal::{Proposal, ProposalError, tables_entry},
        waiters::Waiter,
    },
    Answer, Instance, ProposalBytes, RaftNode, Request, SHORT_DELAY,
};
use cluster_core::{
    PeerId, UnixMillis,
    clocks::TOLERANCE,
    pinset::Ordered,
    ports::{
        consensus::{Applied, Operation, Rejection, SubmitError},
        raft::RaftCallError,
    },
    tables::Change,
};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout_at};

/// How long a submission waits for a permit when too many others are in flight.
const PERMIT_WAIT: Duration = Duration::from_secs(5);

/// The result of one attempt to send a proposal to the leader.
enum Attempt {
    /// The proposal may have reached the log. Its result is unknown until this peer applies the log to its pinset.
    Proposed,
    /// The proposal definitely reached no member's log, so it is safe to retry.
    NotProposed,
}

impl RaftNode {
    /// Submits a change and waits until this peer's pinset has applied it.
    ///
    /// # Errors
    /// [`SubmitError::Unknown`] if the change was proposed but its result did not arrive in time, and
    /// [`SubmitError::Busy`] if no leader accepted it. See [`SubmitError`] for the other errors.
    pub(crate) async fn submit(self: Arc<Self>, mut operation: Operation) -> Result<Applied, SubmitError> {
        let busy = |cause: &str| SubmitError::Busy { cause: cause.to_owned() };
        let _place = match self.places.clone().try_acquire_owned() {
            Ok(place) => place,
            Err(_) => match tokio::time::timeout(PERMIT_WAIT, self.places.clone().acquire_owned()).await {
                Ok(Ok(place)) => place,
                _ => return Err(busy("too many changes are under way: try again later")),
            },
        };
        let at = self.instance().map_or_else(cluster_runtime::now, |instance| self.proposal_time(&instance));
        // Through Raft itself, a member may hear too few clocks to tell which one is wrong.
        let is_far = |time: &UnixMillis| time.since(at).max(at.since(*time)) > TOLERANCE;
        let at = operation.writers_time.filter(is_far).unwrap_or(at);
        // Mostly the clocks agree, and the entry needs no second date.
        if operation.removal_time.since(at) <= TOLERANCE {
            operation.removal_time = UnixMillis(0);
        }
        let ordered = Ordered { operation, replication: self.config.replication };
        let mut proposal = Proposal { ordered, at, nonce: 0, last_term: 0 };
        let until = Instant::now() + self.config.submit_wait;
        loop {
            if self.stop.is_cancelled() {
                return Err(SubmitError::Stopping);
            }
            if self.is_removed() {
                return Err(busy("this peer was removed from the cluster and accepts no changes"));
            }
            let leader_until = until.min(Instant::now() + self.config.leader_wait);
            let Some((instance, leader)) = self.wait_for_leader(leader_until).await else {
                return Err(if self.stop.is_cancelled() {
                    SubmitError::Stopping
                } else {
                    busy(&self.no_leader())
                });
            };
            proposal.nonce = u64::from_be_bytes(chance::bytes());
            proposal.last_term = instance.term();
            let bytes = match proposal.encode() {
                Ok(bytes) => ProposalBytes(bytes.into()),
                Err(ProposalError::TooLarge { size }) => {
                    return Err(Rejection::TooLarge { size, limit: super::super::MAX_PROPOSAL }.into());
                }
                Err(error) => return Err(busy(&error.to_string())),
            };
            let mut waiter = self.waiters.register(proposal.nonce, proposal.last_term);
            // Wait concurrently for the leader's answer and for the entry to be applied locally, because the answer may
            // arrive later or be lost.
            let outcome = tokio::select! {
                biased;
                attempt = self.attempt(&instance, leader, bytes, until) => match attempt {
                    Attempt::Proposed => self.outcome(&mut waiter, until).await,
                    Attempt::NotProposed => None,
                },
                outcome = waiter.outcome() => outcome,
            };
            if let Some(outcome) = outcome {
                return outcome;
            }
            if Instant::now() >= until {
                return Err(busy("no leader accepted the change: try again later"));
            }
            tokio::time::sleep(SHORT_DELAY).await;
        }
    }

    /// Puts `change` into the log, and waits until this peer has applied it. Doing so twice does no harm.
    pub(crate) async fn change_tables(&self, change: Change) -> Result<(), SubmitError> {
        let until = Instant::now() + self.config.submit_wait;
        while Instant::now() < until {
            let leader_until = until.min(Instant::now() + self.config.leader_wait);
            let Some((instance, leader)) = self.wait_for_leader(leader_until).await else {
                return Err(SubmitError::Busy { cause: self.no_leader() });
            };
            self.attempt(&instance, leader, ProposalBytes(tables_entry(&change).into()), until).await;
            if self.read_barrier(self.barrier_wait()).await.is_ok() {
                let store = self.store.clone();
                let change = change.clone();
                let is_stored =
                    cluster_runtime::blocking(move || change.is_stored(&*store.snapshot()?)).await;
                if matches!(is_stored, Ok(Ok(true))) {
                    return Ok(());
                }
            }
            tokio::time::sleep(SHORT_DELAY).await;
        }
        Err(SubmitError::Unknown { cause: "the cluster did not apply the change in time".to_owned() })
    }

    /// Proposes the change to the leader.
    async fn attempt(
        &self,
        instance: &Instance,
        leader: PeerId,
        bytes: ProposalBytes,
        until: Instant,
    ) -> Attempt {
        let answer = if leader == self.config.local {
            timeout_at(until, instance.proposer.propose(bytes)).await.ok()
        } else {
            let limit = until.saturating_duration_since(Instant::now());
            match self.caller.call(leader, &Request::Propose(bytes.0.to_vec()), limit).await {
                Ok(answer) => Some(answer),
                Err(RaftCallError::NotSent { .. } | RaftCallError::Refused(_)) => {
                    return Attempt::NotProposed;
                }
                Err(RaftCallError::NotAnswered { .. }) => None,
            }
        };
        match answer {
            Some(Answer::NotLeader(_) | Answer::NotMember(_)) => Attempt::NotProposed,
            // Even after an error or without an answer, the proposal may be in the log.
            _ => Attempt::Proposed,
        }
    }

    /// Waits for the result of a proposed change. Returns `None` if the change was definitely not applied and never
    /// will be.
    async fn outcome(&self, waiter: &mut Waiter, until: Instant) -> Option<Result<Applied, SubmitError>> {
        timeout_at(until, waiter.outcome()).await.unwrap_or_else(|_| {
            let cause = "the cluster did not apply the change in time".to_owned();
            Some(Err(SubmitError::Unknown { cause }))
        })
    }

    /// Returns the timestamp for a new proposal: the local time, corrected if it is far ahead of the other members'
    /// clocks.
    pub(super) fn proposal_time(&self, instance: &Instance) -> UnixMillis {
        self.members_time(instance).min(cluster_runtime::now())
    }

    /// Returns the time by most members' clocks. A leader that is behind must not date their proposals back, or no claim
    /// would expire.
    pub(super) fn members_time(&self, instance: &Instance) -> UnixMillis {
        let members = || instance.roles().into_iter().map(|(peer, _)| peer).collect();
        self.clocks.fair((cluster_runtime::now(), cluster_runtime::steady_now()), members, self.config.local)
    }
}
