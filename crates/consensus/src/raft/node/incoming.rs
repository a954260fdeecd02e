//! Answering the requests of other members.

use super::{
    super::{
        clocks::MAX_AHEAD,
        cluster_id::{ClusterId, complaint},
        codec::{log_id, position, stored_membership},
        messages::{AppendAnswer, UNREADABLE},
        position::LogPosition,
        proposal::{Proposal, ProposalError, tables_in},
        rows::{AppliedRow, CLUSTER, cluster_row},
        runs::Speaker,
        snapshot::{Chunks, HeldSpool, SnapshotBody},
        soundness,
        trailer::Trailer,
        type_config::{TypeConfig, Vote, alias},
    },
    Answer, Instance, NodeId, ProposalBytes, RaftNode, Request,
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::datastore::{Durability, StoreError},
};
use openraft::{async_runtime::WatchReceiver as _, raft::AppendError};
use tokio::time::Instant;

type Snapshot = alias::SnapshotOf<TypeConfig, SnapshotBody>;
type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;

/// Validates another member's proposal and returns its bytes. A timestamp too far in the future is replaced with the
/// leader's time. Stored request results expire relative to the latest timestamp in the log, so one wrong clock could
/// otherwise expire them all.
fn check_proposal(bytes: Vec<u8>, now: UnixMillis) -> Result<Vec<u8>, ProposalError> {
    if tables_in(&bytes).is_some() {
        return Ok(bytes);
    }
    let proposal = Proposal::decode(&bytes)?;
    if proposal.at <= now.plus(MAX_AHEAD) {
        return Ok(bytes);
    }
    Proposal { at: now, ..proposal }.encode()
}

impl RaftNode {
    /// Handles an encoded request from another peer and returns the encoded answer. Refuses all requests from other
    /// clusters, and most requests from non-members.
    ///
    /// # Cancel safety
    /// After dropping the future, the request may have taken effect or not.
    pub async fn answer(&self, from: PeerId, request: &[u8]) -> Vec<u8> {
        let mut answer = self.answer_to(from, request).await.encode();
        answer.extend(self.caller.runs.own().to_bytes());
        answer
    }

    async fn answer_to(&self, from: PeerId, request: &[u8]) -> Answer {
        let unreadable = || Answer::Failed(UNREADABLE.to_owned());
        let Some((request, trailer)) = Trailer::split(request) else { return unreadable() };
        match self.caller.runs.hear(from, trailer.run, Instant::now()) {
            Speaker::Peer => {}
            Speaker::Replaced => {
                return Answer::Failed("the request came from an earlier process of that peer".to_owned());
            }
            Speaker::OneOfTwo(one, other) => return Answer::DuplicateId(one, other),
        }
        if let Some(cause) = self.caller.runs.out_of_service() {
            return Answer::Failed(cause);
        }
        if let (Some(callee), Some(caller)) = (self.caller.identity.get(), trailer.cluster)
            && let Some(complaint) = complaint(callee, caller)
        {
            self.caller.foreign_peer.note(from, complaint);
            return Answer::Stranger { caller, callee };
        }
        self.clocks.note(from, trailer.at, cluster_runtime::steady_now());
        let Some(request) = Request::decode(request) else { return unreadable() };
        if let Some(cluster) = trailer.cluster
            && self.caller.identity.get().is_none()
            && let Err(cause) = self.meet(from, cluster, &request).await
        {
            return Answer::Failed(cause);
        }
        self.handle(from, request).await
    }

    /// Records on the disk that this peer belongs to the leader's cluster. This must happen before the peer
    /// acknowledges anything that the leader sends.
    pub(super) async fn adopt(&self, cluster: ClusterId) -> Result<(), String> {
        self.write_row(CLUSTER, Some(cluster_row(cluster)), Durability::Flushed).await?;
        tracing::info!(target: "raft", %cluster, "this peer has joined a cluster");
        self.caller.identity.set_adopted(Some(cluster));
        Ok(())
    }

    /// Logs a request that violates the protocol.
    fn complain(&self, from: PeerId, cause: &str) {
        tracing::error!(
            target: "raft", peer = %from,
            "refused a request that violates the Raft protocol: {cause}. The member that sent it may have faulty \
             RAM or a bug"
        );
    }

