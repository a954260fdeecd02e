//! The error type of the operations that a peer offers to its API servers.

use super::{
    add_input_error::AddInputError,
    consensus::{BarrierError, MembershipError, Rejection, SubmitError},
    datastore::StoreError,
    event_position::EventPosition,
    ipfs_error::IpfsError,
    rpc::CallError,
    swarm::ConnectError,
};
use crate::{
    ErrorKind, PeerId,
    pinset::search::SearchError,
    tenant::{OverQuota, TOO_MANY_REQUESTS},
};

/// Why an API operation failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// A pinset change was refused, or it is unknown whether it was applied.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The IPFS daemon failed.
    #[error(transparent)]
    Ipfs(#[from] IpfsError),
    /// A call to another peer failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// This peer could not connect to another one.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// A Raft membership change failed.
    #[error(transparent)]
    Membership(#[from] MembershipError),
    /// A strongly consistent read failed: this peer could not confirm that it is up to date.
    #[error(transparent)]
    Barrier(#[from] BarrierError),
    /// The pinset of this peer cannot be read yet.
    #[error(
        "this peer is not ready: it is still catching up with the cluster after starting; try again later, or ask \
         another peer"
    )]
    NotReady,
    /// The peer may lack changes on which the request depends.
    #[error(
        "this peer may lack changes, so it does not know whether the content has a policy: try again later, or ask another \
         peer. The operator's `cluster-ctl health content` names the peers that it waits for"
    )]
    Behind,
    /// Peers cannot be removed with the Merkle-CRDT, which keeps no member list (reference/rest-api.md#endpoints).
    #[error("crdt consensus component cannot remove peers")]
    CannotRemovePeers,
    /// `peers rm --forget` named the peer that received the request.
    #[error(
        "a peer cannot permanently remove itself: run `peers rm --forget` with its ID on another \
         peer"
    )]
    ForgetSelf,
    /// A peer was not removed, because it has copies that pins need.
    #[error(
        "the peer was not removed: {at_risk} {} at risk, with too few complete copies on other peers. Other peers are \
         fetching or checking {copying} of them: try again later, or see with `peers drain` what holds them up. `peers rm --force` removes the peer regardless",
        if *at_risk == 1 { "pin is" } else { "pins are" }
    )]
    PinsAtRisk {
        /// Number of pins that would have fewer copies than their minimum replication factor.
        at_risk: u64,
        /// How many of them are allocated to enough other peers.
        copying: u64,
    },
    /// A request names a peer that is no member and holds no pins.
    #[error("the peer {0} is not in this cluster: `cluster-ctl peers ls` lists the members")]
    UnknownPeer(Box<PeerId>),
    /// The cluster as it is cannot do what was asked; nothing changed.
    #[error("cannot {what}: {cause}")]
    Impossible {
        /// What was asked.
        what: &'static str,
        /// The cause and the remedy.
        cause: String,
    },
    /// The list of peers removed with `peers rm --forget` could not be saved; nothing changed.
    #[error("cannot save the list of permanently removed peers (`peers rm --forget`): {cause}")]
    Forgotten {
        /// Why the list could not be written.
        cause: String,
    },
    /// The CID is not in the pinset.
    #[error("pin is not part of the pinset")]
    NotPinned,
    /// A pin search failed.
    #[error(transparent)]
    Search(#[from] SearchError),
    /// The pagination cursor does not belong to this listing.
    #[error("the cursor does not belong to this list: start again without a cursor")]
    BadPosition,
    /// Some changes after the requested position have already been pruned from the change feed.
    #[error(
        "the cursor is too old: some changes after it are no longer kept. List the pins again, then read the \
         changes from cursor {oldest}"
    )]
    EventsGone {
        /// The oldest position from which the change feed can still be read without gaps.
        oldest: EventPosition,
    },
    /// An `add` option is invalid, or is incompatible with the uploaded content or with another option.
    #[error("{0}")]
    BadImport(String),
    /// The upload cannot be read, or ended early.
    #[error(transparent)]
    AddInput(#[from] AddInputError),
    /// Too few peers received all blocks of the upload.
    #[error("failed to put block on all destinations: {complete} of {wanted} copies are complete ({cause})")]
    TooFewCopies {
        /// Number of peers that received all blocks.
        complete: usize,
        /// Minimum number of peers that had to receive all blocks.
        wanted: usize,
        /// The error of the last peer that failed.
        cause: String,
        /// Whether a receiver could not be reached.
        is_holder_lost: bool,
    },
    /// An upload has failed, perhaps only because a peer is away.
    #[error("{failure}")]
    PeerAway {
        /// How it has failed.
        failure: Box<ApiError>,
        /// Whether the peer was there when the upload began.
        has_left_meanwhile: bool,
    },
    /// The peer is configured as a follower, which never changes the pinset.
    #[error("this peer is configured to be in follower mode. Write operations are disabled")]
    FollowerMode,
    /// This version does not support the requested feature.
    #[error("{what} is not supported by this version")]
    Unsupported {
        /// The name of the unsupported feature.
        what: &'static str,
    },
    /// The caller's token lacks a scope.
    #[error(transparent)]
    NotAllowed(#[from] crate::access::NotAllowed),
    /// A tenant may not do this.
    #[error("{0}")]
    NotForTenant(String),
    /// This CID is denied.
    #[error("{0} is on the denylist: the operator of the cluster has taken it down")]
    Denied(String),
    /// A tenant has passed its limit on requests.
    #[error("{TOO_MANY_REQUESTS} {limit} a second, and all of them are used")]
    TooManyRequests {
        /// Requests a second.
        limit: u64,
    },
    /// Something other than a pin or a peer does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The peer is stopping.
    #[error("the peer is stopping")]
    Stopping,
}

impl From<OverQuota> for ApiError {
    fn from(refusal: OverQuota) -> Self {
        Self::Submit(Rejection::from(refusal).into())
    }
}

impl ApiError {
    /// Returns whether a quota is the cause.
    pub fn is_over_quota(&self) -> bool {
        matches!(self, Self::Submit(SubmitError::Rejected(Rejection::OverQuota(_))))
    }

    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Submit(e) => e.kind(),
            Self::Store(e) => e.kind(),
            Self::Ipfs(e) => e.kind(),
            Self::Membership(e) => e.kind(),
            Self::Barrier(e) => e.kind(),
            Self::PeerAway { failure, .. } => failure.kind(),
            Self::Call(_) | Self::Connect(_) | Self::NotReady | Self::TooFewCopies { .. } => {
                ErrorKind::Unavailable
            }
            Self::CannotRemovePeers | Self::Forgotten { .. } => ErrorKind::Internal,
            Self::ForgetSelf | Self::Search(SearchError::Order) => ErrorKind::Invalid,
            Self::PinsAtRisk { .. } | Self::Impossible { .. } => ErrorKind::Conflict,
            Self::Search(SearchError::Store(e)) => e.kind(),
            Self::Search(SearchError::NotReady { .. }) => ErrorKind::Busy,
            Self::BadPosition | Self::BadImport(_) | Self::AddInput(_) => ErrorKind::Invalid,
            Self::EventsGone { .. } => ErrorKind::Gone,
            Self::NotPinned | Self::UnknownPeer(_) | Self::NotFound(_) => ErrorKind::NotFound,
            Self::FollowerMode | Self::NotAllowed(_) | Self::NotForTenant(_) | Self::Denied(_) => {
                ErrorKind::Forbidden
            }
            Self::TooManyRequests { .. } => ErrorKind::Busy,
            Self::Unsupported { .. } => ErrorKind::Unsupported,
            Self::Stopping | Self::Behind => ErrorKind::Unavailable,
        }
    }
}
