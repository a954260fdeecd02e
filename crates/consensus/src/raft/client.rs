//! Calls one other member, and translates failures into openraft's errors.

use super::{
    NodeId,
    caller::Caller,
    log_store::RaftLogStore,
    messages::{Answer, AppendAnswer, Request},
    type_config::TypeConfig,
};
use cluster_core::ports::raft::{RaftCallError, RaftLane};
use openraft::{
    errors::{NetworkError, RPCError, Unreachable},
    raft::{AppendEntriesRequest, AppendError, AppendResult},
};
use std::time::Duration;
use tokio::time::Instant;

pub(super) struct Client {
    pub(super) caller: Caller,
    pub(super) log: RaftLogStore,
    pub(super) target: NodeId,
}

/// The error reported to openraft when a request gets no usable answer.
pub(super) type CallError = RPCError<TypeConfig>;

impl Client {
    pub(super) async fn call(&self, request: Request, limit: Duration) -> Result<Answer, CallError> {
        self.caller.call(self.target.peer(), &request, limit).await.map_err(call_error)
    }

    /// Returns whether the target member recently requested a change or read, and so may be blocked until it receives
    /// the next commit index.
    pub(super) fn is_peer_waiting(&self, now: Instant) -> bool {
        self.caller.waiting_members.may_wait(&self.target.peer(), now)
    }

    /// Sends an `AppendEntries` request, which may carry no entries and only update the commit index.
    pub(super) async fn append(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
        lane: RaftLane,
        limit: Duration,
    ) -> Result<AppendResult<TypeConfig>, CallError> {
        let before = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(before);
        // The leader may be the only voter, so it must not wait for a learner.
        let _awaited = last
            .filter(|_| self.caller.spares.is_voter(self.target.peer()))
            .map(|last| self.log.flush_reports().await_answer(last.index));
        let request = Request::Append(request);
        match self.caller.call_on(self.target.peer(), lane, &request, limit).await.map_err(call_error)? {
            Answer::Append(AppendAnswer::Success) => Ok(Ok(last)),
            Answer::Append(AppendAnswer::PartialSuccess(taken)) => Ok(Ok(taken)),
            Answer::Append(AppendAnswer::Conflict) => {
                let log_id = before.ok_or_else(|| unexpected("the start of the log cannot conflict"))?;
                Ok(Err(AppendError::Conflict { log_id, hint: None }))
            }
            Answer::Append(AppendAnswer::HigherVote(vote)) => Ok(Err(AppendError::HigherVote(vote))),
            answer => Err(refused(answer)),
        }
    }
}

fn call_error(error: RaftCallError) -> CallError {
    match error {
        RaftCallError::NotSent { .. } | RaftCallError::Refused(_) => Unreachable::from_string(error).into(),
        RaftCallError::NotAnswered { .. } => NetworkError::from_string(error).into(),
    }
}

pub(super) fn unexpected(what: &str) -> CallError {
    NetworkError::from_string(what).into()
}

pub(super) fn refused(answer: Answer) -> CallError {
    match answer {
        Answer::Failed(cause) => NetworkError::from_string(cause).into(),
        Answer::Stranger { .. } => unexpected("the two peers belong to different clusters"),
        Answer::NotMember(_) => unexpected("the other peer says that this one is not a member"),
        _ => unexpected("the answer does not fit the request"),
    }
}
