//! Prometheus metrics for each source of content, read on each scrape (reference/observability.md#metrics).

use super::node_metrics;
use cluster_fetch::{ContentReader, SourceFigures};
use parking_lot::Mutex;
use prometheus::{
    CounterVec, Opts, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};
use std::sync::Arc;

type Read = fn(&SourceFigures) -> f64;

const COUNTERS: [(&str, &str, Read); 6] = [
    ("requests", "Requests that this source has answered with blocks", |source| source.requests as f64),
    ("latency_seconds", "Time that the answered requests to this source took", |source| {
        source.latency.as_secs_f64()
    }),
    ("bytes", "Bytes of the blocks from this source", |source| source.bytes as f64),
    ("hedges", "Requests that this source was so slow with that another was asked too", |source| {
        source.hedges as f64
    }),
    ("failures", "Requests to this source that failed or brought wrong data", |source| {
        source.failures as f64
    }),
    ("cache_hits", "Blocks from this source that were read from the cache", |source| {
        source.cache_hits as f64
    }),
];

struct SourceMetrics {
    /// The lock keeps two scrapes from adding to the same counters.
    reader: Mutex<Arc<ContentReader>>,
    counters: Vec<(CounterVec, Read)>,
}

pub(super) fn register(registry: &Registry, reader: &Arc<ContentReader>) -> prometheus::Result<()> {
    let counter = |(name, help, read)| {
        Ok((CounterVec::new(Opts::new(format!("ipfscluster_source_{name}_total"), help), &["source"])?, read))
    };
    let counters = COUNTERS.into_iter().map(counter).collect::<prometheus::Result<_>>()?;
    registry.register(Box::new(SourceMetrics { reader: reader.clone().into(), counters }))?;
    let reader = reader.clone();
    node_metrics::register_all(
        registry,
        "cache",
        &[("bytes", "Bytes of the cached blocks of other peers", |bytes| bytes)],
        move || reader.cached_bytes() as u64,
    )
}

impl Collector for SourceMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.counters.iter().flat_map(|(counter, _)| counter.desc()).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let reader = self.reader.lock();
        let sources = reader.figures();
        let families = self.counters.iter().flat_map(|(counter, read)| {
            counter.reset();
            sources
                .iter()
                .for_each(|(name, figures)| counter.with_label_values(&[name]).inc_by(read(figures)));
            counter.collect()
        });
        families.collect()
    }
}
