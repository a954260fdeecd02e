//! Reports on the peers and their IPFS daemons, and has the daemons collect garbage.

use crate::{
    Informers, IpfsWatch, MetricsBoard, SyncStatus,
    pinset_reader::PinsetReader,
    roster::{
        Roster, call_failed,
        peer_query::{PeerQuery, is_unknown},
    },
};
use cluster_core::{
    Metric, PeerId,
    metric::PING,
    ports::{
        BoxFuture, BoxStream, Consensus, HealthApi, IpfsConnector, Network, PeerApi,
        cluster_api::{Answer, ApiError, PeerInfo, RepoGc, Scope},
        consensus::{CrdtHealth, RaftHealth, RaftState},
        health_api::{Alert, ConnectGraph, Discarded, NetworkHealth},
        rpc::CallError,
        swarm::Traffic,
    },
};
use futures_util::{
    Stream, StreamExt, TryFutureExt, TryStreamExt,
    future::join_all,
    stream::{self, FuturesUnordered},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// Timeout for querying the IPFS daemon's identity. It must be below the 15 s RPC timeout, or a hung daemon would make
/// this whole peer look down to a remote caller.
const DAEMON_LIMIT: Duration = Duration::from_secs(5);

/// The description of a member lists all members, so those of a thousand volunteers would take hundreds of megabytes.
const MAX_VOLUNTEERS: usize = 32;

/// Answers the questions of operators about this peer and the other members.
pub(crate) struct Health {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) metrics: MetricsBoard,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) watch: IpfsWatch,
    pub(crate) informers: Informers,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) inventory: Arc<super::inventory::Inventory>,
    pub(crate) last_copies: Arc<super::inventory::LastCopyFinder>,
    pub(crate) peername: String,
    pub(crate) version: &'static str,
}

impl Health {
    /// Requests every member's `PeerInfo`. Unreachable members yield an entry with an error; members that refuse the
    /// call are omitted.
    pub(crate) fn describe_members(&self) -> impl Stream<Item = PeerInfo> + Send + use<> {
        let volunteers = self.roster.members().into_iter().filter(|peer| self.roster.is_volunteer(peer));
        let descriptions: FuturesUnordered<_> = self
            .roster
            .own_members()
            .into_iter()
            .chain(volunteers.take(MAX_VOLUNTEERS))
            .map(|peer| {
                let roster = self.roster.clone();
                async move {
                    match roster.calls(peer).id().await {
                        Ok(info) => Some(info),
                        Err(CallError::Refused { .. }) => None,
                        Err(error) if roster.state(&peer).is_unresponsive() => Some(PeerInfo {
                            peername: roster.last_ping(&peer).peername,
                            ..without_answer(peer, error.to_string())
                        }),
                        Err(error) => Some(without_answer(peer, error.to_string())),
                    }
                }
            })
            .collect();
        descriptions.filter_map(std::future::ready)
    }

    /// Like [`Health::describe_members`], followed by the silent peers that hold pins or may change the pinset. A peer that
    /// does not answer has the name that it last gave.
    fn describe_all(&self) -> impl Stream<Item = Result<PeerInfo, ApiError>> + Send + use<> {
        let roster = self.roster.clone();
        let sync_status = self.sync_status.clone();
        let pinset = self.pinset.clone();
        let members = roster.members();
        let silent = async move {
            let mut peers = BTreeSet::from_iter(sync_status.writers().await.into_keys());
            peers.extend(pinset.holders().await?);
            // These count as no writers, but their vouchers stay until the operator removes them.
            peers.extend(roster.rows().trusted().filter(|peer| roster.is_shut_out(peer)));
            peers.retain(|peer| !members.contains(peer) && roster.is_admitted(peer));
            Ok::<_, ApiError>(
                stream::iter(peers).map(|peer| Ok(without_answer(peer, "the peer is silent".to_owned()))),
            )
        };
        let roster = self.roster.clone();
        self.describe_members().map(Ok).chain(stream::once(silent).try_flatten()).map_ok(move |mut info| {
            if info.error.is_some() {
                info.peername = roster.last_ping(&info.id).peername;
            }
            info
        })
    }

