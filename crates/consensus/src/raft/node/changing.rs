//! Requests membership changes from any member: forwards each change to the leader, and retries until the leader
//! accepts or refuses it.

use super::{
    super::{
        cluster_id::complaint,
        member_change::{ChangeRefused, MemberChange},
    },
    Answer, RaftNode, Request,
    leading::{CHANGE_TIMEOUT, MAX_VOTER_LAG},
};
use cluster_core::{PeerId, ports::consensus::MembershipError};
use std::time::Duration;
use tokio::time::Instant;

/// Pause before the leader is called again.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Extra time allowed for the leader's answer to arrive, on top of the timeout for the change itself.
const ANSWER_DELAY: Duration = Duration::from_secs(5);

/// How often the progress of a new member is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

impl RaftNode {
    /// Adds `peer` as a learner, and promotes it to voter once it has caught up with the log. Does nothing if it is
    /// already a voter. After an error, calling this again resumes the process.
    ///
    /// # Errors
    /// [`MembershipError::NotCaughtUp`] if `peer` is still a learner after `limit`. See [`MembershipError`] for the
    /// other errors.
    pub async fn add_member(&self, peer: PeerId, limit: Duration) -> Result<(), MembershipError> {
        let until = Instant::now() + limit;
        let added = self.request_change(MemberChange::AddLearner(peer), until).await?;
        if !self.until_caught_up(peer, until).await? {
            return self.promote(peer, until.saturating_duration_since(Instant::now())).await;
        }
        self.wait_for(added, until).await;
        Ok(())
    }

    /// Waits until the member `peer` lacks few enough entries to vote. Returns whether it is a voter already.
    pub(super) async fn until_caught_up(
        &self,
        peer: PeerId,
        until: Instant,
    ) -> Result<bool, MembershipError> {
        let mut logged = Instant::now();
        let mut last = None;
        loop {
            let answer = match self.at_leader(&Request::Lag(peer), until).await {
                Err(MembershipError::TimedOut { .. }) => {
                    return Err(MembershipError::NotCaughtUp { peer, lag: last });
                }
                answer => answer?,
            };
            match answer {
                Answer::Lag { is_voter: true, .. } => return Ok(true),
                Answer::Lag { lag: Some(lag), .. } if lag <= MAX_VOTER_LAG => return Ok(false),
                Answer::Lag { lag, .. } => last = lag,
                answer => return Err(unexpected(answer)),
            }
            if Instant::now() >= until {
                return Err(MembershipError::NotCaughtUp { peer, lag: last });
            }
            if logged.elapsed() >= LOG_INTERVAL {
                logged = Instant::now();
                tracing::info!(
                    target: "raft", %peer, entries_behind = last,
                    "a new member is catching up: sending it the pinset and the Raft log"
                );
            }
            tokio::time::sleep_until(until.min(Instant::now() + RETRY_DELAY)).await;
        }
    }

