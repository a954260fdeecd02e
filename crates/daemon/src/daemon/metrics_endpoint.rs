//! The Prometheus metrics endpoint.

use super::job_metrics::JobMetrics;
use cluster_api_server::HttpServer;
use cluster_config::MetricsConfig;
use cluster_runtime::{OnEnd, Tasks};
use prometheus::Registry;

/// Serves this peer's Prometheus metrics, including the job metrics, if `enable_stats` is set. If the port cannot be
/// bound, logs a warning and continues without the endpoint.
pub(super) async fn serve(registry: Registry, config: &MetricsConfig, serving: &Tasks, jobs: &Tasks) {
    if !config.enable_stats {
        return;
    }
    let address = &config.prometheus_endpoint;
    let registered = JobMetrics::register(&registry, vec![jobs.clone(), serving.clone()]);
    if let Err(error) = registered {
        tracing::warn!(
            target: "cluster", %error,
            "cannot register the Prometheus metrics for background jobs; they will be missing from /metrics"
        );
    }
    match HttpServer::bind_metrics(address, registry).await {
        Ok(server) => {
            tracing::info!(target: "cluster", "serving metrics for Prometheus at {address}, under the HTTP path /metrics");
            let stop = serving.stopping();
            serving.spawn(
                "metrics",
                OnEnd::Nothing,
                async move { server.serve(stop.cancelled_owned()).await },
            );
        }
        Err(error) => {
            tracing::warn!(
                target: "cluster", %error,
                "cannot serve metrics for Prometheus: check the setting observations.metrics.prometheus_endpoint"
            );
        }
    }
}
