//! Traces of requests, sent to a collector over OTLP (reference/observability.md#traces).

use cluster_config::TracingConfig;
use cluster_core::{Multiaddr, PeerId};
use multiaddr::Protocol;
use opentelemetry::{KeyValue, global};
use opentelemetry_otlp::{ExporterBuildError, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkResult,
    propagation::TraceContextPropagator,
    trace::{Sampler, SdkTracerProvider, SpanData, SpanExporter as Export},
};
use std::{
    net::Ipv4Addr,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

/// The standard port for OTLP over HTTP.
const OTLP_PORT: u16 = 4318;

/// Timeout for sending one batch of spans to the collector.
const EXPORT_LIMIT: Duration = Duration::from_secs(10);

/// Timeout for flushing the remaining spans at shutdown.
const FLUSH_LIMIT: Duration = Duration::from_secs(5);

/// A guard for the trace exporter. Dropping it flushes the remaining spans.
#[derive(Debug)]
pub(super) struct Traces {
    provider: SdkTracerProvider,
}

impl Traces {
    /// Starts tracing, if it is enabled.
    pub(super) fn start(config: &TracingConfig, peername: &str, id: &PeerId) -> Option<Self> {
        if !config.enable_tracing {
            return None;
        }
        let (host, port) = collector(&config.jaeger_agent_endpoint);
        let url = format!("http://{host}:{port}/v1/traces");
        let exporter = match exporter(&url) {
            Ok(inner) => LoggedExporter { inner, fails: AtomicBool::new(false) },
            Err(error) => {
                tracing::warn!(
                    target: "cluster", %error,
                    "cannot set up the OpenTelemetry exporter; no traces will be sent"
                );
                return None;
            }
        };
        let resource = Resource::builder()
            .with_service_name(format!("{}-{peername}", config.service_name))
            .with_attribute(KeyValue::new("cluster_id", id.to_string()))
            .build();
        let share = Sampler::TraceIdRatioBased(config.sampling_prob);
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(exporter)
            .with_sampler(Sampler::ParentBased(Box::new(share)))
            .with_resource(resource)
            .build();
        global::set_tracer_provider(provider.clone());
        global::set_text_map_propagator(TraceContextPropagator::new());
        cluster_runtime::begin_traces();
        tracing::info!(
            target: "cluster",
            share = config.sampling_prob,
            "traces of requests go to {url} (OpenTelemetry protocol, OTLP)"
        );
        Some(Self { provider })
    }
}

impl Drop for Traces {
    fn drop(&mut self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FLUSH_LIMIT) {
            tracing::warn!(
                target: "cluster", %error,
                "cannot send the remaining traces to the collector before stopping"
            );
        }
    }
}

/// Wraps a span exporter to log once when exports start failing, and once when they recover.
#[derive(Debug)]
struct LoggedExporter {
    inner: SpanExporter,
    fails: AtomicBool,
}

impl Export for LoggedExporter {
    async fn export(&self, spans: Vec<SpanData>) -> OTelSdkResult {
        let result = self.inner.export(spans).await;
        match (&result, self.fails.swap(result.is_err(), Ordering::Relaxed)) {
            (Err(error), false) => {
                tracing::warn!(
                    target: "cluster", %error,
                    "cannot send traces to the OpenTelemetry collector; dropping them until it is reachable again"
                );
            }
            (Ok(()), true) => {
                tracing::info!(
                    target: "cluster",
                    "the OpenTelemetry collector is reachable again; resumed sending traces"
                )
            }
            _ => {}
        }
        result
    }

    fn shutdown_with_timeout(&self, limit: Duration) -> OTelSdkResult {
        self.inner.shutdown_with_timeout(limit)
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.inner.force_flush()
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.inner.set_resource(resource);
    }
}

#[derive(Debug, thiserror::Error)]
enum ExporterError {
    #[error(transparent)]
    Exporter(#[from] ExporterBuildError),
    #[error("cannot create an HTTP client: {0}")]
    Client(#[from] reqwest::Error),
    /// The thread that builds the HTTP client could not be spawned, or panicked.
    #[error("cannot start a thread for the HTTP client")]
    Thread,
}

/// Creates the OTLP exporter. Its default HTTP client would use a proxy even for a local collector.
fn exporter(url: &str) -> Result<SpanExporter, ExporterError> {
    cluster_runtime::choose_tls_cryptography();
    let make = || {
        // Traces go over plain HTTP, so do not load the system's certificates: that fails on systems that have none.
        let client = reqwest::blocking::Client::builder()
            .timeout(EXPORT_LIMIT)
            .proxy(cluster_http_proxy::from_environment());
        if cluster_http_proxy::needs_ca_certificates() { client } else { client.tls_certs_only([]) }.build()
    };
    // Build the client on a separate thread: it creates its own tokio runtime, and runtimes cannot be nested.
    let thread = std::thread::Builder::new().name("traces".to_owned()).spawn(make);
    let client = thread.map_err(|_| ExporterError::Thread)?.join().map_err(|_| ExporterError::Thread)??;
    Ok(SpanExporter::builder().with_http().with_http_client(client).with_endpoint(url).build()?)
}

/// Returns the host and port of the collector. A UDP `endpoint` refers to the discontinued Jaeger agent, so its port is
/// replaced with the default OTLP port.
fn collector(endpoint: &Multiaddr) -> (String, u16) {
    let mut host = Ipv4Addr::LOCALHOST.to_string();
    let mut port = OTLP_PORT;
    for part in endpoint {
        match part {
            Protocol::Ip4(ip) if !ip.is_unspecified() => host = ip.to_string(),
            Protocol::Ip6(ip) if !ip.is_unspecified() => host = format!("[{ip}]"),
            Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) => host = name.into_owned(),
            Protocol::Tcp(number) => port = number,
            _ => {}
        }
    }
    (host, port)
}

#[cfg(test)]
mod tests {
    use super::collector;

    #[test]
    fn the_collector_stands_where_the_agent_stood() {
        for (endpoint, host, port) in [
            ("/ip4/0.0.0.0/udp/6831", "127.0.0.1", 4318),
            ("/dns4/jaeger/udp/6831", "jaeger", 4318),
            ("/ip6/2001:db8::1/tcp/80", "[2001:db8::1]", 80),
        ] {
            assert_eq!(collector(&endpoint.parse().unwrap()), (host.to_owned(), port));
        }
    }
}