    /// Promotes a learner to voter.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn promote(&self, peer: PeerId, limit: Duration) -> Result<(), MembershipError> {
        self.request_change(MemberChange::Promote(peer), Instant::now() + limit).await.map(|_| ())
    }

    /// Demotes a voter to learner, so that it still receives the log but does not vote. If `peer` is the leader, it
    /// transfers leadership first.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn demote(&self, peer: PeerId, limit: Duration) -> Result<(), MembershipError> {
        self.request_change(MemberChange::Demote(peer), Instant::now() + limit).await.map(|_| ())
    }

    /// Removes a member. Does nothing if the peer is not a member. If it is the leader, it first transfers leadership.
    /// The removed peer is told, and no longer stands for election.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn remove_member(&self, peer: PeerId, limit: Duration) -> Result<(), MembershipError> {
        match self.request_change(MemberChange::Remove(peer), Instant::now() + limit).await {
            // This peer asked to remove itself and is already removed: an earlier attempt succeeded, but its answer was
            // lost.
            Err(MembershipError::Removed) if peer == self.config.local => Ok(()),
            done => done.map(|_| ()),
        }
    }

    /// Removes this peer from the cluster.
    ///
    /// # Errors
    /// As [`RaftNode::remove_member`].
    pub async fn leave(&self, limit: Duration) -> Result<(), MembershipError> {
        self.remove_member(self.config.local, limit).await
    }

    /// Transfers leadership to another voter.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn transfer_leadership(&self, to: PeerId, limit: Duration) -> Result<(), MembershipError> {
        let until = Instant::now() + limit;
        match self.at_leader(&Request::HandOver(to), until).await? {
            Answer::Done => Ok(()),
            answer => Err(unexpected(answer)),
        }
    }

    /// If this peer is the leader, transfers leadership to another voter, if any. Returns whether the transfer
    /// succeeded.
    pub async fn step_aside(&self, limit: Duration) -> bool {
        let Some(instance) = self.instance() else { return false };
        let has_others = instance.voters().len() > 1;
        if instance.leader() != Some(self.config.local) || !has_others {
            return false;
        }
        let handed_over = tokio::time::timeout(limit, self.hand_over(&instance, None)).await;
        matches!(handed_over, Ok(Answer::NotLeader(Some(_))))
    }

    /// Asks the leader for a membership change, and waits until this peer's own member list reflects it.
    async fn request_change(&self, change: MemberChange, until: Instant) -> Result<u64, MembershipError> {
        match self.at_leader(&Request::Change(change), until).await? {
            Answer::Changed(index) => {
                if change != MemberChange::Remove(self.config.local) {
                    self.wait_for(index, until).await;
                }
                Ok(index)
            }
            Answer::Stranger { caller, callee } => {
                let cause = complaint(caller, callee).unwrap_or_default();
                Err(MembershipError::Refused { peer: change.peer(), cause })
            }
            answer => Err(unexpected(answer)),
        }
    }

    /// Waits until this peer has applied the membership entry at `index`, or the deadline `until` passes. A timeout is
    /// not an error, because the change is already committed.
    pub(in super::super) async fn wait_for(&self, index: u64, until: Instant) {
        if let Some(instance) = self.instance() {
            let _ = tokio::time::timeout_at(until, instance.wait_until_applied(index)).await;
        }
    }

    /// Sends `request` to the current leader, retrying until a leader answers or the deadline `until` passes.
    async fn at_leader(&self, request: &Request, until: Instant) -> Result<Answer, MembershipError> {
        let mut cause = self.no_leader();
        let mut is_first = true;
        loop {
            if self.stop.is_cancelled() {
                return Err(MembershipError::Stopping);
            }
            if self.is_removed() {
                return Err(MembershipError::Removed);
            }
            let Some((_, leader)) = self.wait_for_leader(until.min(Instant::now() + CHANGE_TIMEOUT)).await
            else {
                if Instant::now() >= until {
                    return Err(MembershipError::TimedOut { cause });
                }
                cause = self.no_leader();
                continue;
            };
            let limit = (CHANGE_TIMEOUT + ANSWER_DELAY).min(until.saturating_duration_since(Instant::now()));
            if limit.is_zero() {
                return Err(MembershipError::TimedOut { cause });
            }
            let answer = if leader == self.config.local {
                tokio::time::timeout(limit, self.answer_as_leader(request))
                    .await
                    .map_err(|_| "no majority answered".to_owned())
            } else {
                self.caller.call(leader, request, limit).await.map_err(|error| error.to_string())
            };
            match answer {
                Ok(answer) => match answer.accepted_by(&leader) {
                    Ok(answer) => return Ok(answer),
                    Err(why) => cause = why,
                },
                // After the deadline, keep the previous attempt's error, which is more informative than a timeout.
                Err(why) if is_first || Instant::now() < until => cause = why,
                Err(_) => {}
            }
            is_first = false;
            if !self.pause(until).await {
                return Err(MembershipError::TimedOut { cause });
            }
        }
    }

    /// Answers a local or remote request that only the leader can handle.
    pub(super) async fn answer_as_leader(&self, request: &Request) -> Answer {
        match request {
            Request::Change(change) => self.change(*change).await,
            Request::Lag(peer) => self.lag(*peer),
            Request::HandOver(to) => self.hand_over_to(*to).await,
            _ => Answer::Failed("this request is not for a leader".to_owned()),
        }
    }
}

fn unexpected(answer: Answer) -> MembershipError {
    match answer {
        Answer::Refused(ChangeRefused::LastVoter(peer)) => MembershipError::LastVoter { peer },
        Answer::Refused(ChangeRefused::NotMember(peer)) => MembershipError::NotMember { peer },
        Answer::Refused(ChangeRefused::NotVoter(peer)) => MembershipError::NotVoter { peer },
        _ => MembershipError::TimedOut {
            cause: "the answer of the leader does not fit the request".to_owned(),
        },
    }
}
