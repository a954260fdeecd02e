//! The cluster API's membership and health operations.

use super::Peer;
use cluster_core::{
    Metric, Multiaddr, PeerId,
    ports::{
        BoxFuture, BoxStream, MembershipApi, PeerCalls,
        cluster_api::{Alert, ApiError, ConnectGraph, PeerInfo, Removal, RepoGc, Scope},
        consensus::{CrdtHealth, RaftHealth},
        ipfs_connector::RepoStat,
        members::MemberChange,
        rpc::CallError,
        swarm::Traffic,
    },
};
use futures_util::{Stream, StreamExt, TryFutureExt, future::join_all, stream::FuturesUnordered};
use std::{sync::Arc, time::Duration};

/// Timeout for querying the IPFS daemon's identity. It must be below the 15 s RPC timeout, or a hung daemon would make
/// this whole peer look down to a remote caller.
const DAEMON_LIMIT: Duration = Duration::from_secs(5);

/// Timeout for fetching a member's IPFS repository size. It matches the 15 s RPC timeout, so that the local daemon gets
/// as long as remote ones.
const REPO_LIMIT: Duration = Duration::from_secs(15);

impl Peer {
    /// Returns this peer's `PeerInfo`, querying the IPFS daemon for its current identity.
    pub(super) async fn describe(&self) -> PeerInfo {
        let ipfs = self.parts().ipfs.id();
        let late = |_| Err(format!("the IPFS daemon has not answered for {}s", DAEMON_LIMIT.as_secs()));
        let ipfs = tokio::time::timeout(DAEMON_LIMIT, ipfs.map_err(|error| error.to_string()));
        let ipfs = ipfs.await.unwrap_or_else(late);
        if let Ok(id) = &ipfs {
            self.parts().watch.note(id.clone());
        }
        let network = &self.parts().network;
        let members = self.parts().consensus.members();
        let others = members.iter().filter(|peer| **peer != self.config().id);
        PeerInfo {
            id: self.config().id,
            addresses: network.local_addresses(),
            cluster_peers_addresses: others.flat_map(|peer| network.addresses_of(peer)).collect(),
            cluster_peers: members,
            version: self.config().version.to_owned(),
            rpc_protocol_version: "/ipfscluster/1.0/rpc".to_owned(),
            peername: self.config().peername.clone(),
            ipfs,
            error: None,
        }
    }

    /// Requests every member's `PeerInfo`. Unreachable members yield an entry with an error; members that refuse the
    /// call are omitted.
    pub(super) fn describe_members(&self) -> impl Stream<Item = PeerInfo> + Send + use<> {
        let descriptions: FuturesUnordered<_> = self
            .parts()
            .consensus
            .members()
            .into_iter()
            .map(|peer| {
                let calls = self.calls(peer);
                async move {
                    match calls.id().await {
                        Ok(info) => Some(info),
                        Err(CallError::Refused { .. }) => None,
                        Err(error) => Some(silent(peer, error.to_string())),
                    }
                }
            })
            .collect();
        descriptions.filter_map(std::future::ready)
    }

    /// Fetches the `PeerInfo` of a joining peer. Adds the local peer to the member list in the result, because the
    /// newcomer may not know about it yet.
    pub(super) async fn greet(&self, peer: PeerId) -> Result<PeerInfo, CallError> {
        let mut info = self.calls(peer).id().await?;
        if !info.cluster_peers.contains(&self.config().id) {
            info.cluster_peers.push(self.config().id);
        }
        Ok(info)
    }
}

fn silent(peer: PeerId, error: String) -> PeerInfo {
    PeerInfo {
        id: peer,
        addresses: Vec::new(),
        cluster_peers: Vec::new(),
        cluster_peers_addresses: Vec::new(),
        version: String::new(),
        rpc_protocol_version: String::new(),
        peername: String::new(),
        ipfs: Err(String::new()),
        error: Some(error),
    }
}

impl MembershipApi for Peer {
    fn traffic(&self) -> Vec<(String, Traffic)> {
        self.parts().network.traffic()
    }