    /// Asks `peer` until it has discarded its unclaimed blocks. Each answer waits a while for that.
    async fn discard_on(&self, peer: PeerId) -> Result<u64, CallError> {
        loop {
            let answer: Option<u64> =
                PeerQuery::DiscardUnclaimed.ask(self.roster.local, &*self.roster.calls(peer)).await?;
            if let Some(bytes) = answer {
                return Ok(bytes);
            }
        }
    }

    pub(crate) async fn collect_own_garbage(&self) -> Result<RepoGc, CallError> {
        let (keys, error) = match self.sync_status.until_garbage_is_known().await {
            Ok(()) => {
                Box::pin(self.last_copies.pin_in_kubo()).await.map_err(call_failed)?;
                (self.ipfs.collect_garbage().try_collect().await.map_err(call_failed)?, String::new())
            }
            Err(cause) => (Vec::new(), cause),
        };
        self.informers.on_pin_event();
        Ok(RepoGc { peer: self.roster.local, peername: self.peername.clone(), keys, error })
    }
}

impl PeerApi for Health {
    fn id(&self) -> BoxFuture<'_, PeerInfo> {
        Box::pin(async move {
            let ipfs = self.ipfs.id();
            let late = |_| Err(format!("the IPFS daemon has not answered for {}s", DAEMON_LIMIT.as_secs()));
            let ipfs = tokio::time::timeout(DAEMON_LIMIT, ipfs.map_err(|error| error.to_string()));
            let ipfs = ipfs.await.unwrap_or_else(late);
            if let Ok(id) = &ipfs {
                self.watch.note(id.clone());
            }
            let network = &self.network;
            let members = self.roster.members();
            // A writer that has just joined has not pinged yet, but the next one to join needs its addresses.
            let mut joining = if self.roster.is_raft { Vec::new() } else { self.roster.connections() };
            joining.retain(|peer| !members.contains(peer) && self.roster.is_trusted(peer));
            let others = members.iter().chain(&joining).filter(|peer| **peer != self.roster.local);
            PeerInfo {
                id: self.roster.local,
                addresses: network.local_addresses(),
                cluster_peers_addresses: others.flat_map(|peer| network.addresses_of(peer)).collect(),
                cluster_peers: members,
                version: self.version.to_owned(),
                rpc_protocol_version: "/ipfscluster/1.0/rpc".to_owned(),
                peername: self.peername.clone(),
                ipfs,
                error: None,
            }
        })
    }

    fn peers(&self, with_silent: bool) -> BoxStream<'static, Result<PeerInfo, ApiError>> {
        match with_silent {
            true if let Err(removed) = self.roster.check_not_removed("list the peers") => {
                Box::pin(futures_util::stream::iter([Err(removed)]))
            }
            true => Box::pin(self.describe_all()),
            false => Box::pin(self.describe_members().map(Ok)),
        }
    }

    fn raft_health(&self) -> Result<RaftHealth, ApiError> {
        let health = self.consensus.raft_health();
        health.ok_or(ApiError::Unsupported { what: "Raft health on a peer that uses a Merkle-CRDT" })
    }

    fn why_not_ready(&self) -> Option<String> {
        use RaftState::{Failed, Removed, Stopped, Waiting};
        match self.consensus.raft_health() {
            _ if let Some(exclusion) = self.roster.exclusion() => Some(exclusion.text().to_owned()),
            Some(RaftHealth { state: state @ (Failed | Removed | Stopped | Waiting), .. }) => {
                Some(format!("the state of Raft on this peer is \"{}\"", state.name()))
            }
            Some(RaftHealth { outage: outage @ Some(_), .. }) => outage,
            // A start script may name a bootstrap peer that is gone.
            None if self.sync_status.is_joining() && self.roster.connections().is_empty() => {
                Some("this peer has not joined its cluster yet".to_owned())
            }
            _ => (!self.pinset.is_readable()).then(|| ApiError::NotReady.to_string()),
        }
    }

    fn pings(&self) -> Vec<Metric> {
        self.metrics(PING)
    }
}

