//! Serves metrics to Prometheus: `GET /metrics` (reference/observability.md#metrics).

use crate::{
    api_name::ApiName,
    bind_error::BindError,
    config::{ConnectionLimits, CorsRules, ServerConfig},
    http_server::HttpServer,
};
use axum::{Router, extract::State, response::IntoResponse, routing::get};
use cluster_core::Multiaddr;
use http::{StatusCode, header};
use prometheus::{Registry, TextEncoder};
use std::{collections::BTreeMap, time::Duration};

/// Maximum number of concurrent connections; the rest wait in the listen backlog. Prometheus only needs one.
const MAX_CONNECTIONS: usize = 16;

/// How long a connection may be idle, or take to send the headers of a request.
const WAIT_LIMIT: Option<Duration> = Some(Duration::from_secs(10));

impl HttpServer {
    /// Binds the port for Prometheus metrics.
    ///
    /// # Errors
    /// When the address is not a TCP port or Unix socket, or is in use.
    pub async fn bind_metrics(address: &Multiaddr, registry: Registry) -> Result<Self, BindError> {
        let router: Router = Router::new()
            .route("/metrics", get(get_metrics))
            .fallback((StatusCode::NOT_FOUND, "only /metrics is served here\n"))
            .with_state(registry);
        let config = ServerConfig {
            listen: vec![address.clone()],
            tls: None,
            read_header_timeout: WAIT_LIMIT,
            max_header_bytes: 64 << 10,
            credentials: None,
            log_file: None,
            headers: BTreeMap::new(),
            cors: CorsRules::default(),
        };
        let limits = ConnectionLimits {
            idle_timeout: WAIT_LIMIT,
            max_connections: MAX_CONNECTIONS,
            ..Default::default()
        };
        Ok(Self::bind(ApiName::Metrics, router, config).await?.with_limits(limits))
    }
}

async fn get_metrics(State(registry): State<Registry>) -> impl IntoResponse {
    // Use a thread that may block, because some metrics are read from the store.
    match tokio::task::spawn_blocking(move || TextEncoder::new().encode_to_string(&registry.gather())).await {
        Ok(Ok(text)) => Ok(([(header::CONTENT_TYPE, prometheus::TEXT_FORMAT)], text)),
        Ok(Err(error)) => Err((StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"))),
        Err(_) => Err((StatusCode::INTERNAL_SERVER_ERROR, "the metrics cannot be read\n".to_owned())),
    }
}
