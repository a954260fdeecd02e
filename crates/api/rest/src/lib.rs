//! The REST API (reference/rest-api.md). The trait [`ClusterApi`] connects it to the peer.
//!
//! `routes` lists all endpoints and their handlers. Handlers only translate: a request into a call of `ClusterApi`, and
//! the result into a response.

mod add;
mod backup;
mod bulk;
mod cluster;
mod consistency;
mod content;
mod disks;
mod editing;
mod errors;
mod events;
mod files;
mod followers;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod health;
mod history;
mod hosting;
mod names;
mod ndjson;
mod openapi;
mod operator;
mod pages;
mod peers;
mod pins;
mod repairs;
mod request;
mod routes;
mod statuses;
mod tenants;
mod web_page;

use cluster_api_server::{
    ApiName, BindError, HttpServer, ServerConfig, admission::Admission, routes::router,
};
use cluster_core::ports::{BoxFuture, ClusterApi};
use std::sync::Arc;

/// Binds the ports and sockets of the REST API.
///
/// # Errors
/// When an address is not valid or in use, or the files for HTTPS or the access log cannot be used.
pub fn bind(
    config: ServerConfig,
    cluster: Arc<dyn ClusterApi>,
) -> BoxFuture<'static, Result<HttpServer, BindError>> {
    Box::pin(async move {
        let admission = Admission::new(&config, ApiName::Rest, errors::answer, Some(cluster.clone()));
        HttpServer::bind(ApiName::Rest, router(routes::table(), cluster, admission), config).await
    })
}
