//! Prometheus metrics for the background jobs, computed on each scrape.

use cluster_runtime::{JobFigures, Tasks};
use prometheus::{
    GaugeVec, Opts, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};

type Read = fn(&JobFigures) -> f64;

/// A Prometheus collector for the statistics of the jobs in `groups`.
pub(super) struct JobMetrics {
    groups: Vec<Tasks>,
    gauges: Vec<(GaugeVec, Read)>,
}

impl JobMetrics {
    /// Creates the collector and adds it to `registry`.
    ///
    /// # Errors
    /// Metrics with the same names are already registered.
    pub(super) fn register(registry: &Registry, groups: Vec<Tasks>) -> prometheus::Result<()> {
        let gauges: [(&str, &str, Read); 3] = [
            ("running", "Tasks of this background job that run", |job| job.running as f64),
            ("rounds", "Rounds that this background job has done", |job| job.rounds as f64),
            ("seconds", "Time that the rounds of this background job took", |job| job.busy.as_secs_f64()),
        ];
        let gauges = gauges.into_iter().map(|(name, help, read)| {
            let options = Opts::new(format!("ipfscluster_background_job_{name}"), help);
            Ok((GaugeVec::new(options, &["name"])?, read))
        });
        let gauges = gauges.collect::<prometheus::Result<_>>()?;
        registry.register(Box::new(Self { groups, gauges }))
    }
}

impl Collector for JobMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.gauges.iter().flat_map(|(gauge, _)| gauge.desc()).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let jobs: Vec<JobFigures> = self.groups.iter().flat_map(Tasks::figures).collect();
        let families = self.gauges.iter().flat_map(|(gauge, read)| {
            for job in &jobs {
                gauge.with_label_values(&[job.name]).set(read(job));
            }
            gauge.collect()
        });
        families.collect()
    }
}
