//! The interface to the consensus backend, through which peers agree on changes to the pinset.

mod etag;
mod raft_health;
mod strong;

pub use etag::Etag;
pub use raft_health::{RaftHealth, RaftMember, RaftRole, RaftState};
pub use strong::{BarrierError, MembershipError};

use super::{BoxFuture, History, history::Progress};
use crate::{
    ErrorKind, Pin, PinKey,
    claims::{Action, ClaimChange, Source},
    ports::datastore::StoreError,
    tables::{Change, Rows},
    tenant::OverQuota,
};
use cid::Cid;
use libp2p_identity::PeerId;
use std::{future::ready, time::Duration};

/// A change of the pinset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperationKind {
    /// Add or replace a pin. If the pin already lists allocations, they are used unchanged.
    Pin(Box<Pin>),
    /// Pin `pin.cid`, copying the options and allocations of the existing pin `from`. If `pin` sets a name or an
    /// expiry, these override the copied values (reference/behaviour.md#taking-in-a-pin).
    PinUpdate {
        /// The new pin.
        pin: Box<Pin>,
        /// The pin to copy from.
        from: Cid,
    },
    /// Remove a pin.
    Unpin(PinKey),
    /// Change the claims on a CID, and the pin that is derived from them.
    Claim(Box<ClaimChange>),
}

impl OperationKind {
    /// Returns the key of the pin that changes.
    pub fn key(&self) -> PinKey {
        match self {
            Self::Pin(pin) | Self::PinUpdate { pin, .. } => pin.key(),
            Self::Unpin(key) => key.clone(),
            Self::Claim(change) => change.key.clone(),
        }
    }

    /// Returns the pin that is requested, if any.
    pub fn pin(&self) -> Option<&Pin> {
        match (self, self.claim().map(|change| &change.action)) {
            (Self::Pin(pin) | Self::PinUpdate { pin, .. }, _) => Some(pin),
            (_, Some(Action::Put { claim, .. })) => Some(&claim.pin),
            _ => None,
        }
    }

    /// Returns the change of claims, if this is one.
    pub fn claim(&self) -> Option<&ClaimChange> {
        if let Self::Claim(change) = self { Some(change) } else { None }
    }
}

/// A condition that must be true when the operation is applied.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Precondition {
    /// There is no condition.
    #[default]
    None,
    /// The pin exists and has this ETag.
    IfMatch(Etag),
    /// The CID must not be in the pinset yet.
    IfAbsent,
}

/// A caller's idempotency key: 1 to 255 bytes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RequestId(Box<str>);

impl RequestId {
    /// Longest key accepted, in bytes.
    pub const MAX_LEN: usize = 255;

    /// Wraps an idempotency key; returns `None` if it is empty or too long.
    pub fn new(text: &str) -> Option<Self> {
        (!text.is_empty() && text.len() <= Self::MAX_LEN).then(|| Self(text.into()))
    }

    /// Returns the text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// A requested change to the pinset, with all the data needed to validate and apply it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// What to change.
    pub kind: OperationKind,
    /// The condition under which to apply the change.
    pub precondition: Precondition,
    /// Idempotency key: submissions with the same key are applied once.
    pub request_id: Option<RequestId>,
    /// The pin's lifetime, if the request gave a relative expiry. The idempotency check compares this instead of the
    /// derived `expire_at`, which differs on every retry.
    pub expires_in: Option<Duration>,
    /// Candidate peers for the pin, best first. Allocations are picked from this list when the operation is applied.
    pub ranked_candidates: Vec<PeerId>,
    /// Whether a peer changes the pin's allocations by itself. Such a change keeps the pin's timestamp, and yields to
    /// what a user does to the pin on another peer meanwhile.
    pub is_repair: bool,
    /// Whether this is the pin of an upload, which must not weaken a version that this peer does not know yet. With Raft, the
    /// precondition sees to that, so its log does not have this.
    pub is_upload: bool,
    /// The time by the other writers' clocks, which dates the change. Raft takes it only if its own estimate is far off.
    pub writers_time: Option<crate::UnixMillis>,
    /// The date of the claims that it ends, if that is later.
    pub removal_time: crate::UnixMillis,
    /// Rows of tables that are written if the operation is applied, in the same change.
    pub rows: Rows,
}

