//! Prometheus metrics for each source of content, read on each scrape (reference/observability.md#metrics).

use super::{
    labelled_metrics::{Figure, collector},
    node_metrics,
};
use cluster_fetch::{ContentReader, SourceFigures};
use prometheus::{Counter, CounterVec, Opts, Registry};
use std::sync::Arc;

const COUNTERS: [Figure<SourceFigures>; 6] = [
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

pub(super) fn register(registry: &Registry, reader: &Arc<ContentReader>) -> prometheus::Result<()> {
    let sources = reader.clone();
    let reader = reader.clone();
    registry.register(collector(
        &COUNTERS,
        |name, help| {
            CounterVec::new(Opts::new(format!("ipfscluster_source_{name}_total"), help), &["source"])
        },
        Counter::inc_by,
        move || Vec::from_iter(sources.figures()),
    )?)?;
    node_metrics::register_all(
        registry,
        "cache",
        &[("bytes", "Bytes of the cached blocks of other peers", |bytes| bytes)],
        move || reader.cached_bytes() as u64,
    )
}
