//! The HTTP servers of a peer.
//!
//! `server` has what all APIs share: listening, TLS, limits, users, CORS, logs. `rest` has the REST API, `pinsvc` the
//! Pinning Service API, `proxy` the IPFS proxy, and `gateway` the gateway. They import `server`, never the other way
//! round. To add an API, make a folder beside them, and give its router to `HttpServer::bind`.

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod gateway;
mod metrics_server;
mod pinsvc;
mod proxy;
mod redirect_server;
mod rest;
mod server;

pub use gateway::GatewayParts;
pub use proxy::{NodeParts, ProxyConfig, StartProxyError};
pub use server::{
    HttpServer, TakeWebSocket,
    api_name::ApiName,
    bind_error::BindError,
    config::{ConnectionLimits, CorsRules, ServerConfig},
    credentials::Credentials,
    listener::{ByteStream, HttpStreams},
    responder::http_metrics::HttpMetrics,
    tls::{certificate::TlsFiles, error::TlsError},
};
