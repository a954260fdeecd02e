//! Calls to other members. A call is one request and one answer, with a deadline.

use super::{
    cluster_id::{Identity, complaint},
    messages::{Answer, Request},
    removed::Removed,
    runs::{RunId, Runs, Speaker},
    spares::Spares,
    trailer::Trailer,
    waiting_members::WaitingMembers,
};
use cluster_core::{
    PeerId,
    ports::raft::{RaftCallError, RaftCalls, RaftLane},
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Sends RPCs to other members. Checks that each answer comes from this cluster, and detects two processes that use the
/// same peer ID.
#[derive(Clone)]
pub(super) struct Caller {
    pub(super) calls: Arc<dyn RaftCalls>,
    pub(super) waiting_members: WaitingMembers,
    pub(super) spares: Spares,
    pub(super) removed: Removed,
    pub(super) identity: Identity,
    pub(super) foreign_peer: ForeignPeer,
    pub(super) runs: Runs,
}

/// The peer most recently found to belong to another cluster, with an explanation for the operator.
#[derive(Debug, Clone, Default)]
pub(super) struct ForeignPeer(Arc<Mutex<Option<(PeerId, String)>>>);

impl ForeignPeer {
    /// Records that `peer` belongs to another cluster. Logs `complaint` unless it repeats the previous report.
    pub(super) fn note(&self, peer: PeerId, complaint: String) {
        let mut known = self.0.lock();
        if known.as_ref().is_none_or(|known| *known != (peer, complaint.clone())) {
            tracing::error!(target: "raft", %peer, "a peer belongs to a different cluster: {complaint}");
            *known = Some((peer, complaint));
        }
    }

    /// Clears any complaint about `peer`, which turned out to belong to this cluster after all.
    pub(super) fn forget(&self, peer: &PeerId) {
        let mut known = self.0.lock();
        known.take_if(|(stranger, _)| stranger == peer);
    }

    /// Returns a message for the operator about the peer most recently found to belong to another cluster.
    pub(super) fn complaint(&self) -> Option<String> {
        let known = self.0.lock();
        known.as_ref().map(|(peer, complaint)| format!("{peer}: {complaint}"))
    }
}

impl Caller {
    pub(super) fn new(calls: Arc<dyn RaftCalls>) -> Self {
        Self {
            calls,
            waiting_members: WaitingMembers::default(),
            spares: Spares::default(),
            removed: Removed::default(),
            identity: Identity::default(),
            foreign_peer: ForeignPeer::default(),
            runs: Runs::default(),
        }
    }

    /// Sends a request and waits up to `limit` for the answer. Each kind of request has its own stream ([`RaftLane`]).
    /// The request is sent when the future is first polled, so polling order determines sending order.
    pub(super) async fn call(
        &self,
        peer: PeerId,
        request: &Request,
        limit: Duration,
    ) -> Result<Answer, RaftCallError> {
        self.call_on(peer, request.lane(), request, limit).await
    }

    /// Like [`Caller::call`], but on the given stream.
    pub(super) async fn call_on(
        &self,
        peer: PeerId,
        lane: RaftLane,
        request: &Request,
        limit: Duration,
    ) -> Result<Answer, RaftCallError> {
        let lost = |cause: &str| RaftCallError::NotAnswered { cause: cause.to_owned() };
        if let Some(cause) = self.runs.out_of_service() {
            return Err(RaftCallError::NotSent { cause });
        }
        // If two processes share the ID `peer`, send `Request::DuplicateId` instead of `request`, to warn whichever process
        // receives the call.
        let duplicate_ids =
            self.runs.duplicates_of(&peer).map(|(one, other)| Request::DuplicateId(one, other));
        let request = duplicate_ids.as_ref().unwrap_or(request);
        let mut request = request.encode();
        let cluster = self.identity.get();
        let run = self.runs.own();
        Trailer { cluster, run, at: cluster_runtime::now() }.append(&mut request);
        let call = self.calls.call(peer, lane, request);
        let answer = tokio::time::timeout(limit, call).await.map_err(|_| lost("no answer in time"))??;
        let (answer, run) = RunId::split(&answer).ok_or_else(|| lost("the answer cannot be read"))?;
        match self.runs.hear(peer, run, Instant::now()) {
            Speaker::Peer if duplicate_ids.is_none() => {}
            Speaker::Peer | Speaker::OneOfTwo(..) => {
                return Err(lost("two processes run with the identity of that peer"));
            }
            Speaker::Replaced => return Err(lost("the answer came from an earlier process of that peer")),
        }
        let answer = Answer::decode(answer).ok_or_else(|| lost("the answer cannot be read"))?;
        match &answer {
            Answer::DuplicateId(one, other) => {
                self.runs.note_duplicates(*one, *other);
                return Err(lost("the member reports another process with the identity of this peer"));
            }
            Answer::NotMember(Some(since)) => self.removed.note(*since),
            Answer::Stranger { caller, callee } => {
                if let Some(complaint) = complaint(*caller, *callee) {
                    self.foreign_peer.note(peer, complaint);
                }
            }
            _ => self.foreign_peer.forget(&peer),
        }
        Ok(answer)
    }
}
