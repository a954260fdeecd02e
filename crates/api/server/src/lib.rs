//! What the HTTP APIs of a peer share: listening, TLS, limits, authentication, CORS, logs and uploads.
//!
//! A request passes `listener` and `connections` (TLS, limits, time-outs, both HTTP versions on one port), then the
//! `responder` (access log, metrics, traces), and then the API, which is a tower service. `routes` makes such a service
//! from a table of endpoints, with the layers of `request_body` and `admission` (web pages, users, CORS, redirects).
//!
//! To add an API, make a crate beside this one, and give its router to [`HttpServer::bind`].

mod access_log;
mod activity;
pub mod admission;
mod api_name;
mod bind_error;
mod checking;
mod config;
mod connections;
mod credentials;
pub mod error_status;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod http_server;
pub mod ipns_limits;
mod listener;
mod metrics_server;
pub mod pin_options;
pub mod query;
mod redirect_server;
pub mod reply;
pub mod request_body;
mod responder;
mod reverse_proxy;
pub mod routes;
mod tls;
pub mod upload;
pub mod visitors;
mod writable;

pub use api_name::ApiName;
pub use bind_error::BindError;
pub use config::{ConnectionLimits, CorsRules, ServerConfig};
pub use connections::TakeWebSocket;
pub use credentials::Credentials;
pub use http_server::HttpServer;
pub use listener::{ByteStream, HttpStreams};
pub use responder::http_metrics::HttpMetrics;
pub use tls::{certificate::TlsFiles, error::TlsError};
