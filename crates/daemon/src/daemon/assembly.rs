//! Creates the components of a peer and wires them together. This is the only module that knows about all of them.

use super::{
    DaemonError, access_log,
    consensus::{OpenedConsensus, RunningConsensus},
    drops::Drops,
    events::{ForeignPeers, SwarmEvents, UntrustedPeers},
    https::{Https, HttpsSettings},
    inputs::Inputs,
    joining::Bootstrap,
    listen, names, new_store, node_metrics,
    opened_content::OpenedContent,
    peer_metrics::PinsetMetrics,
    public::Public,
    raft_member::Recorder,
    raft_metrics::RaftMetrics,
    settings, source_metrics,
};
use cluster_admin::OpenedState;
use cluster_api_server::{HttpMetrics, HttpServer};
use cluster_blockstore::Node;
use cluster_config::{GatewayConfig, Prepared};
use cluster_consensus::StoredBlocks;
use cluster_coordination::{Informers, IpfsWatch, MetricsBoard, NameDeps, Peer, PeerDeps, PeerStates};
use cluster_core::{
    PeerId,
    pinset::TrackerSignal,
    ports::{ContentSource, IpfsConnector},
    tables::stored,
    tracker::InFlight,
};
use cluster_fetch::{ContentPeers, ContentReader};
use cluster_gateway::GatewayParts;
use cluster_ipns::{DenylistFolders, PublicRouting, Resolver, outbox};
use cluster_kubo_rpc::{NodeParts, ProxyConfig};
use cluster_net::{Swarm, SwarmParts, Trusted};
use cluster_public_net::PublicNetwork;
use cluster_runtime::{Feed, Tasks, WorkerThread};
use prometheus::Registry;
#[cfg(target_os = "linux")]
use prometheus::process_collector::ProcessCollector;
use std::sync::Arc;
use tokio::sync::{Notify, mpsc};

/// Capacity of the queue of newly connected Go peers waiting to be sent the pins they missed (anti-entropy). Peers that
/// connect while the queue is full are skipped.
const FOREIGN_PEERS: usize = 64;

/// All components of a peer, wired together.
pub(super) struct Assembly {
    pub(super) opened: OpenedState,
    pub(super) swarm: Swarm,
    pub(super) ipfs: Arc<dyn IpfsConnector>,
    pub(super) node: Option<Node>,
    pub(super) public: Option<Public>,
    pub(super) shown_migration: Option<Arc<super::shown_migration::ShownMigration>>,
    pub(super) https: Option<Https>,
    reader: Arc<ContentReader>,
    /// The gateways outside the cluster.
    gateways: Vec<Arc<dyn ContentSource>>,
    routing: Option<Arc<dyn PublicRouting>>,
    names: Resolver,
    pub(super) denylists: DenylistFolders,
    pub(super) watch: IpfsWatch,
    pub(super) in_flight: InFlight,
    pub(super) board: MetricsBoard,
    pub(super) informers: Informers,
    /// Notified when this peer has joined a cluster through `--bootstrap`.
    pub(super) joined: Arc<Notify>,
    pub(super) drops: Drops,
    pub(super) consensus: RunningConsensus,
    pub(super) peer: Arc<Peer>,
    /// The metrics that Prometheus can read.
    pub(super) registry: Registry,
    /// Whether the peer leaves its cluster when it stops.
    pub(super) leaves: bool,
    /// Whether the peer must wait for a Raft cluster if its store is empty.
    pub(super) earlier_cluster: new_store::EarlierCluster,
    pub(super) recorder: Recorder,
}

/// The configured HTTP APIs, bound to their ports.
pub(super) struct Servers {
    pub(super) rest: Option<HttpServer>,
    pub(super) pin_service: Option<HttpServer>,
    pub(super) proxy: Option<HttpServer>,
    /// The gateway, its port of HTTPS, and the port that redirects there.
    pub(super) for_visitors: Vec<HttpServer>,
}

