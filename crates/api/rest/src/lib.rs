//! The REST API (reference/rest-api.md). The ports of [`ClusterApi`] connect it to the peer.
//!
//! Each subject's module declares its routes, and has their handlers. Handlers only translate: a request into a call of
//! a port, and the result into a response.

mod add;
mod audit;
mod backup;
mod bulk;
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
mod owners;
mod pages;
mod parameters;
mod peers;
mod pins;
mod placement;
mod ports;
mod removed;
mod repairs;
mod request;
mod route;
mod routes;
mod settings;
mod shards;
mod statuses;
mod tenants;
mod tokens;
mod trust;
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
    cluster: Arc<ClusterApi>,
) -> BoxFuture<'static, Result<HttpServer, BindError>> {
    Box::pin(async move {
        let admission = Admission::new(&config, ApiName::Rest, errors::answer, Some(cluster.clone()));
        HttpServer::bind(ApiName::Rest, router(routes::table(), cluster, admission), config).await
    })
}
