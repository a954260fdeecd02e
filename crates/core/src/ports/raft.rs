//! Raft's transport interfaces, for sending requests to other members and handling incoming requests.

use super::BoxFuture;
use libp2p_identity::PeerId;

/// Maximum size of a Raft request or reply, in bytes. Must fit a snapshot chunk or a batch of log entries. Batches are
/// cut off once they reach 1 MiB, but a large final entry can overshoot that.
pub const MAX_RAFT_MESSAGE: usize = 4 * 1024 * 1024;

/// A class of Raft traffic. Each class uses a separate stream per peer, to avoid head-of-line blocking.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RaftLane {
    /// Heartbeats and votes: small, latency-sensitive messages whose delay can trigger a new election.
    Control,
    /// Log entries and proposals, plus any requests that must be delivered in order with them.
    Log,
    /// Snapshots. They are large, and not urgent.
    Snapshot,
}

impl RaftLane {
    /// All lanes (independent channels for Raft traffic).
    pub const ALL: [Self; 3] = [Self::Control, Self::Log, Self::Snapshot];
}

/// The reason a peer refuses Raft requests from another peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RaftRefusal {
    /// The sender is neither a member of the receiver's cluster nor inviting the receiver to join a cluster.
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
        /// The error that occurred while waiting for the reply.
        cause: String,
    },
    /// The peer refused the request without reading it.
    #[error("the peer refused the request: {0}")]
    Refused(RaftRefusal),
}

/// Sends Raft requests to other cluster members.
///
/// # Contract
/// * **Order.** Calls to one peer in one lane arrive in the order in which their futures were first polled. The answers
///   may come in another order. Lanes do not wait for each other.
/// * **Loss.** [`RaftCallError::NotSent`] is returned only if the request certainly did not leave this peer.
///   A request is never delivered twice.
/// * **Identity.** The answer comes from the named peer, and that peer knows who sent the request.
/// * **Limits.** Requests and replies are at most [`MAX_RAFT_MESSAGE`] bytes. Requests are queued locally until the
///   remote peer can accept them. When the queue is full, calls fail with [`RaftCallError::NotSent`].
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

/// Handles incoming Raft requests from other cluster members.
///
/// # Contract
/// * For each peer and lane, `answer` is called, and its future first polled, in the order the requests were sent.
///   After that, the futures run concurrently.
/// * An answer has at most [`MAX_RAFT_MESSAGE`] bytes.
/// * **Cancel safety.** When the caller disconnects, the futures of its requests are dropped. The request may or may
///   not have been carried out.
pub trait RaftAnswers: Send + Sync + 'static {
    /// Decides whether to accept a request from `from`. Called before each request is read. Must not block.
    ///
    /// Do not refuse a sender just because it is not in the local member list: the list may be outdated after downtime,
    /// and is empty while this peer is joining.
    ///
    /// # Errors
    /// The reason for the refusal, which is sent back to `from`.
    fn admit(&self, from: &PeerId) -> Result<(), RaftRefusal>;

    /// Handles a Raft request and returns the encoded reply. The sender, `from`, has already passed the admission
    /// check.
    fn answer(&self, from: PeerId, request: Vec<u8>) -> BoxFuture<'_, Vec<u8>>;
}
