//! The interface that a cluster peer exposes to its API servers.

pub use super::{
    api_error::ApiError,
    ipfs_path::{IpfsPath, PathError},
    peer_info::PeerInfo,
    pin_request::PinRequest,
    pin_status::{GlobalPinStatus, LocalPinStatus, PinStatusOnPeer},
    rpc::RepoGc,
    scope::Scope,
};

use super::{
    BoxFuture, BoxStream, NameApi,
    add_api::AddApi,
    browse_api::BrowseApi,
    consensus::{CrdtHealth, Etag, Precondition, RaftHealth, RequestId},
    files_api::FilesApi,
    ipfs_connector::RepoStat,
    operator_api::OperatorApi,
    repair_api::RepairApi,
    swarm::Traffic,
    tenant_api::{ClaimApi, TenantApi},
};
use crate::{Metric, Pin, PinKey, PinKindFilter, StatusFilter, UnixMillis, access::Caller, claims::Owner};
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::{collections::BTreeMap, sync::Arc};

/// The connections among cluster peers and among their IPFS daemons (reference/behaviour.md#the-connection-graph).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectGraph {
    /// ID of the peer that made this graph.
    pub cluster_id: PeerId,
    /// Display names of the members.
    pub peernames: BTreeMap<PeerId, String>,
    /// For the IPFS daemon of each member, the IPFS peers that it is connected to.
    pub ipfs_links: BTreeMap<PeerId, Vec<PeerId>>,
    /// Maps each cluster member to the members that it can reach.
    pub cluster_links: BTreeMap<PeerId, Vec<PeerId>>,
    /// For each member, whether the peer that made this graph trusts it.
    pub trust_links: BTreeMap<PeerId, bool>,
    /// The peer ID of each member's IPFS daemon.
    pub cluster_to_ipfs: BTreeMap<PeerId, PeerId>,
}

/// An alert raised when a peer's metric expires without being renewed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alert {
    /// The metric that expired.
    pub metric: Metric,
    /// When the monitor noticed that the metric had expired.
    pub triggered_at: UnixMillis,
}

/// How to remove a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Removal {
    /// Drop the peer's addresses and metrics, reallocate its pins, and neither trust it nor accept its connections until
    /// it is added again.
    pub forget: bool,
    /// Remove the peer even if it has copies that pins need.
    pub force: bool,
}