/// The handles and channels needed to start the peer's workers.
pub(super) struct WorkerParts {
    pub(super) writer: WorkerThread,
    pub(super) tracker_feed: Feed<TrackerSignal>,
    /// Receives the ID of each newly connected peer that runs another implementation, such as Go IPFS Cluster.
    pub(super) arrivals: mpsc::Receiver<PeerId>,
}

impl Assembly {
    /// Opens the store and wires up the peer's components. Does not start the APIs or background jobs.
    pub(super) async fn make(
        prepared: &Prepared,
        bootstrap: &Bootstrap,
    ) -> Result<(Self, WorkerParts), DaemonError> {
        let config = &prepared.config;
        let id = prepared.identity.id();
        let Inputs { trust, keyring, denylists, links, gateways } =
            Inputs::read(&prepared.base, config, id, &bootstrap.trusted_peers())
                .map_err(|mut errors| errors.remove(0))?;
        let trust = Arc::new(trust);
        let keyring = keyring.map(Arc::new);

        let opened = OpenedState::open_for_start(prepared, bootstrap.beside_go, bootstrap.names_another(id))?;
        cluster_runtime::keep_folder_private(&prepared.base);
        cluster_runtime::keep_folder_private(&opened.path);
        // Before the first connection, so that a follower is not trusted even for a moment.
        let rows = opened.store.snapshot().and_then(|view| stored::small_tables(&*view));
        let rows = rows.map_err(cluster_admin::StateError::from)?;
        let takedowns = denylists.denylist().takedowns().clone();
        trust.follow(&rows);
        takedowns.follow(&rows);
        if config.consensus.crdt().is_some() {
            bootstrap.prepare_trust(&trust, id, &opened)?;
        }
        access_log::report(prepared, keyring.as_deref());
        let trusted: Trusted = Arc::new({
            let trust = trust.clone();
            move |peer| trust.is_trusted(peer)
        });
        let board = MetricsBoard::new(id);
        let opened_consensus = OpenedConsensus::open(prepared, &opened.store, &trusted)?;
        let inbox = opened_consensus.inbox();
        let informers = Informers::new(config.ipfshttp.informer_trigger_interval.unwrap_or(0));
        let (foreign_arrivals, arrivals) = mpsc::channel(FOREIGN_PEERS);
        let events = SwarmEvents {
            crdt: inbox.clone(),
            board: board.clone(),
            informers: informers.clone(),
            trust: trust.clone(),
            foreign: ForeignPeers::default(),
            foreign_arrivals,
            untrusted: UntrustedPeers::default(),
        };
        let parts = SwarmParts {
            listener: Arc::new(events),
            blocks: Arc::new(StoredBlocks::new(opened.store.clone())),
            trusted: trusted.clone(),
            forgotten: trust.forgotten(),
            protected: trust.named(),
        };
        let watch = IpfsWatch::default();
        let in_flight = InFlight::default();
        let registry = Registry::new();
        let https = HttpsSettings::of(config, &prepared.base)
            .map(|https| Https::open(https, &registry))
            .transpose()?;
        let last_run = new_store::last_run(prepared);
        if !config.cluster.follower_mode && !new_store::has_run_before(prepared) {
            new_store::note_unused_folder(&*opened.store).map_err(cluster_admin::StateError::from)?;
        }
        let content =
            OpenedContent::open(prepared, &opened.store, denylists.denylist(), gateways, &registry).await?;
        // A follower gives no verdict, and has no state of its own to lose.
        if !config.cluster.follower_mode {
            new_store::classify(&*opened.store, content.node.as_ref(), last_run)
                .await
                .map_err(cluster_admin::StateError::from)?;
        }
        let earlier_cluster =
            new_store::earlier_cluster(prepared, &opened).map_err(cluster_admin::StateError::from)?;
        let recorder = Recorder::new(prepared, opened.store.clone());
        if content.public.is_some() {
            informers.report_public_node();
        }
        if content.node.is_some() && !content.gateways.is_empty() {
            informers.report_gateways();
        }
        let routing = content.public.as_ref().map(|public| Arc::new(public.network().clone()) as _);
        outbox::migrate(&*opened.store, &prepared.base.join(names::RECORDS_FOLDER), cluster_runtime::now());
        let names = names::resolver(links, routing.clone());
        let store = opened.store.clone();
        let requests = in_flight.clone();
        PinsetMetrics::register(&registry, store, requests, board.clone(), id)?;
        #[cfg(target_os = "linux")]
        registry.register(Box::new(ProcessCollector::for_self()))?;
        let swarm = Swarm::start(settings::swarm(prepared, keyring.clone()), parts).await?;
        let content_peers = ContentPeers {
            network: swarm.network(),
            exchange: swarm.content(),
            hosts: Arc::new(PeerStates::new(
                swarm.network(),
                board.clone(),
                prepared.config.cluster.monitor_ping_interval,
            )),
            store: opened.store.clone(),
        };
        let (ipfs, reader) = content.connect(prepared, &swarm, content_peers, trusted, denylists.denylist());
        source_metrics::register(&registry, &reader)?;

        let connected = opened_consensus.connect(&opened.store, &swarm, (&trust, &board)).await;
        let (consensus, writer, tracker_feed) = match connected {
            Ok(connected) => connected,
            Err(error) => {
                swarm.stop().await;
                return Err(error);
            }
        };
        if consensus.raft.is_some() {
            RaftMetrics::register(&registry, consensus.port.clone())?;
        }
        let parts = PeerDeps {
            content: reader.clone(),
            names: NameDeps {
                resolver: names.clone(),
                resolves_paths: content.node.is_some(),
                routing: content.records,
                takedowns,
            },
            consensus: consensus.port.clone(),
            members: consensus.members.clone(),
            key: prepared.identity.keypair().clone(),
            trust: trust.clone(),
            store: opened.store.clone(),
            ipfs: ipfs.clone(),
            watch: watch.clone(),
            tracker: consensus.tracker.clone(),
            in_flight: in_flight.clone(),
            network: swarm.network(),
            rpc: swarm.rpc(),
            metrics: board.clone(),
            informers: informers.clone(),
            heads: consensus.heads.clone(),
            batches: consensus.batches.clone(),
            ready: consensus.ready.clone(),
        };
        let peer = Peer::new(
            settings::peer(prepared, keyring, opened.path.clone(), bootstrap.names_another(id)),
            parts,
        );
        let lapsing = Arc::downgrade(&peer);
        node_metrics::register_all(
            &registry,
            "names",
            &[("lapsing", "Published names whose records are about to expire, or have expired", |count| {
                count
            })],
            move || lapsing.upgrade().map_or(0, |peer| peer.naming.lapsing()),
        )?;
        let drops = Drops { swarm: swarm.clone(), crdt: inbox, board: board.clone() };
        let worker_parts = WorkerParts { writer, tracker_feed, arrivals };
        let assembly = Self {
            opened,
            swarm,
            ipfs,
            node: content.node,
            public: content.public,
            shown_migration: content.shown_migration,
            https,
            reader,
            gateways: content.gateways,
            routing,
            names,
            denylists,
            watch,
            in_flight,
            board,
            informers,
            joined: Arc::default(),
            drops,
            consensus,
            peer,
            registry,
            leaves: config.cluster.leave_on_shutdown,
            earlier_cluster,
            recorder,
        };
        Ok((assembly, worker_parts))
    }

