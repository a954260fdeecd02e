//! The ports between Raft and the swarm: requests to other members, and answers to theirs.

use super::BoxFuture;
use libp2p_identity::PeerId;

/// Largest request or answer, in bytes. It must have room for a part of a snapshot, and for the log entries of one
/// request. The sender adds entries until they have 1 MiB, but the last one may be large.
pub const MAX_RAFT_MESSAGE: usize = 4 * 1024 * 1024;

/// The kind of a request. Each kind has its own stream to a peer, so that none waits for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RaftLane {
    /// Heartbeats and votes. They are small, and if they are late the leader loses its leadership.
    Control,
    /// Log entries, proposals, and requests that must not overtake them.
    Log,
    /// Snapshots. They are large, and not urgent.
    Snapshot,
}

impl RaftLane {
    /// Every lane.
    pub const ALL: [Self; 3] = [Self::Control, Self::Log, Self::Snapshot];
}

/// Why a peer refuses the requests of another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RaftRefusal {
    /// The sender is not a member of this peer's cluster, and is not adding this peer to its own cluster.
    #[error("the sender is not a member of the receiver's Raft cluster")]
    NotMember,
}

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RaftCallError {
    /// The request did not leave this peer.
    #[error("the peer cannot be reached: {cause}")]
    NotSent {
        /// Why the request was not sent.
        cause: String,
    },
    /// The request was sent, but no answer came. It may have been carried out.
    #[error("the peer did not answer: {cause}")]
    NotAnswered {
        /// What failed while this peer waited.
        cause: String,
    },
    /// The peer refused the request without reading it.
    #[error("the peer refused the request: {0}")]
    Refused(RaftRefusal),
}

/// Calls other members.
///
/// # Contract
/// * **Order.** Calls to one peer in one lane arrive in the order in which their futures were first polled. The answers
///   may come in another order. Lanes do not wait for each other.
/// * **Loss.** [`RaftCallError::NotSent`] is returned only if the request certainly did not leave this peer.
///   A request is never delivered twice.
/// * **Identity.** The answer comes from the named peer, and that peer knows who sent the request.
/// * **Limits.** A request and an answer have at most [`MAX_RAFT_MESSAGE`] bytes. Requests that the other peer cannot
///   take yet wait on this one. If too many wait, further calls fail with [`RaftCallError::NotSent`].
/// * **Cancel safety.** Dropping the future withdraws its request, unless sending has begun.
pub trait RaftCalls: Send + Sync + 'static {
    /// Sends a request and waits for its answer, without a time limit.
    fn call(
        &self,
        peer: PeerId,
        lane: RaftLane,
        request: Vec<u8>,
    ) -> BoxFuture<'_, Result<Vec<u8>, RaftCallError>>;
}

/// Answers requests of other members.
///
/// # Contract
/// * Requests of one peer in one lane are passed on, and their futures polled for the first time, in the order in which
///   they were sent. They are then answered concurrently.
/// * An answer has at most [`MAX_RAFT_MESSAGE`] bytes.
/// * **Cancel safety.** When the caller disconnects, the futures of its requests are dropped. The request may or may
///   not have been carried out.
pub trait RaftAnswers: Send + Sync + 'static {
    /// Says whether requests of a peer are answered. Called for each request before any of it is read. Must not block.
    ///
    /// Do not refuse a peer only because it is missing in this peer's list of members. A member that was away must
    /// answer members that it does not know yet, and a peer that joins knows no members at all.
    ///
    /// # Errors
    /// Why requests are refused. The peer gets this as the answer.
    fn admit(&self, from: &PeerId) -> Result<(), RaftRefusal>;

    /// Answers a request of a peer that was admitted.
    fn answer(&self, from: PeerId, request: Vec<u8>) -> BoxFuture<'_, Vec<u8>>;
}
