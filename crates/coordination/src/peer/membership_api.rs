//! The cluster API's membership and health operations.

use super::Peer;
use cluster_core::{
    Metric, Multiaddr, PeerId,
    ports::{
        BoxFuture, BoxStream, MembershipApi,
        cluster_api::{Alert, ApiError, ConnectGraph, PeerInfo, Removal, RepoGc, Scope},
        consensus::{CrdtHealth, RaftHealth},
        ipfs_connector::RepoStat,
        swarm::Traffic,
    },
};
use futures_util::StreamExt;

impl MembershipApi for Peer {
    fn id(&self) -> BoxFuture<'_, PeerInfo> {
        Box::pin(self.health.describe())
    }

    fn peers(&self, with_silent: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>> {
        match with_silent {
            true => Box::pin(self.health.describe_all(self.pinset.clone())),
            false => Box::pin(self.health.describe_members().map(Ok)),
        }
    }

    fn add_peer(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<PeerInfo, ApiError>> {
        Box::pin(self.membership.add(peer, addresses))
    }

    fn remove_peer(&self, peer: PeerId, removal: Removal) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(self.membership.remove(peer, removal))
    }

    fn set_voter(&self, peer: PeerId, votes: bool) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(self.membership.set_voter(peer, votes))
    }

    fn connect_graph(&self) -> BoxFuture<'_, Result<ConnectGraph, ApiError>> {
        Box::pin(self.health.connect_graph())
    }

    fn crdt_health(&self) -> BoxFuture<'_, Result<CrdtHealth, ApiError>> {
        Box::pin(self.health.crdt_health())
    }

    fn raft_health(&self) -> Result<RaftHealth, ApiError> {
        self.health.raft_health()
    }

    fn traffic(&self) -> Vec<(String, Traffic)> {
        self.health.network.traffic()
    }

    fn alerts(&self) -> Vec<Alert> {
        self.health.alerts()
    }

    fn metric_names(&self) -> Vec<String> {
        self.health.metrics.metric_names()
    }

    fn metrics(&self, name: &str) -> Vec<Metric> {
        self.health.metrics(name)
    }

    fn collect_garbage(&self, scope: Scope) -> BoxFuture<'_, Result<Vec<RepoGc>, ApiError>> {
        Box::pin(self.health.collect_garbage(scope))
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        Box::pin(self.health.repo_stats())
    }
}
