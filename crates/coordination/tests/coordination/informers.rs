//! Which metrics a peer broadcasts and when, and how it notices that others fall silent. Time is paused.

use cluster_coordination::{
    DiskInformer, Informers, InformersConfig, InformersDeps, InformersWorker, IpfsWatch, MetricsBoard,
    PingValue, PinqueueInformer, TagsInformer, raise_alerts,
};
use cluster_core::{
    Cid, Metric, Multiaddr, PeerId, Pin, PinDepth, PinKey, ReplicationFactors,
    metric::{DiskMetric, PING, UnixNanos},
    pinset::{NoBackend, Writer, WriterConfig, mutation::LaneRule},
    ports::{
        BoxFuture, BoxStream, Broadcast, IpfsConnector,
        consensus::{AppliedOn, Operation, OperationKind},
        content::UploadMessage,
        ipfs_connector::{
            GcItem, IpfsError, IpfsId, IpfsPin, IpfsPinRequest, IpfsPinStatus, ProgressSink, RepoStat,
        },
        swarm::PeerEvent,
    },
    tracker::{Action, InFlight, InFlightPin},
};
use cluster_datastore::MemoryStore;
use cluster_runtime::{OnEnd, Tasks, now, start_pinset};
use cluster_unixfs::LongCid;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{
    sync::mpsc::{UnboundedReceiver, UnboundedSender, error::TryRecvError, unbounded_channel},
    time::{Instant, advance},
};

const TTL: Duration = Duration::from_secs(30);
const PING_INTERVAL: Duration = Duration::from_secs(15);

/// Records what is broadcast, with the time.
struct Recorder(UnboundedSender<(Instant, Metric)>);

impl Broadcast for Recorder {
    fn publish_metric(&self, metric: &Metric) {
        // This fails if the test has already dropped the receiver, which is fine.
        let _ = self.0.send((Instant::now(), metric.clone()));
    }

    fn publish_heads(&self, _: Vec<u8>) {
        panic!("no heads are announced");
    }
}

/// A fake IPFS daemon that records when it is queried. It replies with `answer`, or hangs if that is `None`.
struct Daemon {
    answer: Mutex<Option<Result<RepoStat, IpfsError>>>,
    queries: UnboundedSender<Instant>,
}

impl Daemon {
    fn becomes(&self, answer: Option<Result<RepoStat, IpfsError>>) {
        *self.answer.lock().unwrap() = answer;
    }
}

fn space(free: u64) -> RepoStat {
    RepoStat { repo_size: 1000, storage_max: 1000 + free }
}

fn down() -> IpfsError {
    IpfsError::Unreachable {
        node: "nowhere".to_owned(),
        path: "repo/stat".to_owned(),
        cause: "on purpose".to_owned(),
    }
}

fn unexpected<T>() -> BoxFuture<'static, Result<T, IpfsError>> {
    panic!("only the space is queried")
}

impl cluster_core::ports::ContentBlocks for Daemon {
    fn has_block(&self, _: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        unexpected()
    }

    fn get_block(&self, _: LongCid) -> BoxFuture<'_, Result<Option<bytes::Bytes>, IpfsError>> {
        unexpected()
    }

    fn upload(&self, _: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }
}

impl IpfsConnector for Daemon {
    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, IpfsError>> {
        let answer = self.answer.lock().unwrap().clone();
        // This fails if the test has already dropped the receiver, which is fine.
        let _ = self.queries.send(Instant::now());
        Box::pin(async {
            match answer {
                Some(answer) => answer,
                None => std::future::pending().await,
            }
        })
    }

    fn id(&self) -> BoxFuture<'_, Result<IpfsId, IpfsError>> {
        unexpected()
    }

    fn pin(&self, _: IpfsPinRequest, _: ProgressSink) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }

    fn unpin(&self, _: Cid) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }

    fn pin_status(&self, _: Cid, _: PinDepth) -> BoxFuture<'_, Result<IpfsPinStatus, IpfsError>> {
        unexpected()
    }

    fn pin_ls(&self, _: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>> {
        panic!("only the space is queried")
    }

    fn resolve(&self, _: String) -> BoxFuture<'_, Result<Cid, IpfsError>> {
        unexpected()
    }

    fn swarm_connect(&self, _: Multiaddr) -> BoxFuture<'_, Result<(), IpfsError>> {
        unexpected()
    }

    fn swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, IpfsError>> {
        unexpected()
    }

    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>> {
        panic!("only the space is queried")
    }

    fn config_value(&self, _: String) -> BoxFuture<'_, Result<Option<String>, IpfsError>> {
        unexpected()
    }
}