/// Operations on cluster membership and health.
pub trait MembershipApi: Send + Sync + 'static {
    /// Returns information about this peer and its IPFS daemon. Queries the daemon on every call.
    fn id(&self) -> BoxFuture<'_, PeerInfo>;

    /// Streams each member's [`PeerInfo`] as it arrives. A member that does not respond within 15 s is reported with an
    /// error. `with_silent` adds the peers that are no members any more because they have fallen silent.
    fn peers(&self, with_silent: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>>;

    /// Adds a peer: stores its addresses, connects to it, and undoes any earlier `peers rm --forget`. Returns the added
    /// peer's [`PeerInfo`].
    fn add_peer(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<PeerInfo, ApiError>>;

    /// Removes `peer` from Raft's member list. The Merkle-CRDT has no such list, and needs [`Removal::forget`]. If `peer`
    /// is running, the copies that pins need are first made on other peers (reference/copies.md#removing-a-peer).
    fn remove_peer(&self, peer: PeerId, removal: Removal) -> BoxFuture<'_, Result<(), ApiError>>;

    /// Returns the graph of connections among cluster peers and among their IPFS daemons.
    fn connect_graph(&self) -> BoxFuture<'_, Result<ConnectGraph, ApiError>>;

    /// Returns the state of the Merkle-CRDT on this peer.
    fn crdt_health(&self) -> BoxFuture<'_, Result<CrdtHealth, ApiError>>;

    /// Returns the state of Raft on this peer.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the cluster does not use Raft.
    fn raft_health(&self) -> Result<RaftHealth, ApiError>;

    /// Promotes a Raft member to voter, or demotes it to learner.
    fn set_voter(&self, peer: PeerId, votes: bool) -> BoxFuture<'_, Result<(), ApiError>>;

    /// Returns the bytes that this peer has received and sent since startup, per libp2p protocol.
    fn traffic(&self) -> Vec<(String, Traffic)>;

    /// Lists alerts, newest first.
    fn alerts(&self) -> Vec<Alert>;

    /// Lists the names of all metrics seen, sorted.
    fn metric_names(&self) -> Vec<String>;

    /// Returns each peer's last metric called `name`, unless it has expired. Sorted by binary peer ID.
    fn metrics(&self, name: &str) -> Vec<Metric>;

    /// Collects garbage on the IPFS daemons, one after another. Returns one entry for each peer, sorted by textual peer
    /// ID. If the collection failed, the entry says why.
    fn collect_garbage(&self, scope: Scope) -> BoxFuture<'_, Result<Vec<RepoGc>, ApiError>>;

    /// Asks every member how much space the repository of its IPFS daemon uses. Members that do not answer are left
    /// out.
    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>>;
}

/// The operations that a peer offers to its API servers. Streams yield pages of at most a few thousand items, in key
/// order, and hold only one page in memory.
///
/// # Cancel safety
/// Dropping a future or stream discards the result, but a requested change may still be applied.
pub trait ClusterApi: MembershipApi + BrowseApi + AddApi + RepairApi {
    /// Returns the operations for those who run the cluster.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the implementation has none.
    fn operator(&self) -> Result<&dyn OperatorApi, ApiError> {
        Err(ApiError::Unsupported { what: "this request" })
    }

    /// Sends what `batching` holds back to another writer. For the pin of an upload that did not come by `add`.
    fn send_batch(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    /// Returns the operations that manage tenants.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the implementation has none.
    fn tenants(&self) -> Result<&dyn TenantApi, ApiError> {
        Err(ApiError::Unsupported { what: "this request" })
    }

    /// Returns the operations on file systems.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the implementation has none.
    fn files(&self) -> Result<&dyn FilesApi, ApiError> {
        Err(ApiError::Unsupported { what: "this request" })
    }

    /// Returns the operations on names.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the implementation has none.
    fn names(&self) -> Result<&dyn NameApi, ApiError> {
        Err(ApiError::Unsupported { what: "this request" })
    }

    /// Counts a request of `tenant`, and returns the cluster as the tenant sees it: with its pins, and no others.
    ///
    /// # Errors
    /// If the tenant is suspended, or has used up its limit on requests. A request adds to that only if it `counts`.
    fn admit(self: Arc<Self>, _tenant: &Owner, _counts: bool) -> Result<Arc<dyn ClusterApi>, ApiError> {
        Err(ApiError::Unsupported { what: "a tenant's token" })
    }

    /// Returns the claims of the tenant, if this is the view that [`ClusterApi::admit`] has given.
    fn own_claims(&self) -> Option<&dyn ClaimApi> {
        None
    }

    /// Fails with [`ApiError::NotReady`] unless the pinset of this peer can be read. Just after the start, it waits for that.
    fn check_readable(&self) -> BoxFuture<'_, Result<(), ApiError>>;

    /// Waits until a read on this peer sees every change that any peer acknowledged before this call.
    fn read_barrier(&self) -> BoxFuture<'_, Result<(), ApiError>>;

    /// Pins a CID.
    fn pin(&self, request: PinRequest) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>>;

    /// Removes a pin from the pinset and returns the removed pin.
    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
        by: Caller,
    ) -> BoxFuture<'_, Result<Pin, ApiError>>;

    /// Like [`ClusterApi::unpin`], but the operator is not refused because tenants have the CID too: only its own pin ends.
    fn unpin_own(
        &self,
        key: PinKey,
        precondition: Precondition,
        by: Caller,
    ) -> BoxFuture<'_, Result<Pin, ApiError>> {
        self.unpin(key, precondition, None, by)
    }

    /// Resolves a path to the CID to pin or unpin.
    fn resolve(&self, path: IpfsPath) -> BoxFuture<'_, Result<Cid, ApiError>>;

    /// Looks up a pin and its ETag. (The REST API calls pinset entries "allocations".)
    fn allocation(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>>;

    /// Like [`ClusterApi::allocation`], but as the caller has requested the pin, without what other claims add to it. Whatever
    /// copies or changes a pin begins here.
    fn own_pin(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        self.allocation(key)
    }

    /// Returns the pin that the caller has made, and can remove: none that only a name, an MFS or another owner keeps.
    fn requested_pin(&self, key: PinKey) -> BoxFuture<'_, Result<Option<Pin>, ApiError>> {
        Box::pin(async move {
            match self.own_pin(key).await {
                Err(ApiError::NotPinned) => Ok(None),
                found => Ok(Some(found?.0)),
            }
        })
    }

    /// Streams all such pins, in pages.
    fn requested_pins(&self) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        self.allocations(PinKindFilter::ALL)
    }

    /// Returns what the caller is to pin for a line of an export; `None` if the line was derived from claims.
    fn own_part_of_export(&self, line: Pin) -> BoxFuture<'_, Result<Option<Pin>, ApiError>> {
        Box::pin(std::future::ready(Ok(Some(line))))
    }

    /// Streams all pins whose type matches `filter`, in chunks.
    fn allocations(&self, filter: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>>;

    /// Returns the status of one CID. A CID that is not in the pinset is reported as `unpinned`, not as an error.
    fn status(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>>;

    /// Streams the status of every pin that passes the filter.
    fn status_all(
        &self,
        filter: StatusFilter,
        scope: Scope,
    ) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>>;

    /// Retries pinning or unpinning a CID on the peers where it failed, and returns the pin's status.
    fn recover(&self, key: PinKey, scope: Scope) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>>;

    /// Retries every failed pin or unpin, and streams the statuses of the requeued CIDs.
    fn recover_all(&self, scope: Scope) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>>;
}
