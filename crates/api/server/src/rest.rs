//! The REST API (reference/rest-api.md). The trait [`ClusterApi`] connects it to the peer.
//!
//! `routes` lists all endpoints and their handlers. Handlers only translate: a request into a call of `ClusterApi`, and
//! the result into a response.

pub(crate) mod add;
mod backup;
mod bulk;
mod cluster;
mod consistency;
mod content;
mod editing;
mod errors;
mod events;
mod files;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod health;
mod history;
pub(crate) mod names;
pub(crate) mod ndjson;
mod openapi;
mod operator;
mod pages;
mod peers;
mod pins;
mod repairs;
pub(crate) mod request;
mod routes;
mod statuses;
mod tenants;
mod web_page;

use crate::server::{
    HttpServer, admission::Admission, api_name::ApiName, bind_error::BindError, config::ServerConfig,
    routes::router,
};
use cluster_core::ports::{BoxFuture, ClusterApi};
use std::sync::Arc;

impl HttpServer {
    /// Binds the ports and sockets of the REST API.
    ///
    /// # Errors
    /// When an address is not valid or in use, or the files for HTTPS or the access log cannot be used.
    pub fn bind_rest(
        config: ServerConfig,
        cluster: Arc<dyn ClusterApi>,
    ) -> BoxFuture<'static, Result<Self, BindError>> {
        Box::pin(async move {
            let admission = Admission::new(&config, ApiName::Rest, errors::answer, Some(cluster.clone()));
            Self::bind(ApiName::Rest, router(routes::table(), cluster, admission), config).await
        })
    }
}
