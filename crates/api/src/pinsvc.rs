//! The Pinning Service API (reference/pinning-service-api.md). The trait [`ClusterApi`] connects it to the peer.
//!
//! To list pins, `list_query` parses the parameters, `selection` finds the pins, and `listing` adds their statuses.

mod created;
mod delegates;
mod error;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod list_query;
mod listing;
mod newer;
mod pin_status;
mod pins;
mod requested;
mod routes;
mod selection;
mod service;
mod status;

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
use axum::{body::Body, extract::Request, response::IntoResponse};
use cluster_core::ports::{BoxFuture, ClusterApi, cluster_api::ApiError};
use error::PinningError;
use http::{StatusCode, request::Parts};
use newer::NewerPins;
use service::Service;
use std::sync::Arc;

/// The server of the Pinning Service API.
pub type PinningServer = HttpServer<PinningApi>;

/// The Pinning Service API.
pub struct PinningApi {
    service: Arc<Service>,
    admission: Admission,
    routes: Routes,
}

impl HttpServer<PinningApi> {
    /// Binds all ports and sockets. Connections are not accepted until [`HttpServer::serve`] runs.
    ///
    /// # Errors
    /// When an address is not valid or in use, or the files for HTTPS or the access log cannot be used.
    pub async fn bind(config: ServerConfig, cluster: Arc<dyn ClusterApi>) -> Result<Self, BindError> {
        let service = Arc::new(Service { cluster, newer: NewerPins::default() });
        let api = PinningApi {
            admission: Admission::new(&config, ApiName::Pinning, error::answer),
            routes: Routes::new(routes::table(), service.clone(), error::answer),
            service,
        };
        Self::bind_for(api, config).await
    }
}

impl HttpApi for PinningApi {
    fn name(&self) -> ApiName {
        ApiName::Pinning
    }

    fn needs(&self, head: &Parts) -> Needs {
        self.routes.needs(head)
    }

    fn answer(&self, needs: Needs, request: Request<Body>) -> BoxFuture<'_, Reply> {
        Box::pin(self.admission.answer(needs, request, async move |request| {
            if needs.pinset && !self.service.cluster.is_readable() {
                return PinningError::from(ApiError::NotReady).into_response();
            }
            self.routes.answer(request).await
        }))
    }

    fn refuse(&self, status: StatusCode, message: &str) -> Reply {
        self.admission.refuse(status, message)
    }
}