    /// Binds the configured HTTP APIs to their ports.
    pub(super) async fn bind(&self, prepared: &Prepared, tasks: &Tasks) -> Result<Servers, DaemonError> {
        let metrics = HttpMetrics::register(&self.registry)?;
        let config = &prepared.config;
        let base = &prepared.base;
        let mut servers = Servers { rest: None, pin_service: None, proxy: None, for_visitors: Vec::new() };
        let https = self.https.as_ref();
        if let Some(api) = &config.pinsvcapi {
            let (settings, limits) = listen::server_config(api, base);
            let bind = async |settings| cluster_pinsvc::bind(settings, self.peer.api.clone()).await;
            let server = Https::bind_api(https, "pinsvcapi", settings, bind).await;
            let server = server.map_err(DaemonError::BindPinning)?.with_limits(limits);
            let server = server.with_metrics(metrics.clone());
            servers.pin_service = Some(Box::pin(listen::with_libp2p(server, api, tasks)).await?);
        }
        if let Some(proxy) = &config.ipfsproxy {
            let (settings, limits) = listen::proxy_config(proxy, base, config, prepared.identity.id());
            let server = settings.server.clone();
            let bind = async |server| {
                cluster_kubo_rpc::bind(
                    ProxyConfig { server, ..settings },
                    self.peer.api.clone(),
                    self.node_parts(prepared),
                )
                .await
            };
            let server = Https::bind_api(https, "ipfsproxy", server, bind).await?;
            servers.proxy = Some(server.with_limits(limits).with_metrics(metrics.clone()));
        }
        if let Some(gateway) = &config.gateway {
            let server = cluster_gateway::bind(
                listen::gateway_config(config, base),
                GatewayParts { own_hosts: config.gateway_hosts(), ..self.gateway_parts(gateway) },
            );
            servers.for_visitors.push(server.await.map_err(DaemonError::BindGateway)?);
        }
        if let Some(https) = https {
            let bound = https
                .bind(
                    servers.for_visitors.first(),
                    listen::gateway_config(config, base),
                    self.public_network(),
                )
                .await;
            servers.for_visitors.extend(bound.map_err(DaemonError::BindHttps)?);
        }
        let limits = listen::gateway_limits(config);
        servers.for_visitors =
            servers.for_visitors.into_iter().map(|server| server.with_limits(limits)).collect();
        // Bind the REST API last: scripts wait for its port, and then assume that the other APIs are up too.
        if let Some(api) = &config.restapi {
            let (settings, limits) = listen::server_config(api, base);
            let bind = async |settings| cluster_rest::bind(settings, self.peer.api.clone()).await;
            let server = Https::bind_api(https, "restapi", settings, bind).await?;
            let server = server.with_limits(limits).with_metrics(metrics);
            servers.rest = Some(Box::pin(listen::with_libp2p(server, api, tasks)).await?);
        }
        Ok(servers)
    }

