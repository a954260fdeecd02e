//! Puts a peer together and runs its jobs, as `cluster-service` does.

use super::{
    ipfs::{Daemon, PIN_TIMEOUT},
    model::{Link, Machine, Running, State, World},
    real_node,
};
use anyhow::Result;
use cluster_blockstore::{node_pins::NodePins, upkeep_job};
use cluster_consensus::{
    CrdtConsensus, CrdtHistory, CrdtInbox, CrdtParts, CrdtWorker, RaftConsensus, WriterThread,
    crdt::{Batching, CrdtBackend, CrdtEngine, EngineConfig},
    raft::{RaftBackend, RaftConfig, RaftNode, RaftParts},
    start_crdt_writer, start_raft_writer,
};
use cluster_coordination::{
    BlockRelease, DiskInformer, Expiry, Informers, InformersConfig, InformersDeps, InformersWorker,
    IpfsWatch, LostPinDetector, MetricsBoard, NameDeps, OperatorConfig, Peer, PeerConfig, PeerDeps,
    PeerStates, PlaceOn, Scrubber, SyncConfig, TagsInformer, TrackerDeps, TrackerWorker,
};
use cluster_core::pinset::Sharing;
use cluster_core::{
    Backoff, ClusterSecret, Multiaddr, PeerId, ReplicationFactors,
    keyring::Keyring,
    metric::DiskMetric,
    pinset::{TrackerSignal, Writer, WriterConfig, mutation::LaneRule},
    planner::PlannerConfig,
    ports::{BoxFuture, Consensus, Datastore, HeadsExchange, IpfsConnector, Members, consensus::AppliedOn},
    tables::stored,
    tracker::{InFlight, TrackerConfig},
    trust::TrustSet,
};
use cluster_fetch::{ContentPeers, ContentReader, FetchingConnector, ReaderConfig};
use cluster_runtime::{FeedSender, TrackerPort, feed, simulation::Host, spawn};
use std::{sync::Arc, time::Duration};
use tokio::{sync::watch, time::sleep};
use tokio_util::sync::CancellationToken;

const SECOND: Duration = Duration::from_secs(1);
pub(super) const FOLLOWER_LIMIT: u64 = 22_000;
const PING: Duration = Duration::from_secs(3);
const ANNOUNCE: Duration = Duration::from_secs(10);

struct NoHeads;

impl HeadsExchange for NoHeads {
    fn exchange_heads(&self, _: PeerId, _: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(std::future::ready(Vec::new()))
    }
}

type StartWorker = Box<dyn FnOnce(&Peer) -> Result<()> + Send>;

/// What differs between the Merkle-CRDT and Raft.
struct Agreement {
    consensus: Arc<dyn Consensus>,
    members: Option<Arc<dyn Members>>,
    tracker: Arc<dyn TrackerPort>,
    inbox: Option<CrdtInbox>,
    batches: watch::Receiver<u64>,
    ready: watch::Receiver<bool>,
    start: StartWorker,
}

pub(super) fn writer_config(local: PeerId, applied_on: AppliedOn) -> WriterConfig {
    let lanes = LaneRule { max_age: Duration::from_hours(24), max_retries: 5 };
    WriterConfig { local, replication: ReplicationFactors::EVERYWHERE, lanes, applied_on }
}

