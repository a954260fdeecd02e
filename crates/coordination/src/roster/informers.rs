//! Broadcasts this peer's metrics: the liveness ping, and the values used to allocate pins
//! (reference/behaviour.md#metrics-of-peers).

mod gauge;

pub use gauge::{DiskInformer, PinqueueInformer, TagsInformer};

use crate::{IpfsWatch, MetricsBoard, PeerReport};
use cluster_core::{
    Metric,
    metric::{FREE_SPACE, UnixNanos},
    ports::{Broadcast, Datastore, IpfsConnector, PeerSet, swarm::PeerEvent},
    tracker::InFlight,
};
use cluster_runtime::now;
use gauge::{Gauge, Reading};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};

/// Minimum interval between bursts (unscheduled broadcasts of all metrics) of one kind. Requests made during the
/// interval are coalesced into one burst at its end.
const BURST_GAP: Duration = Duration::from_secs(2);

/// The gap between bursts for new listeners grows by [`BURST_GAP`] for each this many members. Every new connection asks
/// for a burst, and every burst reaches all members, so that a large cluster would do little else.
const MEMBERS_PER_GAP: usize = 50;

/// A handle for requesting a *burst*: an unscheduled broadcast of all metrics. Its methods never block, and all clones
/// notify the same worker.
#[derive(Debug, Clone)]
pub struct Informers {
    pub(crate) budget: super::storage_budget::StorageBudget,
    pub(crate) growth: super::growth::Growth,
    /// Requests caused by this peer's own events.
    bursts: watch::Sender<()>,
    /// Requests caused by new listeners. They have their own [`BURST_GAP`]: a starting peer makes its first burst before
    /// anybody listens, and others cannot allocate pins to it until they hear one.
    greetings: watch::Sender<()>,
    /// A burst is requested after this many calls of [`Informers::on_pin_event`]; never if this is 0.
    every_pins: u64,
    pins: Arc<AtomicU64>,
    /// Bytes that can still be stored before the last free space that was broadcast counts as outdated.
    slack: Arc<AtomicU64>,
    /// What the ping says about this peer. A change is broadcast at once.
    report: watch::Sender<Option<PeerReport>>,
}

impl Informers {
    /// Creates the handle. If `informer_trigger` is 0, [`Informers::on_pin_event`] never triggers a broadcast.
    pub fn new(informer_trigger: u64) -> Self {
        Self {
            budget: Default::default(),
            growth: Default::default(),
            bursts: watch::Sender::new(()),
            greetings: watch::Sender::new(()),
            every_pins: informer_trigger,
            pins: Arc::new(AtomicU64::new(0)),
            slack: Arc::new(AtomicU64::new(u64::MAX)),
            report: watch::Sender::new(None),
        }
    }

    /// Changes what the ping says about this peer.
    pub(crate) fn report(&self, change: impl FnOnce(&mut PeerReport)) {
        self.report.send_if_modified(|report| {
            let before = *report;
            change(report.get_or_insert_default());
            *report != before
        });
    }

    /// Tells the other peers that this one has an embedded node, although the IDs of the two differ.
    pub fn report_public_node(&self) {
        self.report(|report| report.public_node = true);
    }

    /// Tells the other peers that this one's embedded node fetches from gateways outside the cluster.
    pub fn report_gateways(&self) {
        self.report(|report| report.has_gateways = true);
    }

    pub(crate) fn own_report(&self) -> Option<PeerReport> {
        *self.report.borrow()
    }

    /// Counts newly stored bytes. Once they are a good part of the free space, the other peers are told, because they
    /// count only what they have allocated themselves.
    pub(crate) fn on_stored(&self, bytes: u64) {
        let take = |slack: u64| Some(slack.checked_sub(bytes).unwrap_or(u64::MAX));
        if self.slack.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok_and(|slack| slack < bytes)
        {
            self.publish_all_now();
        }
    }

    /// Requests an immediate broadcast of all metrics. Such broadcasts are limited to one every two seconds.
    pub fn publish_all_now(&self) {
        self.bursts.send_replace(());
    }

    /// Broadcasts all metrics when another peer subscribes to the metrics topic.
    pub fn on_peer(&self, event: PeerEvent) {
        if let PeerEvent::ListensToMetrics(_) = event {
            self.greetings.send_replace(());
        }
    }

    /// Counts an event that may change the metrics: a pin starts or finishes, or a block upload or garbage collection
    /// finishes. Every `informer_trigger` events, all metrics are broadcast.
    pub fn on_pin_event(&self) {
        if self.every_pins == 0 {
            return;
        }
        let counted = self.pins.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
        if counted.is_multiple_of(self.every_pins) {
            self.publish_all_now();
        }
    }
}