    pub(super) fn public_network(&self) -> Option<PublicNetwork> {
        self.public.as_ref().map(|public| public.network().clone())
    }

    fn gateway_parts(&self, config: &GatewayConfig) -> GatewayParts {
        let outside =
            self.gateways.iter().cloned().chain(self.routing.iter().map(|public| public.strangers()));
        GatewayParts {
            local: self.ipfs.clone(),
            reader: self.reader.clone(),
            strangers: config.fetch_from_strangers.then(|| outside.collect()),
            public: self.routing.clone(),
            names: self.names.clone(),
            denylist: self.denylists.denylist(),
            subdomain_hosts: config.subdomain_hosts.clone(),
            own_hosts: Vec::new(),
            websites: config.websites,
            routing_api: config.routing_api,
        }
    }

    fn node_parts(&self, prepared: &Prepared) -> Option<NodeParts> {
        let node = self.node.clone()?;
        let base = prepared.base.clone();
        let embedded = prepared.config.embedded.clone()?;
        Some(NodeParts {
            // The proxy's clients are users, and Kubo would fetch for them too.
            content: self.gateway_parts(&GatewayConfig { fetch_from_strangers: true, ..Default::default() }),
            swarm: self.public_network().map(|network| Arc::new(network) as _),
            agent: settings::AGENT,
            folder: base.join(&embedded.folder),
            key: Arc::new(
                self.public.as_ref().map_or(prepared.identity.keypair(), |public| &public.key).clone(),
            ),
            config: cluster_admin::as_kubo_config(&prepared.config),
            import: Box::new(move || cluster_admin::import_settings(&base, &embedded)),
            waits_for_pins: prepared.config.ipfsproxy.as_ref()?.wait_for_pins,
            count_blocks: Box::new(move || node.figures().blocks),
        })
    }

    /// Drops everything but the store.
    pub(super) fn into_state(self) -> OpenedState {
        self.opened
    }
}