    async fn handle(&self, from: PeerId, request: Request) -> Answer {
        if let Request::DuplicateId(one, other) = request {
            self.caller.runs.note_duplicates(one, other);
            return Answer::Done;
        }
        let failed = |error: &dyn std::fmt::Display| Answer::Failed(error.to_string());
        let Some(instance) = self.instance() else {
            return match request {
                // openraft is not running, so these requests cannot be handled. `NotLeader` tells the sender that the
                // request had no effect and can safely be retried on another member.
                Request::Propose(_)
                | Request::Change(_)
                | Request::Lag(_)
                | Request::HandOver(_)
                | Request::Newcomer => Answer::NotLeader(None),
                _ => Answer::Failed(self.no_leader()),
            };
        };
        if let Some(refusal) = instance.refusal(from, &request) {
            return refusal;
        }
        if let Err(cause) = instance.check(from, &request) {
            self.complain(from, cause);
            return Answer::Failed(format!("the request is refused: {cause}"));
        }
        match request {
            Request::Append(request) => match instance.raft.append_entries(request).await {
                Ok(Ok(_)) => Answer::Append(AppendAnswer::Success),
                Ok(Err(AppendError::Conflict { .. })) => Answer::Append(AppendAnswer::Conflict),
                Ok(Err(AppendError::HigherVote(vote))) => Answer::Append(AppendAnswer::HigherVote(vote)),
                Err(error) => failed(&error),
            },
            Request::Vote(mut request) => {
                // openraft waives a lease only for the leader that holds it, so name that one. No read relies on it.
                if let Some(leader) = &mut request.leadership_transfer_from {
                    *leader = instance.raft.server_metrics().borrow_watched().vote;
                }
                instance.raft.vote(request).await.map_or_else(|error| failed(&error), Answer::Vote)
            }
            Request::PreVote(request) => match instance.raft.pre_vote(request).await {
                Ok(answer) => Answer::Vote(answer),
                Err(error) => failed(&error),
            },
            Request::TransferLeader(request) => match instance.raft.handle_transfer_leader(request).await {
                Ok(answer) => Answer::Transfer(answer.is_ok()),
                Err(error) => failed(&error),
            },
            Request::Offer { last, parts } => {
                let missing = self.with_spool(&instance, move |spool| spool.missing(last, &parts)).await;
                missing.map_or_else(Answer::Failed, Answer::Missing)
            }
            Request::Chunk(bytes) => {
                match self.with_spool(&instance, move |spool| spool.add_foreign(bytes)).await {
                    Ok(Ok(())) => Answer::ChunkTaken,
                    Ok(Err(error)) => failed(&error),
                    Err(cause) => Answer::Failed(cause),
                }
            }
            Request::Install { vote, applied, chunks, digest } => {
                let cluster = self.caller.identity.get();
                if let Err(cause) = instance.check_snapshot((from, &vote), &applied, cluster) {
                    self.complain(from, cause);
                    return Answer::Failed(format!("the snapshot is refused: {cause}"));
                }
                instance.install(vote, applied, chunks, digest).await
            }
            Request::Propose(bytes) => match check_proposal(bytes, self.members_time(&instance)) {
                Ok(bytes) => {
                    self.caller.waiting_members.note(from, Instant::now());
                    instance.proposer.propose(ProposalBytes(bytes.into())).await
                }
                // Reject the proposal: once in the log, an undecodable entry would stop every member that tried to
                // apply it.
                Err(error) => failed(&error),
            },
            Request::ReadIndex => {
                self.caller.waiting_members.note(from, Instant::now());
                instance.confirmed_index().await
            }
            request @ (Request::Change(_) | Request::Lag(_) | Request::HandOver(_)) => {
                self.answer_as_leader(&request).await
            }
            Request::Newcomer => self.welcome(from).await,
            Request::Greet => Answer::Greeting(self.caller.identity.get()),
            // Already handled at the top of this function, since `DuplicateId` must be processed even while openraft is down.
            Request::DuplicateId(..) => Answer::Done,
            Request::Removed(since) => {
                self.caller.removed.note(since);
                Answer::Done
            }
        }
    }

    /// Runs a blocking closure with access to the spool, the staging area for incoming snapshot chunks.
    async fn with_spool<T: Send + 'static>(
        &self,
        instance: &Instance,
        work: impl FnOnce(&mut HeldSpool) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, String> {
        let mut spool = instance.spool.hold().ok_or("another snapshot is being installed")?;
        let done = cluster_runtime::blocking(move || work(&mut spool)).await;
        done.map_err(|error| error.to_string())?.map_err(|error| self.store_refused(&error))
    }
}