    fn id(&self) -> BoxFuture<'_, PeerInfo> {
        Box::pin(self.describe())
    }

    fn peers(&self) -> BoxStream<'static, Result<PeerInfo, ApiError>> {
        Box::pin(self.describe_members().map(Ok))
    }

    fn add_peer(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<PeerInfo, ApiError>> {
        Box::pin(async move {
            if peer != self.config().id {
                self.take_back(peer).await?;
                self.connect_and_remember(peer, addresses).await?;
                if let Some(members) = &self.parts().members {
                    members.change(MemberChange::Add(peer)).await?;
                }
            }
            Ok(self.greet(peer).await?)
        })
    }

    fn remove_peer(&self, peer: PeerId, removal: Removal) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(self.remove(peer, removal))
    }

    fn connect_graph(&self) -> BoxFuture<'_, Result<ConnectGraph, ApiError>> {
        Box::pin(async move {
            let members = self.parts().consensus.members();
            let mut graph = ConnectGraph {
                cluster_id: self.config().id,
                peernames: Default::default(),
                ipfs_links: Default::default(),
                cluster_links: Default::default(),
                trust_links: Default::default(),
                cluster_to_ipfs: Default::default(),
            };
            let views = join_all(members.iter().map(|member| {
                let calls = self.calls(*member);
                async move {
                    // With an async closure here, rustc 1.95 panics in incremental builds.
                    let peers = calls.peers().filter_map(|peer| std::future::ready(peer.ok()));
                    let peers = peers.collect::<Vec<_>>().await;
                    let swarm = match peers.iter().find(|peer| peer.id == *member) {
                        Some(PeerInfo { ipfs: Ok(_), .. }) => calls.ipfs_swarm_peers().await.ok(),
                        _ => None,
                    };
                    (*member, peers, swarm)
                }
            }));
            for (member, peers, swarm) in views.await {
                graph.trust_links.insert(member, self.parts().trust.is_trusted(&member));
                let links = graph.cluster_links.entry(member).or_default();
                for peer in peers.into_iter().filter(|peer| peer.error.is_none()) {
                    if peer.id != member {
                        links.push(peer.id);
                        continue;
                    }
                    if let Ok(ipfs) = peer.ipfs {
                        graph.cluster_to_ipfs.insert(member, ipfs.id);
                        graph.ipfs_links.insert(ipfs.id, swarm.clone().unwrap_or_default());
                    }
                    graph.peernames.insert(member, peer.peername);
                }
                links.sort_unstable();
            }
            Ok(graph)
        })
    }

    fn crdt_health(&self) -> BoxFuture<'_, Result<CrdtHealth, ApiError>> {
        Box::pin(async move {
            let health = self.parts().consensus.crdt_health().await?;
            health.ok_or(ApiError::Unsupported { what: "CRDT health on a peer that uses Raft" })
        })
    }

    fn raft_health(&self) -> Result<RaftHealth, ApiError> {
        let health = self.parts().consensus.raft_health();
        health.ok_or(ApiError::Unsupported { what: "Raft health on a peer that uses a Merkle-CRDT" })
    }

    fn set_voter(&self, peer: PeerId, votes: bool) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            let Some(members) = &self.parts().members else {
                return Err(ApiError::Unsupported { what: "voting on a peer that uses a Merkle-CRDT" });
            };
            let change = if votes { MemberChange::Promote(peer) } else { MemberChange::Demote(peer) };
            Ok(members.change(change).await?)
        })
    }

    fn alerts(&self) -> Vec<Alert> {
        // A follower reports no alerts, because it can do nothing about them (reference/behaviour.md#followers).
        if self.config().follower {
            return Vec::new();
        }
        let listed = self.listed_members();
        let mut alerts = self.parts().metrics.alerts();
        alerts.retain(|alert| listed.as_ref().is_none_or(|members| members.contains(&alert.metric.peer)));
        alerts
    }

    fn metric_names(&self) -> Vec<String> {
        self.parts().metrics.metric_names()
    }

    fn metrics(&self, name: &str) -> Vec<Metric> {
        let listed = self.listed_members();
        let mut metrics = self.parts().metrics.metrics(name);
        metrics.retain(|metric| listed.as_ref().is_none_or(|members| members.contains(&metric.peer)));
        metrics
    }

    fn collect_garbage(&self, scope: Scope) -> BoxFuture<'_, Result<Vec<RepoGc>, ApiError>> {
        Box::pin(async move {
            if scope == Scope::Local {
                return Ok(vec![PeerCalls::collect_garbage(self).await?]);
            }
            let mut outcomes = Vec::new();
            // Collect on one peer at a time. Garbage collection slows an IPFS daemon down, so running it everywhere at
            // once would slow the whole cluster.
            for peer in self.peers_to_call() {
                match self.calls(peer).collect_garbage().await {
                    Ok(outcome) => outcomes.push(outcome),
                    Err(CallError::Refused { .. }) => {}
                    Err(error) => outcomes.push(RepoGc {
                        peer,
                        peername: self.template(peer).peername.to_string(),
                        keys: Vec::new(),
                        error: error.to_string(),
                    }),
                }
            }
            outcomes.sort_by_cached_key(|outcome| outcome.peer.to_base58());
            Ok(outcomes)
        })
    }

    fn repo_stats(&self) -> BoxFuture<'_, Vec<RepoStat>> {
        Box::pin(async move {
            let calls = self.peers_to_call().into_iter().map(|peer| self.calls(peer));
            let ask = async |calls: Arc<dyn PeerCalls>| {
                tokio::time::timeout(REPO_LIMIT, calls.repo_stat()).await.ok()?.ok()
            };
            join_all(calls.map(ask)).await.into_iter().flatten().collect()
        })
    }
}