fn crdt(
    link: &Link,
    trust: &Arc<TrustSet>,
    board: &MetricsBoard,
    signals: FeedSender<TrackerSignal>,
) -> Result<Agreement> {
    let machine = link.machine.clone();
    let link = Arc::new(link.clone());
    let store: Arc<dyn Datastore> = Arc::new(machine.store());
    let local = machine.id;
    let is_follower = machine.is_follower;
    let batching = Batching::new(100, 15 * SECOND).filter(|_| link.world.setup.batches);
    let config =
        EngineConfig { rebroadcast_interval: ANNOUNCE, batching, ..EngineConfig::of_role(is_follower) };
    let engine = CrdtEngine::new(config);
    let backend = CrdtBackend::new(engine.packing()).follower(is_follower).in_run(machine.state.lock().run);
    let writer = Writer::open(store.clone(), backend, writer_config(local, AppliedOn::Local))?;
    let writer = writer.with_sharing(if is_follower && link.world.setup.is_crowd {
        Sharing::Always
    } else {
        Sharing::Never
    });
    let (WriterThread { pinset, tracker, .. }, commits) = start_crdt_writer(writer, signals)?;
    let trusted = trust.clone();
    let cluster_name = Arc::<str>::from("simulated");
    let (inbox, messages) =
        CrdtInbox::new(store.clone(), Arc::new(move |peer| trusted.is_trusted(peer)), cluster_name.clone());
    let inbox = inbox.answering(is_follower, pinset.life());
    let history = CrdtHistory {
        inbox: inbox.clone(),
        pinset: pinset.clone(),
        store: store.clone(),
        rpc: link.clone(),
        local,
        cluster_name,
    };
    let consensus = CrdtConsensus::new(trust.clone(), Arc::new(board.clone()), pinset.clone(), store.clone());
    Ok(Agreement {
        consensus: Arc::new(consensus.with_history(history)),
        members: None,
        tracker,
        inbox: Some(inbox),
        batches: pinset.batches(),
        ready: watch::channel(true).1,
        start: Box::new(move |peer| {
            let gossip = (!is_follower).then(|| link.clone() as _);
            let may_listen = peer.sync_status.may_listen();
            let parts =
                CrdtParts { pinset, store, blocks: link.clone(), gossip, rpc: link, local, may_listen };
            Ok(CrdtWorker::start(engine, parts, commits, messages, CancellationToken::new()).map(drop)?)
        }),
    })
}

async fn raft(link: &Link, signals: FeedSender<TrackerSignal>) -> Result<Agreement> {
    let store: Arc<dyn Datastore> = Arc::new(link.machine.store());
    let local = link.machine.id;
    let writer =
        Writer::open(store.clone(), RaftBackend::default(), writer_config(local, AppliedOn::Quorum))?;
    let WriterThread { pinset, tracker, .. } = start_raft_writer(writer, signals)?;
    let config = RaftConfig {
        local,
        replication: ReplicationFactors::EVERYWHERE,
        heartbeat: SECOND,
        election: 2 * SECOND,
        election_max: 3 * SECOND,
        max_append_entries: 64,
        leader_wait: 5 * SECOND,
        submit_wait: 10 * SECOND,
        barrier_wait: 5 * SECOND,
        snapshot_threshold: 40,
        trailing_logs: 10,
    };
    let node =
        RaftNode::start(config, RaftParts { store, pinset: pinset.clone(), calls: Arc::new(link.clone()) })
            .await?;
    link.serve_raft(node.clone());
    if link.machine.number == 0 && link.machine.state.lock().joins.is_none() {
        node.initialize(&[local]).await?;
    }
    let port = RaftConsensus::new(node.clone());
    Ok(Agreement {
        consensus: Arc::new(port.clone()),
        members: Some(Arc::new(port)),
        tracker,
        inbox: None,
        batches: pinset.batches(),
        ready: node.ready(),
        start: Box::new(|_| Ok(())),
    })
}

pub(super) fn cluster_secret() -> ClusterSecret {
    ClusterSecret::from_bytes([1; 32])
}

fn settings(machine: &Machine, keyring: Arc<Keyring>, joins: bool) -> PeerConfig {
    PeerConfig {
        id: machine.id,
        peername: machine.to_string(),
        version: "",
        follower: machine.is_follower,
        storage_limit: None,
        replication: ReplicationFactors::EVERYWHERE,
        planner: PlannerConfig {
            local: machine.id,
            heals: true,
            grace_period: 15 * SECOND,
            turn_of_others: 4 * SECOND,
            ping_lifetime: 2 * PING,
            max_copies: 100,
            max_bytes: 1 << 30,
        },
        allocate_by: vec!["freespace".to_owned()],
        place_on: PlaceOn::All,
        ping_interval: PING,
        tombstone_age: Duration::from_secs(8),
        sync: SyncConfig {
            patience: Duration::from_mins(10),
            announce_interval: ANNOUNCE,
            joins,
            batches: false,
        },
        scratch: std::env::temp_dir(),
        // No folder can be made there, so there is no audit log.
        operator: OperatorConfig {
            audit_folder: "/dev/null".into(),
            keyring: Some(keyring),
            ..OperatorConfig::default()
        },
    }
}

