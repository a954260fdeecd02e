//! Prometheus metrics of the APIs, with the names that dashboards for Go IPFS Cluster use
//! (reference/observability.md#metrics).

use http::Method;
use prometheus::{Histogram, HistogramOpts, IntCounter, IntCounterVec, Opts, Registry, core::Collector};
use std::{sync::Arc, time::Duration};

const PREFIX: &str = "ipfscluster_opencensus_io_http_server_";

/// Histogram buckets for times, in milliseconds.
const MILLISECONDS: [f64; 34] = [
    1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 13.0, 16.0, 20.0, 25.0, 30.0, 40.0, 50.0, 65.0, 80.0, 100.0,
    130.0, 160.0, 200.0, 250.0, 300.0, 400.0, 500.0, 650.0, 800.0, 1000.0, 2000.0, 5000.0, 10_000.0,
    20_000.0, 50_000.0, 100_000.0,
];

/// Histogram buckets for sizes, in bytes.
const BYTES: [f64; 13] = [
    1024.0,
    2048.0,
    4096.0,
    16_384.0,
    65_536.0,
    262_144.0,
    1_048_576.0,
    4_194_304.0,
    16_777_216.0,
    67_108_864.0,
    268_435_456.0,
    1_073_741_824.0,
    4_294_967_296.0,
];

/// Prometheus metrics for HTTP requests. All clones update the same metrics.
#[derive(Debug, Clone)]
pub struct HttpMetrics(Arc<Collectors>);

#[derive(Debug)]
struct Collectors {
    requests: IntCounter,
    by_method: IntCounterVec,
    /// Number of finished or aborted responses, by status.
    by_status: IntCounterVec,
    /// Time from the head of a request to the last byte of its response, in milliseconds.
    latency: Histogram,
    /// Size of the body of a request, as its `Content-Length` says.
    request_bytes: Histogram,
    /// Bytes of the body of a response that were sent.
    response_bytes: Histogram,
}

impl HttpMetrics {
    /// Creates and registers the metrics.
    ///
    /// # Errors
    /// When the registry already has metrics with these names.
    pub fn register(registry: &Registry) -> prometheus::Result<Self> {
        let opts = |name: &str, help: &str| Opts::new(format!("{PREFIX}{name}"), help);
        let histogram = |name: &str, help: &str, classes: &[f64]| {
            let opts = HistogramOpts { common_opts: opts(name, help), buckets: classes.to_vec() };
            Histogram::with_opts(opts)
        };
        let collectors = Collectors {
            requests: IntCounter::with_opts(opts("request_count", "HTTP requests begun"))?,
            by_method: IntCounterVec::new(
                opts("request_count_by_method", "HTTP requests begun, by method"),
                &["http_method"],
            )?,
            by_status: IntCounterVec::new(
                opts("response_count_by_status_code", "HTTP answers, by status"),
                &["http_status"],
            )?,
            latency: histogram("latency", "Milliseconds from request to end of answer", &MILLISECONDS)?,
            request_bytes: histogram("request_bytes", "Bytes of the body of a request", &BYTES)?,
            response_bytes: histogram("response_bytes", "Bytes of the body of an answer", &BYTES)?,
        };
        let all: [Box<dyn Collector>; 6] = [
            Box::new(collectors.requests.clone()),
            Box::new(collectors.by_method.clone()),
            Box::new(collectors.by_status.clone()),
            Box::new(collectors.latency.clone()),
            Box::new(collectors.request_bytes.clone()),
            Box::new(collectors.response_bytes.clone()),
        ];
        for collector in all {
            registry.register(collector)?;
        }
        Ok(Self(Arc::new(collectors)))
    }

    pub(crate) fn on_request(&self, method: &Method, request_bytes: u64) {
        self.0.requests.inc();
        // Limit the label to known methods, or clients could create unbounded time series by inventing methods.
        let known = ["GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"];
        let method = known.into_iter().find(|known| *known == method.as_str()).unwrap_or("other");
        self.0.by_method.with_label_values(&[method]).inc();
        self.0.request_bytes.observe(request_bytes as f64);
    }

    /// Records a response that was sent or aborted.
    pub(crate) fn on_response(&self, status: u16, bytes: u64, latency: Duration) {
        self.0.by_status.with_label_values(&[status.to_string()]).inc();
        self.0.latency.observe(latency.as_secs_f64() * 1000.0);
        self.0.response_bytes.observe(bytes as f64);
    }
}
