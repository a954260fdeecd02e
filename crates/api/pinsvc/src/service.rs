//! The state that the handlers share, and the extractor that gives each the ports it uses.

use crate::{error::PinningError, newer::NewerPins};
use axum::extract::FromRequestParts;
use cluster_api_server::admission::auth::cluster_for;
use cluster_core::ports::{ClusterApi, cluster_api::ApiPort};
use http::request::Parts;
use std::sync::Arc;

/// State shared by all handlers. `cluster` executes the requests, and `newer` caches pin counts for pagination.
pub(crate) struct Service {
    pub(crate) cluster: Arc<ClusterApi>,
    pub(crate) newer: NewerPins,
}

/// A port as the client sees it: the operator's, or its tenant's.
pub(crate) struct Port<P: ?Sized>(pub(crate) Arc<P>);

impl<P: ApiPort + ?Sized> FromRequestParts<Arc<Service>> for Port<P> {
    type Rejection = PinningError;

    async fn from_request_parts(head: &mut Parts, service: &Arc<Service>) -> Result<Self, PinningError> {
        Ok(Self(P::of(&cluster_for(head, &service.cluster))?.clone()))
    }
}