/// Starts the peer of `machine`, and has it join its cluster.
pub(super) async fn run(world: &Arc<World>, machine: &Arc<Machine>, host: Host) -> Result<()> {
    let link = Link::new(world, machine);
    let store: Arc<dyn Datastore> = Arc::new(machine.store());
    let node = real_node::open(machine).await?;
    let (kept, keyring, joins) = {
        let State { folder, joins, .. } = &*machine.state.lock();
        let keyring = Keyring::new(folder.secret.clone(), folder.keyring.clone(), Box::new(link.clone()));
        (
            (folder.forgotten.clone(), folder.trust.clone().filter(|_| !world.setup.is_raft)),
            Arc::new(keyring),
            *joins,
        )
    };
    let trust = Arc::new(TrustSet::new(machine.id, machine.trust.clone(), kept, Box::new(link.clone())));
    trust.follow(&stored::small_tables(&*store.snapshot()?)?);
    if let Some(through) = joins.filter(|_| !world.setup.is_raft && !trust.is_restricted()) {
        trust.await_bootstrap([through]);
    }
    link.refused.lock().extend(trust.forgotten());
    let board = MetricsBoard::new(machine.id);
    let informers = Informers::new(0);
    let (signals, tracked) = feed();
    let Agreement { consensus, members, tracker, inbox, batches, ready, start } =
        if world.setup.is_raft { raft(&link, signals).await? } else { crdt(&link, &trust, &board, signals)? };

    let ports = Arc::new(link.clone());
    let watch = IpfsWatch::default();
    let in_flight = InFlight::default();
    let peers = ContentPeers {
        network: ports.clone(),
        exchange: ports.clone(),
        hosts: Arc::new(PeerStates::new(ports.clone(), board.clone(), PING)),
        store: store.clone(),
    };
    let daemon: Arc<dyn IpfsConnector> = match &node {
        Some(node) => Arc::new(node.clone()),
        None => Arc::new(Daemon::new(world, machine)),
    };
    let is_node = machine.content.lock().is_node;
    let reading = ReaderConfig { cache_bytes: 1 << 20, receive_rate: 0 };
    let content = ContentReader::new(Some(daemon.clone()), Some(Arc::new(peers.clone())), reading);
    let ipfs: Arc<dyn IpfsConnector> = Arc::new(match is_node {
        true => FetchingConnector::node(daemon, content.clone(), peers, Vec::new(), PIN_TIMEOUT, 10),
        false => FetchingConnector::kubo(daemon, content.clone(), peers),
    });
    let parts = PeerDeps {
        consensus: consensus.clone(),
        members,
        ready,
        key: machine.key.clone(),
        trust: trust.clone(),
        store: store.clone(),
        ipfs: ipfs.clone(),
        content,
        names: NameDeps { routing: world.setup.has_dht.then(|| ports.clone() as _), ..NameDeps::default() },
        watch: watch.clone(),
        tracker: tracker.clone(),
        in_flight: in_flight.clone(),
        network: ports.clone(),
        rpc: ports.clone(),
        metrics: board.clone(),
        informers: informers.clone(),
        heads: inbox.clone().map_or(Arc::new(NoHeads), |inbox| Arc::new(inbox)),
        batches,
    };
    let mut config = settings(machine, keyring.clone(), joins.is_some());
    if world.setup.is_crowd {
        config.ping_interval = 15 * SECOND;
        config.storage_limit = machine.is_follower.then_some(FOLLOWER_LIMIT);
    }
    config.sync.batches = world.setup.batches;
    if world.setup.has_sites {
        config.allocate_by.insert(0, "tag:group".to_owned());
    }
    let ping = config.ping_interval;
    let peer = Peer::new(config, parts);
    start(&peer)?;
    if let Some(node) = &node {
        let pins = NodePins {
            node: node.clone(),
            store: store.clone(),
            tracker: tracker.clone(),
            last_copies: peer.last_copies.clone(),
            in_touch: peer.sync_status.in_touch(),
        };
        spawn(pins.clone().job());
        let watch = watch.clone();
        spawn(upkeep_job::run(pins, peer.api.statuses.clone(), move || watch.doubt()));
    }
    let parts = TrackerDeps {
        store: store.clone(),
        ipfs: ipfs.clone(),
        port: tracker.clone(),
        witnesses: Arc::new(peer.confirmer.clone()),
        ready: peer.sync_status.in_touch(),
        in_flight: in_flight.clone(),
        informers: informers.clone(),
        scratch: std::env::temp_dir(),
        shares_kubo: false,
    };
    let config = TrackerConfig {
        backoff: Backoff { first: 2 * SECOND, max: 15 * SECOND },
        ..TrackerConfig::default()
    };
    TrackerWorker::start(config, parts, tracked, CancellationToken::new())?;

    let disk = Some(DiskInformer { metric_ttl: 3 * ping, metric: DiskMetric::FreeSpace });
    let config = InformersConfig {
        peername: machine.to_string(),
        ping_interval: ping,
        disk,
        tags: world.setup.has_sites.then(|| TagsInformer { metric_ttl: 3 * ping, tags: machine.tags() }),
        pinqueue: None,
    };
    let parts = InformersDeps {
        board: board.clone(),
        broadcast: ports.clone(),
        ipfs: ipfs.clone(),
        watch: watch.clone(),
        store: store.clone(),
        in_flight,
    };
    let heard = informers.clone();
    let sync_status = peer.sync_status.clone();
    spawn(InformersWorker::new(config, parts, informers.clone()).run());
    spawn(watch.clone().run(ipfs.clone(), move |_| heard.publish_all_now()));
    spawn(LostPinDetector::new(store.clone(), ipfs.clone(), tracker.clone(), watch).run());
    if node.is_none() {
        spawn(Scrubber { store: store.clone(), ipfs: ipfs.clone(), tracker, interval: 90 * SECOND }.run());
    }
    spawn(BlockRelease { store: store.clone(), ipfs }.run());
    if world.setup.is_crowd {
        spawn(if machine.is_follower {
            peer.share_keeper.clone().run()
        } else {
            peer.spot_checker.clone().run()
        });
        spawn(peer.duplicate_ids.clone().run());
    }
    if world.setup.has_secrets {
        spawn(peer.secrets.clone().run());
    }
    spawn(peer.tables.clone().keep_up());
    spawn(peer.sync_status.clone().watch());
    if world.setup.has_names || world.setup.is_hosting {
        spawn(peer.naming.clone().run());
    }
    if world.setup.has_shards {
        spawn(peer.sharding.clone().run());
    }
    if world.setup.is_hosting {
        spawn(peer.files.clone().run());
    }
    if !machine.is_follower {
        spawn(
            Expiry {
                store,
                consensus,
                network: ports,
                sync_status,
                claim_upkeep: peer.claim_upkeep.clone(),
                local: machine.id,
                interval: 10 * SECOND,
            }
            .run(),
        );
        spawn(peer.repairs.clone().plan());
        spawn(peer.claim_upkeep.clone().run());
        spawn(peer.recovery.clone().run());
        if world.setup.has_secrets && machine.is_member() {
            spawn(peer.trust_watch.clone().run(5 * SECOND));
        }
    }
    machine.state.lock().running = Some(Arc::new(Running {
        host,
        peer: peer.clone(),
        node,
        link,
        trust,
        keyring,
        board,
        informers,
        inbox,
    }));
    if let Some(through) = joins {
        while peer.membership.join(format!("/p2p/{through}").parse::<Multiaddr>()?).await.is_err() {
            sleep(2 * SECOND).await;
        }
        machine.state.lock().joins = None;
    }
    Ok(())
}