impl Instance {
    /// Returns a refusal if `request` is for members only and `from` is not a member. This is how a removed peer learns
    /// of its removal when it requests votes.
    fn refusal(&self, from: PeerId, request: &Request) -> Option<Answer> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let node = NodeId::from(from);
        let settled = &metrics.committed_membership_config;
        let is_known = metrics.membership_config.membership().get_node(&node).is_some()
            || settled.membership().get_node(&node).is_some();
        if is_known {
            return None;
        }
        let since = settled.log_id().as_ref().map(position);
        let is_new = metrics.membership_config.membership().nodes().next().is_none();
        match request {
            // Accept these requests from non-members too: the sender may have been added by a log entry that this peer
            // has not received yet.
            Request::Append(_)
            | Request::Offer { .. }
            | Request::Chunk(_)
            | Request::Install { .. }
            | Request::TransferLeader(_)
            | Request::Greet
            | Request::DuplicateId(..) => None,
            // Do not vote: this peer may be a voter that lost its disk, and has forgotten how it voted and what it
            // acknowledged.
            Request::Vote(_) | Request::PreVote(_) if is_new => Some(Answer::Failed(
                "this peer does not vote: it is not a member of a cluster yet".to_owned(),
            )),
            Request::Vote(vote) | Request::PreVote(vote) => {
                let last = vote.last_log_id.as_ref().map(position);
                (last < since).then_some(Answer::NotMember(since))
            }
            Request::Propose(_)
            | Request::ReadIndex
            | Request::Change(_)
            | Request::Lag(_)
            | Request::HandOver(_)
            | Request::Newcomer
            | Request::Removed(_) => Some(Answer::NotMember(since)),
        }
    }

    /// Installs the received snapshot, provided that all its chunks have arrived.
    async fn install(&self, vote: Vote, applied: AppliedRow, chunks: u64, digest: [u8; 32]) -> Answer {
        let Some(last_membership) = stored_membership(&applied.membership) else {
            return Answer::Failed("the members of the snapshot cannot be read".to_owned());
        };
        let Some(spool) = self.spool.hold() else {
            return Answer::Failed("another snapshot is being installed".to_owned());
        };
        let checked = move || spool.is_whole(chunks, digest).map(|is_whole| is_whole.then_some(spool));
        let spool = match cluster_runtime::blocking(checked).await {
            Ok(Ok(Some(spool))) => spool,
            Ok(Ok(None)) => return Answer::Failed("the snapshot is not whole".to_owned()),
            Ok(Err(error)) => {
                tracing::error!(target: "raft", %error, "cannot install the snapshot received from the leader");
                return Answer::Failed(error.to_string());
            }
            Err(error) => return Answer::Failed(error.to_string()),
        };
        let meta = SnapshotMeta { last_log_id: applied.last.map(log_id), last_membership };
        let chunks = Chunks::Spooled(spool);
        let body = SnapshotBody { clock: applied.clock, cluster: applied.cluster, chunks };
        match self.raft.install_full_snapshot(vote, Snapshot { meta, snapshot: body }).await {
            Ok(answer) => Answer::Installed(answer.vote),
            Err(error) => Answer::Failed(error.to_string()),
        }
    }

    /// Rejects invalid requests that would make openraft panic or misbehave; see the `soundness` module.
    fn check(&self, from: PeerId, request: &Request) -> Result<(), &'static str> {
        let from = NodeId::from(from);
        match request {
            Request::Append(request) => {
                let committed = self.committed();
                // A deposed leader's entries may legitimately conflict with committed ones, so skip that check if its
                // vote is stale. openraft will reject the request and tell the sender that it was deposed.
                let is_current = request.vote >= self.raft.server_metrics().borrow_watched().vote;
                soundness::of_append(from, request, committed.filter(|_| is_current))
            }
            Request::Vote(request) | Request::PreVote(request) => {
                soundness::of_candidate(from, &request.vote)
            }
            Request::TransferLeader(request) => soundness::of_leader(from, request.from_leader()),
            _ => Ok(()),
        }
    }

    fn check_snapshot(
        &self,
        leader: (PeerId, &Vote),
        applied: &AppliedRow,
        cluster: Option<ClusterId>,
    ) -> Result<(), &'static str> {
        let leader = (NodeId::from(leader.0), leader.1);
        soundness::of_snapshot(leader, applied, (self.committed(), cluster))
    }

    fn committed(&self) -> Option<LogPosition> {
        self.raft.data_metrics().borrow_watched().local_committed.as_ref().map(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::{
        PinKey, ReplicationFactors,
        pinset::Ordered,
        ports::consensus::{Operation, OperationKind},
    };

    #[test]
    fn a_clock_that_is_far_ahead_counts_for_nothing() {
        let key = PinKey::from_bytes(&[1, 0x55, 0, 1, 7]).unwrap();
        let ordered = Ordered {
            operation: Operation::new(OperationKind::Unpin(key)),
            replication: ReplicationFactors::EVERYWHERE,
        };
        let at = |at: UnixMillis| {
            Proposal { ordered: ordered.clone(), at, nonce: 1, last_term: 1 }.encode().unwrap()
        };
        let now = cluster_runtime::now();
        let ahead = at(now.plus(MAX_AHEAD * 10));
        let cut = Proposal::decode(&check_proposal(ahead, now).unwrap()).unwrap().at;
        assert!(cut >= now && cut < now.plus(MAX_AHEAD * 5));
        for kept in [now, UnixMillis(0), now.plus(MAX_AHEAD / 2)] {
            assert_eq!(check_proposal(at(kept), now).unwrap(), at(kept));
        }
        assert!(check_proposal(vec![1, 2, 3], now).is_err());
    }
}
