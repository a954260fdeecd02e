//! The REST API (reference/rest-api.md). The trait [`ClusterApi`] connects it to the peer.
//!
//! `routes` lists all endpoints and their handlers. Handlers only translate: a request into a call of `ClusterApi`, and
//! the result into a response.

pub(crate) mod add;
mod bulk;
mod cluster;
mod consistency;
mod errors;
mod events;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod health;
pub(crate) mod ndjson;
mod openapi;
mod pages;
mod peers;
mod pins;
pub(crate) mod request;
mod routes;
mod statuses;

use crate::server::{
    HttpServer,
    admission::Admission,
    api_name::ApiName,
    bind_error::BindError,
    config::ServerConfig,
    http_api::{HttpApi, Needs},
    reply::Reply,
    routes::Routes,
};
use axum::{body::Body, extract::Request};
use cluster_core::ports::{BoxFuture, ClusterApi};
use http::{StatusCode, request::Parts};
use std::sync::Arc;

/// The REST server.
pub type RestServer = HttpServer<RestApi>;

/// The REST API.
pub struct RestApi {
    cluster: Arc<dyn ClusterApi>,
    admission: Admission,
    routes: Routes,
}

impl HttpServer<RestApi> {
    /// Binds all ports and sockets. Connections are not accepted until [`HttpServer::serve`] runs.
    ///
    /// # Errors
    /// When an address is not valid or in use, or the files for HTTPS or the access log cannot be used.
    pub async fn bind(config: ServerConfig, cluster: Arc<dyn ClusterApi>) -> Result<Self, BindError> {
        let api = RestApi {
            admission: Admission::new(&config, ApiName::Rest, errors::answer),
            routes: Routes::new(routes::table(), cluster.clone(), errors::answer),
            cluster,
        };
        Self::bind_for(api, config).await
    }
}

impl HttpApi for RestApi {
    fn name(&self) -> ApiName {
        ApiName::Rest
    }

    fn needs(&self, head: &Parts) -> Needs {
        self.routes.needs(head)
    }

    fn answer(&self, needs: Needs, request: Request<Body>) -> BoxFuture<'_, Reply> {
        Box::pin(self.admission.answer(needs, request, async move |request| {
            if needs.pinset
                && let Err(refusal) = consistency::prepare(&*self.cluster, request.uri()).await
            {
                return *refusal;
            }
            self.routes.answer(request).await
        }))
    }

    fn refuse(&self, status: StatusCode, message: &str) -> Reply {
        self.admission.refuse(status, message)
    }
}
