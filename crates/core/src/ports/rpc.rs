//! The interface for RPC between cluster peers (internals/wire-protocol.md#rpc).

use super::{
    BoxFuture, BoxStream,
    content::UploadMessage,
    ipfs_connector::{GcItem, IpfsPin, RepoStat},
    peer_info::PeerInfo,
    pin_status::LocalPinStatus,
};
use crate::{Cid, Pin, PinKey, StatusFilter, planner::Progress};
use libp2p_identity::PeerId;
use std::{sync::Arc, time::Duration};

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The remote peer does not authorize this call. Cluster-wide queries omit such peers from their results
    /// (internals/wire-protocol.md#rpc-errors).
    #[error("the remote peer refused the call {method}: it does not trust the caller")]
    Refused {
        /// Name of the method that was called.
        method: &'static str,
    },
    /// The connection could not be made, or it broke.
    #[error("cannot reach the peer: {cause}")]
    Unreachable {
        /// What went wrong.
        cause: String,
    },
    /// No answer in time.
    #[error("context deadline exceeded: no answer to {method} within {}s", after.as_secs_f32())]
    Timeout {
        /// Name of the method that was called.
        method: &'static str,
        /// The timeout that elapsed.
        after: Duration,
    },
    /// The peer answered with an error.
    #[error("{message}")]
    Failed {
        /// The peer's error text.
        message: String,
    },
    /// The answer cannot be read, or is larger than allowed.
    #[error("invalid response to the call {method}: {cause}")]
    BadAnswer {
        /// Name of the method that was called.
        method: &'static str,
        /// What is wrong with the answer.
        cause: String,
    },
}

/// The result of garbage collection on one peer's IPFS daemon (reference/objects.md#peers-and-health, RepoGC).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepoGc {
    /// The cluster peer.
    pub peer: PeerId,
    /// Display name of the peer.
    pub peername: String,
    /// One entry per block: the removed CID, or the daemon's error.
    pub keys: Vec<GcItem>,
    /// The error that made the whole garbage collection run fail; empty on success.
    pub error: String,
}

/// A peer's word that pins are allocated to it and that its IPFS daemon holds them (reference/copies.md#the-release-rule).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmation {
    /// ID of the IPFS daemon.
    pub daemon: PeerId,
    /// The confirmed pins.
    pub pins: Vec<IpfsPin>,
}

/// What a peer holds, from its counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holdings {
    /// The space of its IPFS daemon.
    pub repo: RepoStat,
    /// Number of pins that it should hold, by its own pinset.
    pub assigned: u64,
    /// How many of them it has pinned.
    pub pinned: u64,
    /// Their sizes, added up.
    pub bytes: u64,
    /// How many of them have no known size yet.
    pub unmeasured: u64,
    /// Whether it has found content missing from its disk, and does not know yet how much.
    pub has_losses: bool,
    /// The work of its planner.
    pub progress: Progress,
}

impl Holdings {
    /// Returns the bytes that the pins take. Their sizes count a shared block many times, and the repository may have other
    /// content too, so the smaller figure is closer.
    pub fn stored_bytes(&self) -> u64 {
        self.bytes.min(self.repo.repo_size)
    }
}