impl Operation {
    /// Makes an operation without precondition, request id or candidates.
    pub fn new(kind: OperationKind) -> Self {
        Self {
            kind,
            precondition: Precondition::None,
            request_id: None,
            expires_in: None,
            ranked_candidates: Vec::new(),
            is_repair: false,
            is_upload: false,
            writers_time: None,
            removal_time: crate::UnixMillis(0),
            rows: Rows::default(),
        }
    }
}

/// Which disks are guaranteed to hold a change once it has been applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppliedOn {
    /// The change is stored on this peer's disk.
    Local,
    /// The change is stored on disk by a quorum of peers.
    Quorum,
}

/// The outcome of an accepted operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The pin as stored or, for an unpin, the pin that was removed.
    pub pin: Pin,
    /// The ETag of `pin`.
    pub etag: Etag,
    /// Whether the change is guaranteed to be on this peer's disk or on a quorum's disks.
    pub durability: AppliedOn,
    /// `true` if the request ID had been used before, so the original result was replayed and nothing changed.
    pub repeated: bool,
}

/// Why the pinset rejected an operation. Clients match on these error messages
/// (reference/behaviour.md#taking-in-a-pin).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The operation refers to a CID that is not in the pinset.
    #[error("pin is not part of the pinset")]
    NotPinned,
    /// The CID is already in the pinset with a different pin type.
    #[error(
        "cannot repin CID with different tracking method, clear state with pin rm to proceed. New: {new}. Was: {was}"
    )]
    DifferentKind {
        /// The requested pin type.
        new: &'static str,
        /// The type of the existing pin.
        was: &'static str,
    },
    /// A direct pin was requested for a recursively pinned CID. Clients match on this message from Go IPFS Cluster.
    #[error(
        "cannot repin a CID which is already pinned in recursive mode (new pin is pinned as {new}). Unpin it first."
    )]
    AlreadyRecursive {
        /// Mode requested.
        new: &'static str,
    },
    /// The pin's depth, reference or allocations are not valid for its pin type.
    #[error("{0}")]
    Inconsistent(&'static str),
    /// The replication factors are not a valid pair.
    #[error(transparent)]
    Replication(#[from] crate::pin::ReplicationError),
    /// The expiry lies in the past.
    #[error("pin.ExpireAt set before current time")]
    AlreadyExpired,
    /// The source of a pin update is not a data pin.
    #[error("this pin type cannot be updated")]
    NotUpdatable,
    /// A shard cannot be unpinned separately from the sharded content that it belongs to.
    #[error("cannot unpin a shard directly. Unpin content root CID instead")]
    UnpinShard,
    /// The shard list of sharded content (the "cluster DAG") cannot be unpinned directly.
    #[error("cannot unpin a Cluster DAG directly. Unpin content root CID instead")]
    UnpinClusterDag,
    /// Too few peers can hold the pin.
    #[error(
        "not enough peers to allocate CID. Needed at least: {needed}. Wanted at most: {wanted}. Available candidates: {available}. See logs for more info."
    )]
    NotEnoughPeers {
        /// Additional peers needed to reach the minimum replication factor.
        needed: usize,
        /// Additional peers needed to reach the maximum replication factor.
        wanted: usize,
        /// Number of candidate peers, excluding peers that already hold the pin.
        available: usize,
    },
    /// The precondition does not hold.
    #[error(
        "the pin is not the one expected: it has changed or does not exist (If-Match), or already exists (If-None-Match)"
    )]
    PreconditionFailed,
    /// The idempotency key was already used for a different request.
    #[error("this idempotency key was used before for another request: use a new one")]
    RequestMismatch,
    /// The operator has asked to unpin a CID that these tenants have pinned.
    #[error("tenants have pinned this CID: {0}. `pin rm --force` ends their pins too")]
    Claimed(String),
    /// An owner has asked to unpin a version of one of its names, or a root of its MFS.
    #[error(
        "this CID is a version of the {kind} {0}: it stays until newer versions replace it, or `{command} rm` removes the {kind}",
        kind = if .0.label().is_none() { "file system" } else { "name" },
        command = if .0.label().is_none() { "files" } else { "name" }
    )]
    KeptBy(Box<Source>),
    /// The tenant has no room for the pin.
    #[error(transparent)]
    OverQuota(#[from] OverQuota),
    /// The encoded pin is too large to fit into a CRDT delta.
    #[error(
        "the pin's record is too large ({size} bytes, limit {limit}): shorten its name, metadata or origins"
    )]
    TooLarge {
        /// The encoded size, in bytes.
        size: usize,
        /// The maximum allowed size, in bytes.
        limit: usize,
    },
}