impl HealthApi for Health {
    fn connect_graph(&self) -> Answer<'_, ConnectGraph> {
        Box::pin(async move {
            let members = self.roster.own_members();
            let mut graph = ConnectGraph {
                cluster_id: self.roster.local,
                peernames: Default::default(),
                ipfs_links: Default::default(),
                cluster_links: Default::default(),
                trust_links: Default::default(),
                cluster_to_ipfs: Default::default(),
            };
            let views = join_all(members.iter().map(|member| {
                let calls = self.roster.calls(*member);
                async move {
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
                graph.trust_links.insert(member, self.roster.is_trusted(&member));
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

    fn network_health(&self) -> BoxFuture<'_, NetworkHealth> {
        Box::pin(async move {
            let peers =
                Vec::from_iter(self.sync_status.writers().await.into_keys().chain([self.roster.local]));
            self.roster.network_health(&peers).await
        })
    }

    fn crdt_health(&self) -> Answer<'_, CrdtHealth> {
        Box::pin(async move {
            let health = self.consensus.crdt_health().await?;
            health.ok_or(ApiError::Unsupported { what: "CRDT health on a peer that uses Raft" })
        })
    }

    fn traffic(&self) -> Vec<(String, Traffic)> {
        self.network.traffic()
    }

    fn alerts(&self) -> Vec<Alert> {
        // A follower reports no alerts, because it can do nothing about them (reference/behaviour.md#followers).
        if self.roster.is_follower {
            return Vec::new();
        }
        let is_listed = self.roster.listed();
        let mut alerts = self.metrics.alerts();
        alerts.retain(|alert| is_listed(&alert.metric.peer));
        alerts
    }

    fn metric_names(&self) -> Vec<String> {
        self.metrics.metric_names()
    }

    fn metrics(&self, name: &str) -> Vec<Metric> {
        let is_listed = self.roster.listed();
        let mut metrics = self.metrics.metrics(name);
        metrics.retain(|metric| is_listed(&metric.peer));
        metrics
    }

    fn collect_garbage(&self, scope: Scope) -> Answer<'_, Vec<RepoGc>> {
        Box::pin(async move {
            if scope == Scope::Local {
                return Ok(vec![self.collect_own_garbage().await?]);
            }
            let mut outcomes = Vec::new();
            // Collect on one peer at a time. Garbage collection slows an IPFS daemon down, so running it everywhere at
            // once would slow the whole cluster.
            for peer in self.roster.peers_to_call() {
                match self.roster.calls(peer).collect_garbage().await {
                    Ok(outcome) => outcomes.push(outcome),
                    Err(CallError::Refused { .. }) => {}
                    Err(error) => outcomes.push(RepoGc {
                        peer,
                        peername: if peer == self.roster.local {
                            self.peername.clone()
                        } else {
                            self.roster.last_ping(&peer).peername
                        },
                        keys: Vec::new(),
                        error: error.to_string(),
                    }),
                }
            }
            outcomes.sort_by_cached_key(|outcome| outcome.peer.to_base58());
            Ok(outcomes)
        })
    }

    fn discard_unclaimed(&self, scope: Scope) -> BoxFuture<'_, Vec<Discarded>> {
        Box::pin(async move {
            let local = self.roster.local;
            let mut peers = if scope == Scope::Local { vec![local] } else { self.roster.peers_to_call() };
            peers.retain(|peer| *peer == local || !self.roster.is_foreign(peer));
            let mut outcomes = Vec::new();
            for peer in peers {
                let bytes = match self.discard_on(peer).await {
                    Err(CallError::Refused { .. }) => continue,
                    // 0.6.0 has no unclaimed blocks.
                    Err(error) if is_unknown(&error) => continue,
                    bytes => bytes.map_err(|error| error.to_string()),
                };
                let peername =
                    if peer == local { self.peername.clone() } else { self.roster.last_ping(&peer).peername };
                outcomes.push(Discarded { peer, peername, bytes });
            }
            outcomes
        })
    }
}

fn without_answer(peer: PeerId, error: String) -> PeerInfo {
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
