//! The Pinning Service API (reference/pinning-service-api.md). The ports of [`ClusterApi`] connect it to the peer.
//!
//! To list pins, `list_query` parses the parameters, `selection` finds the pins, and `listing` adds their statuses.
//! A tenant can have several requests for one CID, so `requests` answers for it.

mod created;
mod delegates;
mod error;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod list_query;
mod listing;
mod newer;
mod pin_status;
mod pins;
mod requested;
mod requests;
mod routes;
mod selection;
mod service;
mod status;

use cluster_api_server::{
    ApiName, BindError, HttpServer, ServerConfig, admission::Admission, routes::router,
};
use cluster_core::ports::{BoxFuture, ClusterApi};
use newer::NewerPins;
use service::Service;
use std::sync::Arc;

/// Binds the ports and sockets of the Pinning Service API.
///
/// # Errors
/// When an address is not valid or in use, or the files for HTTPS or the access log cannot be used.
pub fn bind(
    config: ServerConfig,
    cluster: Arc<ClusterApi>,
) -> BoxFuture<'static, Result<HttpServer, BindError>> {
    Box::pin(async move {
        let admission = Admission::new(&config, ApiName::Pinning, error::answer, Some(cluster.clone()));
        let service = Arc::new(Service { cluster, newer: NewerPins::default() });
        HttpServer::bind(ApiName::Pinning, router(routes::table(), service, admission), config).await
    })
}