/// Which metrics this peer broadcasts, and how often. A metric whose settings are `None` is not broadcast.
#[derive(Debug, Clone)]
pub struct InformersConfig {
    /// Display name of this peer.
    pub peername: String,
    /// Time between two pings, which tell other peers that this one is alive (`monitor_ping_interval`). A ping is valid
    /// for twice this time.
    pub ping_interval: Duration,
    /// Settings for the disk metric: free or used space in the IPFS repository.
    pub disk: Option<DiskInformer>,
    /// Settings for this peer's tags, the key-value labels used to allocate pins.
    pub tags: Option<TagsInformer>,
    /// Settings for the metric `pinqueue`: the number of pins that wait to be pinned.
    pub pinqueue: Option<PinqueueInformer>,
}

/// Measures this peer's metrics and broadcasts them.
pub struct InformersWorker {
    config: InformersConfig,
    deps: InformersDeps,
    informers: Informers,
}

impl InformersWorker {
    /// Creates the worker. Other tasks can request an extra broadcast through clones of `informers`.
    pub fn new(config: InformersConfig, deps: InformersDeps, informers: Informers) -> Self {
        Self { config, deps, informers }
    }

    /// Broadcasts every metric at once and then at intervals, until dropped. Each metric has a loop of its own, so that
    /// a daemon that is slow to report its space delays no other metric.
    pub async fn run(self) {
        let config = &self.config;
        let ping = Gauge::Ping {
            peername: &config.peername,
            tags: config.tags.as_ref(),
            interval: config.ping_interval,
        };
        tokio::join!(
            self.keep_broadcasting(Some(ping)),
            self.keep_broadcasting(config.tags.as_ref().map(Gauge::Tags)),
            self.keep_broadcasting(config.pinqueue.as_ref().map(Gauge::Pinqueue)),
            self.keep_broadcasting(config.disk.as_ref().map(Gauge::Disk)),
        );
    }

    async fn keep_broadcasting(&self, gauge: Option<Gauge<'_>>) {
        let Some(gauge) = gauge else { return };
        let mut bursts = Requests::of(&self.informers.bursts);
        let mut greetings = Requests::of(&self.informers.greetings);
        let mut reports = Requests::of(&self.informers.report);
        let mut failing = false;
        loop {
            // Clear pending broadcast requests: the measurement below satisfies them too.
            bursts.receiver.mark_unchanged();
            greetings.receiver.mark_unchanged();
            reports.receiver.mark_unchanged();
            let pause = match gauge.read(&self.deps, &self.informers).await {
                Ok(readings) => {
                    failing = false;
                    readings.into_iter().for_each(|reading| self.broadcast(reading, &gauge));
                    gauge.pause()
                }
                Err(error) => {
                    if !std::mem::replace(&mut failing, true) {
                        tracing::warn!(
                            target: "informers", %error,
                            "cannot measure a metric used to allocate pins; trying again. Meanwhile, this peer \
                             may not be allocated new pins"
                        );
                    }
                    gauge.backoff_after_failure()
                }
            };
            let gaps = 1 + self.deps.board.members().len() / MEMBERS_PER_GAP;
            cluster_runtime::select! {
                () = sleep(pause) => {}
                () = bursts.next(BURST_GAP) => {}
                () = greetings.next(BURST_GAP * gaps as u32) => {}
                () = reports.next(BURST_GAP), if matches!(gauge, Gauge::Ping { .. }) => {}
            }
        }
    }

    fn broadcast(&self, reading: Reading, gauge: &Gauge<'_>) {
        if reading.name == FREE_SPACE {
            self.informers.slack.store(reading.weight.unsigned_abs() / 8, Ordering::Relaxed);
        }
        let metric = Metric {
            name: reading.name,
            peer: self.deps.board.me(),
            value: reading.value,
            expires: UnixNanos::from_millis(now().plus(gauge.ttl())),
            valid: true,
            weight: reading.weight,
            partitionable: reading.partitionable,
            received_at: UnixNanos::default(),
        };
        self.deps.broadcast.publish_metric(&metric);
        self.deps.board.on_own_metric(metric);
    }
}

/// The requests for bursts of one kind.
struct Requests<T> {
    receiver: watch::Receiver<T>,
    not_before: Instant,
}

impl<T> Requests<T> {
    fn of(sender: &watch::Sender<T>) -> Self {
        Self { receiver: sender.subscribe(), not_before: Instant::now() }
    }

    /// Waits for a request, and for the end of the last one's gap. The next one is granted after `gap` at the earliest.
    async fn next(&mut self, gap: Duration) {
        // This never fails, because the worker itself holds a sender.
        if self.receiver.changed().await.is_ok() {
            sleep_until(self.not_before).await;
        }
        self.not_before = Instant::now() + gap;
    }
}

/// The components needed to measure and broadcast this peer's metrics.
pub struct InformersDeps {
    /// The table of all peers' metrics, where this peer also records its own.
    pub board: MetricsBoard,
    /// Sends the metrics to other peers.
    pub broadcast: Arc<dyn Broadcast>,
    /// The IPFS daemon, queried for its repository's disk usage.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// The daemon's last known identity, which is sent with the ping.
    pub watch: IpfsWatch,
    /// The store, for the number of queued pins.
    pub store: Arc<dyn Datastore>,
    /// The running IPFS requests. Their pins are subtracted from the number of queued pins.
    pub in_flight: InFlight,
}
