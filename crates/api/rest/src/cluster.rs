//! The state that the handlers of the REST API share.

use axum::extract::FromRequestParts;
use cluster_api_server::admission::auth::cluster_for;
use cluster_core::ports::ClusterApi;
use http::request::Parts;
use std::{convert::Infallible, sync::Arc};

/// The extractor that gives handlers the cluster as the client sees it: all of it, or what is its tenant's.
pub(crate) struct Cluster(pub(crate) Arc<dyn ClusterApi>);

impl FromRequestParts<Arc<dyn ClusterApi>> for Cluster {
    type Rejection = Infallible;

    async fn from_request_parts(head: &mut Parts, whole: &Arc<dyn ClusterApi>) -> Result<Self, Infallible> {
        Ok(Self(cluster_for(head, whole)))
    }
}
