//! Prometheus metrics of the connector, under the names that dashboards for Go IPFS Cluster use
//! (reference/observability.md#metrics).

use prometheus::{
    Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, Opts, Registry, core::Collector,
};
use std::{sync::OnceLock, time::Duration};

/// The prefix of the metrics about HTTP requests.
const CLIENT: &str = "ipfscluster_opencensus_io_http_client_";

/// Upper bounds of the latency buckets, in milliseconds.
const MILLISECONDS: [f64; 20] = [
    1.0,
    2.0,
    5.0,
    10.0,
    20.0,
    50.0,
    100.0,
    200.0,
    500.0,
    1000.0,
    2000.0,
    5000.0,
    10_000.0,
    20_000.0,
    50_000.0,
    100_000.0,
    200_000.0,
    500_000.0,
    1_000_000.0,
    10_000_000.0,
];

/// The connector's Prometheus metrics. Clones update the same underlying counters.
#[derive(Debug, Clone)]
pub struct KuboMetrics {
    /// Pins requested.
    pub(crate) pin_add: IntCounter,
    /// Pins that failed.
    pub(crate) pin_add_errors: IntCounter,
    /// Number of uploads to the daemon.
    pub(crate) blocks_put: IntCounter,
    /// Number of uploads that failed.
    pub(crate) blocks_put_errors: IntCounter,
    /// Blocks that the daemon has stored.
    pub(crate) blocks_added: IntCounter,
    /// Total size of the blocks counted by `blocks_added`, in bytes.
    pub(crate) blocks_added_size: IntCounter,
    completed: IntCounterVec,
    latency: HistogramVec,
    /// The series of the two statuses that every pin meets, so that they are looked up only once.
    succeeded: OnceLock<(IntCounter, Histogram)>,
    refused: OnceLock<(IntCounter, Histogram)>,
}

impl KuboMetrics {
    /// Makes the metrics and registers them.
    ///
    /// # Errors
    /// If the registry already has metrics with these names.
    pub fn register(registry: &Registry) -> prometheus::Result<Self> {
        let counter = |name: &str, help: &str| IntCounter::new(format!("ipfscluster_{name}"), help);
        let labels = ["http_client_method", "http_client_status"];
        let opts = |name: &str, help: &str| Opts::new(format!("{CLIENT}{name}"), help);
        let latency = opts("roundtrip_latency", "Milliseconds from a request to the head of its answer");
        let metrics = Self {
            pin_add: counter("pins_pin_add", "Pins requested from the IPFS daemon")?,
            pin_add_errors: counter("pins_pin_add_errors", "Pins that the IPFS daemon could not make")?,
            blocks_put: counter("blocks_put", "Streams of blocks sent to the IPFS daemon")?,
            blocks_put_errors: counter(
                "blocks_put_errors",
                "Streams of blocks that the IPFS daemon did not store",
            )?,
            blocks_added: counter("blocks_added", "Blocks stored by the IPFS daemon")?,
            blocks_added_size: counter("blocks_added_size", "Bytes of the blocks stored")?,
            completed: IntCounterVec::new(opts("completed_count", "HTTP requests that ended"), &labels)?,
            latency: HistogramVec::new(
                HistogramOpts { common_opts: latency, buckets: MILLISECONDS.to_vec() },
                &labels,
            )?,
            succeeded: OnceLock::new(),
            refused: OnceLock::new(),
        };
        let all: [Box<dyn Collector>; 8] = [
            Box::new(metrics.pin_add.clone()),
            Box::new(metrics.pin_add_errors.clone()),
            Box::new(metrics.blocks_put.clone()),
            Box::new(metrics.blocks_put_errors.clone()),
            Box::new(metrics.blocks_added.clone()),
            Box::new(metrics.blocks_added_size.clone()),
            Box::new(metrics.completed.clone()),
            Box::new(metrics.latency.clone()),
        ];
        for metric in all {
            registry.register(metric)?;
        }
        Ok(metrics)
    }

    /// Records a request's HTTP status and its latency, `after`. `status` is `None` if no response arrived.
    pub(crate) fn answered(&self, status: Option<u16>, after: Duration) {
        let look_up = || {
            let status = status.map_or_else(|| "error".to_owned(), |status| status.to_string());
            let labels = ["POST", status.as_str()];
            (self.completed.with_label_values(&labels), self.latency.with_label_values(&labels))
        };
        let (completed, latency) = match status {
            Some(200) => self.succeeded.get_or_init(look_up),
            Some(500) => self.refused.get_or_init(look_up),
            _ => &look_up(),
        };
        completed.inc();
        latency.observe(after.as_secs_f64() * 1000.0);
    }
}
