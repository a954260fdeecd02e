//! API operations that report on the peers (reference/rest-api.md#health).

use super::{
    BoxFuture, BoxStream,
    cluster_api::{Answer, ApiError, PeerInfo, RepoGc, Scope},
    consensus::{CrdtHealth, RaftHealth},
    swarm::Traffic,
};
use crate::{Metric, PeerId, UnixMillis, peer_state::Reachability};
use std::{collections::BTreeMap, time::Duration};

/// The connections among cluster peers and among their IPFS daemons (reference/objects.md#connection-graph).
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

/// The unclaimed blocks that one peer has turned into garbage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Discarded {
    /// The peer.
    pub peer: PeerId,
    /// Its display name.
    pub peername: String,
    /// Their size, or why it has discarded none.
    pub bytes: Result<u64, String>,
}

/// How one peer reaches another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Route {
    /// The state of the other peer.
    pub state: Reachability,
    /// The relay between them.
    pub relay: Option<PeerId>,
    /// The round-trip time.
    pub round_trip: Option<Duration>,
}

/// How the writers reach each other (reference/network.md#seeing-the-network).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NetworkHealth {
    /// This peer and all known writers, with their names and their states as seen from here.
    pub peers: BTreeMap<PeerId, (String, Reachability)>,
    /// Each pair of them once.
    pub links: BTreeMap<(PeerId, PeerId), Route>,
}

/// An alert raised when a peer's metric expires without being renewed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alert {
    /// The metric that expired.
    pub metric: Metric,
    /// When the monitor noticed that the metric had expired.
    pub triggered_at: UnixMillis,
}

/// Describes the peers. Tenants may know all of this.
pub trait PeerApi: Send + Sync + 'static {
    /// Returns information about this peer and its IPFS daemon. Queries the daemon on every call.
    fn id(&self) -> BoxFuture<'_, PeerInfo>;

    /// Streams each member's [`PeerInfo`] as it arrives. A member that does not respond within 15 s is reported with an
    /// error. `with_silent` adds the peers that are no members any more because they have fallen silent.
    fn peers(&self, with_silent: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>>;

    /// Returns the state of Raft on this peer.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the cluster does not use Raft.
    fn raft_health(&self) -> Result<RaftHealth, ApiError>;

    /// Returns why a load balancer should send requests to another peer. The text names no peer, since anybody may ask.
    fn why_not_ready(&self) -> Option<String>;

    /// Returns each peer's last `ping` metric, which has the addresses of its IPFS daemon.
    fn pings(&self) -> Vec<Metric>;
}

/// Reports to the operator on connections and metrics, and collects garbage.
pub trait HealthApi: Send + Sync + 'static {
    /// Returns the graph of connections among cluster peers and among their IPFS daemons.
    fn connect_graph(&self) -> Answer<'_, ConnectGraph>;

    /// Asks the writers how they reach each other.
    fn network_health(&self) -> BoxFuture<'_, NetworkHealth>;

    /// Returns the state of the Merkle-CRDT on this peer.
    fn crdt_health(&self) -> Answer<'_, CrdtHealth>;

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
    fn collect_garbage(&self, scope: Scope) -> Answer<'_, Vec<RepoGc>>;

    /// Turns the unclaimed blocks of the embedded nodes into garbage, durably. Returns one entry for each peer that can have any.
    fn discard_unclaimed(&self, scope: Scope) -> BoxFuture<'_, Vec<Discarded>>;
}
