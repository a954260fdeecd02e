//! Prometheus metrics for the pinset, computed on each scrape. Event counters are updated by the components themselves
//! (reference/observability.md#metrics).

use cluster_coordination::{MetricsBoard, count};
use cluster_core::{
    PeerId, TrackerStatus,
    ports::{Datastore, status_api::Totals},
    shards::RootCount,
    tracker::InFlight,
};
use prometheus::{
    IntGauge, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};
use std::sync::Arc;

/// A Prometheus collector for the pin counts and the disk informer's value.
pub(super) struct PinsetMetrics {
    store: Arc<dyn Datastore>,
    in_flight: InFlight,
    board: MetricsBoard,
    local: PeerId,
    gauges: Vec<(IntGauge, Source)>,
}

/// The source of a gauge's value.
#[derive(Debug, Clone, Copy)]
enum Source {
    Pins,
    Status(TrackerStatus),
    Disk,
}

/// Names of the disk informer's metrics. A peer broadcasts only one of the two
/// (reference/behaviour.md#metrics-of-peers).
const OF_DISK: [&str; 2] = ["freespace", "reposize"];

impl PinsetMetrics {
    /// Creates the collector and adds it to `registry`.
    ///
    /// # Errors
    /// Metrics with the same names are already registered.
    pub(super) fn register(
        registry: &Registry,
        store: Arc<dyn Datastore>,
        in_flight: InFlight,
        board: MetricsBoard,
        local: PeerId,
    ) -> prometheus::Result<()> {
        let gauges = [
            ("pins", "Pins in the pinset", Source::Pins),
            (
                "pins_pin_queued",
                "Pins that wait on this peer, with each shard as one",
                Source::Status(TrackerStatus::PinQueued),
            ),
            (
                "pins_pinning",
                "Pins that this peer's IPFS daemon works on, with each shard as one",
                Source::Status(TrackerStatus::Pinning),
            ),
            (
                "pins_pin_error",
                "Pins that failed on this peer, with each shard as one",
                Source::Status(TrackerStatus::PinError),
            ),
            (
                "pins_ipfs_pins",
                "Pins that this peer's IPFS daemon holds, with each shard as one",
                Source::Status(TrackerStatus::Pinned),
            ),
            ("informer_disk", "Last disk metric that this peer broadcast, in bytes", Source::Disk),
        ];
        let gauges = gauges
            .into_iter()
            .map(|(name, help, source)| Ok((IntGauge::new(format!("ipfscluster_{name}"), help)?, source)))
            .collect::<prometheus::Result<_>>()?;
        registry.register(Box::new(Self { store, in_flight, board, local, gauges }))
    }

    /// Counts a sharded root as one pin.
    fn pins(&self, totals: &Totals) -> Option<u64> {
        let view = self.store.snapshot().ok()?;
        let stored = totals.kinds.iter().map(|(_, total)| total).sum();
        Some(RootCount::read(&*view).ok()?.pins(stored))
    }

    fn disk(&self) -> i64 {
        let mut of_disk = OF_DISK.into_iter().flat_map(|name| self.board.metrics(name));
        of_disk.find(|metric| metric.peer == self.local).map_or(0, |metric| metric.weight)
    }
}

impl Collector for PinsetMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.gauges.iter().flat_map(|(gauge, _)| gauge.desc()).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        // If the store cannot be read, omit the pin counts but still serve the other metrics.
        let totals = count(&*self.store, &self.in_flight).ok();
        let families = self.gauges.iter().filter_map(|(gauge, source)| {
            gauge.set(match source {
                Source::Pins => i64::try_from(self.pins(totals.as_ref()?)?).unwrap_or(i64::MAX),
                Source::Status(status) => sum(of_status(totals.as_ref()?, *status)),
                Source::Disk => self.disk(),
            });
            Some(gauge.collect())
        });
        families.flatten().collect()
    }
}

fn of_status(totals: &Totals, status: TrackerStatus) -> impl Iterator<Item = u64> + '_ {
    totals.statuses.iter().filter(move |(other, _)| *other == status).map(|(_, total)| *total)
}

fn sum(totals: impl Iterator<Item = u64>) -> i64 {
    i64::try_from(totals.sum::<u64>()).unwrap_or(i64::MAX)
}