fn disk() -> Option<DiskInformer> {
    Some(DiskInformer { metric_ttl: TTL, metric: DiskMetric::FreeSpace })
}

fn tags(tags: &[(&str, &str)]) -> Option<TagsInformer> {
    let tags: BTreeMap<String, String> = tags.iter().map(|(n, v)| ((*n).into(), (*v).into())).collect();
    Some(TagsInformer { metric_ttl: TTL, tags })
}

fn only_ping() -> InformersConfig {
    let disk = None;
    let tags = None;
    let pinqueue = None;
    InformersConfig { peername: "me".to_owned(), ping_interval: PING_INTERVAL, disk, tags, pinqueue }
}

/// A running `InformersWorker` and its fake dependencies.
struct Running {
    informers: Informers,
    board: MetricsBoard,
    watch: IpfsWatch,
    daemon: Arc<Daemon>,
    queries: UnboundedReceiver<Instant>,
    store: Arc<MemoryStore>,
    in_flight: InFlight,
    published: UnboundedReceiver<(Instant, Metric)>,
    began: Instant,
    tasks: Tasks,
}

impl Running {
    fn start(config: InformersConfig, trigger: u64) -> Self {
        Self::start_with(config, trigger, Arc::new(MemoryStore::new()), InFlight::default())
    }

    fn start_with(
        config: InformersConfig,
        trigger: u64,
        store: Arc<MemoryStore>,
        in_flight: InFlight,
    ) -> Self {
        let (sender, published) = unbounded_channel();
        let (query_sender, queries) = unbounded_channel();
        let daemon = Daemon { answer: Mutex::new(Some(Ok(space(500)))), queries: query_sender };
        let running = Self {
            informers: Informers::new(trigger),
            board: MetricsBoard::new(PeerId::random()),
            watch: IpfsWatch::default(),
            daemon: Arc::new(daemon),
            queries,
            store,
            in_flight,
            published,
            began: Instant::now(),
            tasks: Tasks::new(),
        };
        let parts = InformersDeps {
            board: running.board.clone(),
            broadcast: Arc::new(Recorder(sender)),
            ipfs: running.daemon.clone(),
            watch: running.watch.clone(),
            store: running.store.clone(),
            in_flight: running.in_flight.clone(),
        };
        let worker = InformersWorker::new(config, parts, running.informers.clone());
        running.tasks.run_until_stop("informers", OnEnd::Stop, worker.run());
        running
    }

    /// Waits for the next broadcast of the metric `name`. Returns its time (milliseconds since the test started) and
    /// the metric.
    async fn next(&mut self, name: &str) -> (u128, Metric) {
        loop {
            let (at, metric) = self.published.recv().await.expect("the worker runs");
            if metric.name == name {
                return ((at - self.began).as_millis(), metric);
            }
        }
    }

    async fn times(&mut self, name: &str, n: usize) -> Vec<u128> {
        let mut times = Vec::new();
        for _ in 0..n {
            times.push(self.next(name).await.0);
        }
        times
    }

    /// Waits for the next `n` queries to the daemon, and returns their times in milliseconds since the start.
    async fn query_times(&mut self, n: usize) -> Vec<u128> {
        let mut times = Vec::new();
        for _ in 0..n {
            times.push((self.queries.recv().await.expect("the worker runs") - self.began).as_millis());
        }
        times
    }

