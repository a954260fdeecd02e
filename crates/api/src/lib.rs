//! The HTTP servers of a peer.
//!
//! `server` has what all APIs share: listening, TLS, limits, users, CORS, logs. `rest` has the REST API, `pinsvc` the
//! Pinning Service API, `proxy` the IPFS proxy, and `gateway` the gateway. They import `server`, never the other way
//! round. To add an API, make a folder beside them and implement `HttpApi`.

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod gateway;
mod metrics_server;
mod pinsvc;
mod proxy;
mod rest;
mod server;

pub use gateway::GatewayServer;
pub use metrics_server::MetricsServer;
pub use pinsvc::PinningServer;
pub use proxy::{ProxyConfig, ProxyServer, StartProxyError};
pub use rest::RestServer;
pub use server::{
    HttpServer,
    bind_error::BindError,
    config::{ConnectionLimits, CorsRules, ServerConfig},
    credentials::Credentials,
    http_api::HttpApi,
    listener::{HttpStreams, stream::ByteStream},
    responder::http_metrics::HttpMetrics,
    tls::{certificate::TlsFiles, error::TlsError},
};