/// The RPC methods that can be called on a peer. The local peer implements this trait too, so code that calls every
/// member needs no special case for itself.
///
/// # Contract
/// * Every call to a remote peer has a deadline: 15 s for a single answer. A stream fails when nothing arrives for 30
///   s.
/// * ipfs-cluster-rs peers stream their results in key order; Go peers do not.
/// * **Cancel safety.** Dropping a future or stream ends the call on the other side.
pub trait PeerCalls: Send + Sync + 'static {
    /// `Cluster.IDStream`: returns the peer's description of itself.
    fn id(&self) -> BoxFuture<'_, Result<PeerInfo, CallError>>;

    /// `Cluster.PeerAdd`: adds `joiner` to the cluster, and returns the joiner's description of itself.
    fn add_peer(&self, joiner: PeerId) -> BoxFuture<'_, Result<PeerInfo, CallError>>;

    /// `Consensus.AddPeer`: adds `peer` to the cluster. This is a successful no-op with the Merkle-CRDT, where any peer
    /// that broadcasts `ping` metrics counts as a member.
    fn add_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>>;

    /// `Cluster.PeerRemove` and `Consensus.RmPeer`: removes `peer` from the members. With the Merkle-CRDT, which keeps
    /// no list of members, this always fails.
    fn remove_member(&self, peer: PeerId) -> BoxFuture<'_, Result<(), CallError>>;

    /// `Cluster.Peers`: lists the members that the peer sees.
    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, CallError>>;

    /// `PinTracker.Status`: returns the status of one CID on the peer.
    fn status(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>>;

    /// `PinTracker.StatusAll`: returns the status of all CIDs on the peer that pass the filter.
    fn status_all(&self, filter: StatusFilter) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>>;

    /// Like [`PeerCalls::status_all`], but resumes after the key `after`, in key order. Go peers do not support this.
    fn statuses_after(
        &self,
        filter: StatusFilter,
        after: PinKey,
    ) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>>;

    /// Returns the status of each of `keys`, in the same order. The pins in the statuses have only their CIDs, and the
    /// IPFS daemon is not asked. Go peers do not support this.
    fn statuses_of(&self, keys: Vec<PinKey>) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>>;

    /// `PinTracker.Confirm`: asks which of `keys` the peer confirms. Go peers do not support this.
    fn confirm(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Confirmation, CallError>>;

    /// `Cluster.Holdings`: returns what the peer holds, and has it measure the pins whose size it does not know. Go peers
    /// do not support this.
    fn holdings(&self) -> BoxFuture<'_, Result<Holdings, CallError>>;

    /// `PinTracker.Recover` and `Cluster.RecoverLocal`: retries the failed pin or unpin of one CID.
    fn recover(&self, key: PinKey) -> BoxFuture<'_, Result<LocalPinStatus, CallError>>;

    /// `Cluster.RecoverAllLocal`: retries all failed CIDs, and streams the status of each requeued CID.
    fn recover_all(&self) -> BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>>;

    /// `Consensus.LogPin` if `pin` is `Some`, otherwise `Consensus.LogUnpin`: asks the peer to submit the change to its
    /// own consensus. The pin's allocations are preserved.
    fn log(&self, key: PinKey, pin: Option<Box<Pin>>) -> BoxFuture<'_, Result<(), CallError>>;

    /// `IPFSConnector.SwarmPeers`: lists the peers that the IPFS daemon is connected to.
    fn ipfs_swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, CallError>>;

    /// `IPFSConnector.RepoStat`: returns the size of the IPFS daemon's repository.
    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, CallError>>;

    /// `Upload.Session`, or `IPFSConnector.BlockStream` for a Go peer: stores blocks on the IPFS daemon. There is
    /// no deadline as long as the call makes progress.
    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), CallError>>;

    /// `Upload.Abandon`: says that no pin will follow the newest upload whose last root is `root`. Go peers lack it.
    fn abandon_upload(&self, _root: Cid) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(std::future::ready(Err(CallError::Refused { method: "Upload.Abandon" })))
    }

    /// `Cluster.RepoGCLocal`: runs garbage collection on the peer's IPFS daemon. The RPC has no timeout; only the
    /// peer's request to its daemon can time out.
    fn collect_garbage(&self) -> BoxFuture<'_, Result<RepoGc, CallError>>;

    /// Sends the caller's CRDT heads and returns the callee's (internals/wire-protocol.md#announced-heads). `from` is
    /// the caller's ID; it is not transmitted, since the connection identifies the caller. Go peers do not support
    /// this.
    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>>;

    /// `Crdt.Reconcile`: answers a question of the caller `from` about the state of the Merkle-CRDT
    /// (internals/wire-protocol.md#reconciliation). Go peers lack it.
    fn reconcile(&self, _from: PeerId, _question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        Box::pin(std::future::ready(Err(CallError::Refused { method: "Crdt.Reconcile" })))
    }

    /// `Cluster.Ask`: answers a question of the caller `from`. Go peers lack it.
    fn ask(&self, _from: PeerId, _question: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        Box::pin(std::future::ready(Err(CallError::Refused { method: "Cluster.Ask" })))
    }
}

/// Provides RPC clients for other cluster peers.
pub trait Rpc: Send + Sync + 'static {
    /// Returns a handle for calling `peer`. Creating the handle sends nothing.
    fn peer(&self, peer: PeerId) -> Arc<dyn PeerCalls>;
}