impl Rejection {
    /// Classifies the rejection. For compatibility, rejections that also exist in Go IPFS Cluster map to the same HTTP
    /// status: 404 for a missing pin, otherwise 500.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NotPinned => ErrorKind::NotFound,
            Self::PreconditionFailed | Self::Claimed(_) | Self::KeptBy(_) => ErrorKind::Conflict,
            Self::OverQuota(_) => ErrorKind::Forbidden,
            Self::RequestMismatch => ErrorKind::Mismatch,
            Self::TooLarge { .. } => ErrorKind::Invalid,
            Self::DifferentKind { .. }
            | Self::AlreadyRecursive { .. }
            | Self::Inconsistent(_)
            | Self::Replication(_)
            | Self::AlreadyExpired
            | Self::NotUpdatable
            | Self::UnpinShard
            | Self::UnpinClusterDag
            | Self::NotEnoughPeers { .. } => ErrorKind::Internal,
        }
    }
}

/// Why an operation was not applied, or may not have been.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SubmitError {
    /// The operation failed validation; nothing changed.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The peer accepts no changes at the moment; nothing changed.
    #[error("{cause}")]
    Busy {
        /// A user-facing message with the reason and a suggested remedy.
        cause: String,
    },
    /// The outcome is not known: the change may have been made. Submit it again with the same request ID, or read the
    /// pin.
    #[error(
        "the outcome is not known ({cause}): the change may have been made; read the pin, or repeat the request"
    )]
    Unknown {
        /// The failure that left the outcome unknown.
        cause: String,
    },
    /// The peer is stopping; nothing changed.
    #[error("the peer is stopping")]
    Stopping,
}

impl SubmitError {
    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Rejected(rejection) => rejection.kind(),
            Self::Busy { .. } => ErrorKind::Busy,
            Self::Unknown { .. } => ErrorKind::Unknown,
            Self::Stopping => ErrorKind::Unavailable,
        }
    }

    /// Converts the store error from a failed commit. The result is [`Self::Unknown`] unless the store refused the
    /// commit without attempting a write.
    pub fn from_store(error: &StoreError) -> Self {
        match error {
            StoreError::ReadOnly { .. } | StoreError::Busy => Self::Busy { cause: error.to_string() },
            StoreError::Closed => Self::Stopping,
            StoreError::DiskFull { .. }
            | StoreError::Damaged { .. }
            | StoreError::DamagedRaft { .. }
            | StoreError::NewerFormat { .. }
            | StoreError::Locked { .. }
            | StoreError::Io { .. } => Self::Unknown { cause: error.to_string() },
        }
    }
}