    /// Yields so that the worker can run its pending work.
    async fn settle(&self) {
        for _ in 0..20 {
            tokio::task::yield_now().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_ping_is_broadcast_at_once_and_every_interval_and_noted_here() {
    let mut r = Running::start(only_ping(), 0);
    let before = UnixNanos::from_millis(now().plus(2 * PING_INTERVAL));
    let (at, ping) = r.next(PING).await;
    let after = UnixNanos::from_millis(now().plus(2 * PING_INTERVAL));
    assert_eq!(at, 0);
    assert!(before <= ping.expires && ping.expires <= after, "{ping:?}");
    let expected =
        Metric { name: PING.to_owned(), peer: r.board.me(), weight: 0, valid: true, ..ping.clone() };
    assert_eq!(ping, expected);
    assert_eq!(ping.value, r#"{"peer_name":"me"}"#);
    assert_eq!(r.times(PING, 3).await, [15_000, 30_000, 45_000]);
    r.settle().await;
    assert_eq!(r.board.metrics(PING).len(), 1);
    // Nothing but pings was broadcast.
    assert_eq!(r.board.metric_names(), [PING]);
}

#[tokio::test(start_paused = true)]
async fn a_ping_repeats_what_the_ipfs_daemon_last_said() {
    let mut r = Running::start(only_ping(), 0);
    r.next(PING).await;
    let reachable: Multiaddr = "/ip4/10.0.0.1/tcp/4001".parse().unwrap();
    let id = IpfsId {
        id: PeerId::random(),
        addresses: vec!["/ip4/127.0.0.1/tcp/4001".parse().unwrap(), reachable.clone()],
    };
    r.watch.note(id.clone());
    let value = PingValue {
        peername: "me".to_owned(),
        ipfs_id: Some(id.id),
        ipfs_addresses: vec![reachable],
        report: None,
        tags: None,
    };
    for _ in 0..3 {
        assert_eq!(PingValue::decode(&r.next(PING).await.1.value), value);
    }
}

#[tokio::test(start_paused = true)]
async fn space_is_broadcast_twice_per_ttl_and_retried_twice_as_often() {
    let mut r = Running::start(InformersConfig { disk: disk(), ..only_ping() }, 0);
    assert_eq!(r.query_times(2).await, [0, 15_000]);
    r.daemon.becomes(Some(Err(down())));
    // A failed query to the IPFS daemon is retried after a quarter of the metric's TTL.
    assert_eq!(r.query_times(3).await, [30_000, 37_500, 45_000]);
    r.daemon.becomes(Some(Ok(space(7))));
    assert_eq!(r.query_times(2).await, [52_500, 67_500]);
    // A full repository yields no metric, but is not an error, so the normal query interval applies.
    r.daemon.becomes(Some(Ok(space(0))));
    assert_eq!(r.query_times(2).await, [82_500, 97_500]);
    r.daemon.becomes(Some(Ok(space(8))));
    let mut published = Vec::new();
    for _ in 0..5 {
        let (at, metric) = r.next("freespace").await;
        assert_eq!(metric.value, metric.weight.to_string());
        published.push((at, metric.weight));
    }
    assert_eq!(published, [(0, 500), (15_000, 500), (52_500, 7), (67_500, 7), (112_500, 8)]);
    r.settle().await;
    assert_eq!(r.board.metrics("freespace")[0].value, "8");
}

#[tokio::test(start_paused = true)]
async fn a_daemon_that_does_not_answer_holds_nothing_else_up() {
    let mut r =
        Running::start(InformersConfig { disk: disk(), tags: tags(&[("group", "a")]), ..only_ping() }, 0);
    r.daemon.becomes(None);
    assert_eq!(r.times(PING, 3).await, [0, 15_000, 30_000]);
    let (at, tag) = r.next("tag:group").await;
    assert_eq!((at, tag.value.as_str(), tag.weight, tag.partitionable), (30_000, "a", 0, true));
}

#[tokio::test(start_paused = true)]
async fn each_tag_is_one_metric() {
    let mut r =
        Running::start(InformersConfig { tags: tags(&[("group", "a"), ("zone", "z")]), ..only_ping() }, 0);
    r.next("tag:zone").await;
    r.settle().await;
    assert_eq!(r.board.metric_names(), [PING, "tag:group", "tag:zone"]);
    let mut none = Running::start(InformersConfig { tags: tags(&[]), ..only_ping() }, 0);
    none.times(PING, 3).await;
    assert_eq!(none.board.metric_names(), [PING]);
}

#[tokio::test(start_paused = true)]
async fn waiting_pins_are_counted_without_those_in_progress() {
    let store = Arc::new(MemoryStore::new());
    let config = WriterConfig {
        local: PeerId::random(),
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
        applied_on: AppliedOn::Local,
    };
    let writer = Writer::open(store.clone(), NoBackend, config).unwrap();
    let (pinset, writer) = start_pinset(writer, Arc::new(())).unwrap();
    let in_flight = InFlight::default();
    for number in 0..5 {
        let key = PinKey::from_bytes(&[1, 0x55, 0, 1, number]).unwrap();
        pinset.submit(Operation::new(OperationKind::Pin(Box::new(Pin::new(key.cid()))))).await.unwrap();
        let action = [Action::Pin, Action::Unpin][usize::from(number % 2)];
        if number < 2 {
            in_flight.start(key, InFlightPin::new(action, 1, now()));
        }
    }
    let pinqueue = Some(PinqueueInformer { metric_ttl: TTL, weight_bucket_size: 2 });
    let mut r = Running::start_with(InformersConfig { pinqueue, ..only_ping() }, 0, store, in_flight);
    let (_, metric) = r.next("pinqueue").await;
    assert_eq!((metric.value.as_str(), metric.weight, metric.partitionable), ("4", -2, false));
    drop(pinset);
    assert!(writer.join());
}

#[tokio::test(start_paused = true)]
async fn a_new_listener_gets_all_metrics_and_many_listeners_share_a_burst() {
    let mut r =
        Running::start(InformersConfig { disk: disk(), tags: tags(&[("group", "a")]), ..only_ping() }, 0);
    r.next("freespace").await;
    r.settle().await;
    while r.published.try_recv().is_ok() {}
    advance(Duration::from_millis(100)).await;
    r.informers.on_peer(PeerEvent::Connected(PeerId::random()));
    r.settle().await;
    assert_eq!(r.published.try_recv(), Err(TryRecvError::Empty));
    // The first subscriber triggers an immediate broadcast of all metrics.
    r.informers.on_peer(PeerEvent::ListensToMetrics(PeerId::random()));
    let mut names = Vec::new();
    for _ in 0..3 {
        let (at, metric) = r.published.recv().await.unwrap();
        assert_eq!((at - r.began).as_millis(), 100);
        names.push(metric.name);
    }
    names.sort();
    assert_eq!(names, ["freespace", PING, "tag:group"]);
    // A thousand more subscribers trigger only one more broadcast.
    for _ in 0..1000 {
        r.informers.on_peer(PeerEvent::ListensToMetrics(PeerId::random()));
        r.settle().await;
    }
    assert_eq!(r.times(PING, 2).await, [2_100, 17_100]);
    // An on-demand broadcast restarts the metric's regular interval.
    r.informers.publish_all_now();
    assert_eq!(r.times(PING, 2).await, [17_100, 32_100]);
}

#[tokio::test(start_paused = true)]
async fn a_large_cluster_greets_new_listeners_less_often() {
    let mut r = Running::start(only_ping(), 0);
    (0..200).for_each(|_| r.board.count_as_member(PeerId::random(), TTL));
    r.next(PING).await;
    for at in [0, 10_000] {
        r.informers.on_peer(PeerEvent::ListensToMetrics(PeerId::random()));
        assert_eq!(r.times(PING, 1).await, [at]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_burst_that_nobody_heard_does_not_delay_the_one_for_a_new_listener() {
    let mut r = Running::start(only_ping(), 0);
    r.next(PING).await;
    advance(Duration::from_millis(10)).await;
    r.informers.publish_all_now();
    assert_eq!(r.next(PING).await.0, 10);
    advance(Duration::from_millis(30)).await;
    r.informers.on_peer(PeerEvent::ListensToMetrics(PeerId::random()));
    assert_eq!(r.next(PING).await.0, 40);
}

#[tokio::test(start_paused = true)]
async fn every_nth_pin_triggers_a_burst() {
    let mut r = Running::start(only_ping(), 3);
    r.next(PING).await;
    advance(Duration::from_secs(1)).await;
    for _ in 0..2 {
        r.informers.on_pin_event();
        r.settle().await;
        assert_eq!(r.published.try_recv(), Err(TryRecvError::Empty));
    }
    r.informers.on_pin_event();
    assert_eq!(r.next(PING).await.0, 1_000);
    let mut never = Running::start(only_ping(), 0);
    never.next(PING).await;
    (0..100).for_each(|_| never.informers.on_pin_event());
    assert_eq!(never.next(PING).await.0, 15_000);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_broadcast_after_the_stop() {
    let mut r = Running::start(only_ping(), 0);
    r.next(PING).await;
    r.tasks.stopping().cancel();
    r.informers.publish_all_now();
    // The channel closes because the worker, which owned the sender, was dropped.
    assert!(r.published.recv().await.is_none());
}

fn expired(name: &str, peer: PeerId) -> Metric {
    Metric {
        name: name.to_owned(),
        peer,
        value: String::new(),
        expires: UnixNanos(1),
        valid: true,
        weight: 0,
        partitionable: false,
        received_at: UnixNanos::default(),
    }
}

#[tokio::test(start_paused = true)]
async fn each_expired_metric_raises_one_alert_at_the_next_check() {
    let board = MetricsBoard::new(PeerId::random());
    let tasks = Tasks::new();
    tasks.run_until_stop("monitor", OnEnd::Stop, raise_alerts(board.clone(), Duration::from_secs(15)));
    let silent = PeerId::random();
    board.on_metric(expired(PING, silent));
    board.on_metric(expired("freespace", silent));
    for (seconds, alerts) in [(14, 0), (2, 2), (60, 2)] {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        assert_eq!(board.alerts().len(), alerts);
    }
    assert!(tasks.stop(Duration::from_secs(1)).await);
}