/// The state of the Merkle-CRDT on one peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CrdtHealth {
    /// Heads of the DAG, sorted.
    pub heads: Vec<Cid>,
    /// The height of the DAG: the number of blocks on the longest path from a head back to an initial block.
    pub height: u64,
    /// Number of DAG blocks merged into the pinset.
    pub merged: u64,
    /// Number of blocks that are linked from stored blocks but not fetched yet. Their ancestors may be missing too.
    pub missing: u64,
    /// Number of DAG walks in progress, each fetching the missing ancestors of a new head. Until they finish, the
    /// pinset is incomplete, which the CLI reports as "dirty".
    pub walks: u64,
    /// Number of CRDT elements (pin versions) that have not been tombstoned.
    pub elements: u64,
    /// Number of tombstones, which mark removed pin versions.
    pub tombstones: u64,
    /// Local operations not yet packed into a delta.
    pub pending: u64,
    /// A digest of the elements, and until the first pruning also of the tombstones. ipfs-cluster-rs peers with the same
    /// CRDT state have the same digest.
    pub fingerprint: [u8; 16],
    /// How far the unfinished reconciliation is.
    pub reconciling: Option<Progress>,
}

impl CrdtHealth {
    /// Returns whether the pinset is known to be incomplete.
    pub fn is_dirty(&self) -> bool {
        self.walks > 0 || self.reconciling.is_some()
    }
}

/// A consensus backend.
///
/// # Contract
/// * **Durability.** `submit` returns `Ok` only when the change is durable: on this peer's disk
///   ([`AppliedOn::Local`]) or on a quorum's ([`AppliedOn::Quorum`]).
/// * **Visibility.** Once `submit` has returned `Ok`, every read of this peer sees the change.
/// * **Evaluation.** The pinset's writer evaluates preconditions, candidates and the request ID. It does so when it
///   applies the operation, not when the operation is submitted.
/// * **Idempotence.** Two submissions with the same request ID and equal content apply once. The second one gets the
///   first outcome, with `repeated` set. With other content it gets [`Rejection::RequestMismatch`].
/// * **Unknown outcome.** After [`SubmitError::Unknown`] the change is either made completely or not at all.
/// * **Cancel safety.** Dropping the future does not undo a submission.
pub trait Consensus: Send + Sync + 'static {
    /// Returns the name the configuration uses: `crdt` or `raft`.
    fn name(&self) -> &'static str;

    /// Submits a change and waits until it is applied and durable.
    fn submit(&self, operation: Operation) -> BoxFuture<'_, Result<Applied, SubmitError>>;

    /// Returns the members of the cluster, this peer included, sorted by binary peer ID.
    fn members(&self) -> Vec<PeerId>;

    /// Returns whether a peer is trusted: it may change the pinset, and make the calls that are reserved for trusted
    /// peers.
    fn is_trusted(&self, peer: &PeerId) -> bool;

    /// Changes the tables, and waits until that is durable and this peer's reads see it. Raft brings the change to the other
    /// peers. With the Merkle-CRDT, the caller does.
    fn change_tables(&self, change: Change) -> BoxFuture<'_, Result<(), SubmitError>>;

    /// Republishes the given pins for a Go peer that missed their addition or removal. Creates a block that repeats the
    /// removals and links to the blocks that added the pins, prompting Go peers to fetch any blocks they skipped.
    /// Returns the number of blocks and removals published, which is capped per call. A no-op except with the
    /// Merkle-CRDT.
    fn republish(&self, _pins: Vec<PinKey>) -> BoxFuture<'_, Result<usize, StoreError>> {
        Box::pin(ready(Ok(0)))
    }

    /// Returns the state of the Merkle-CRDT; `None` with another backend.
    fn crdt_health(&self) -> BoxFuture<'_, Result<Option<CrdtHealth>, StoreError>> {
        Box::pin(ready(Ok(None)))
    }

    /// Returns the history of the Merkle-CRDT; `None` with another backend.
    fn history(&self) -> Option<&dyn History> {
        None
    }

    /// Waits until the local store has every change that any peer acknowledged before this call, making a subsequent
    /// read linearizable. Costs one quorum round trip, shared between concurrent calls. Only Raft supports this.
    ///
    /// # Errors
    /// See [`BarrierError`]. After an error, a read may return old data.
    ///
    /// # Cancel safety
    /// Dropping the future has no effect.
    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(ready(Err(BarrierError::Unsupported { backend: self.name() })))
    }

    /// Returns the state of Raft, without reading the store; `None` with another backend.
    fn raft_health(&self) -> Option<RaftHealth> {
        None
    }
}
