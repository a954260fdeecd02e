//! The state that the handlers of the REST API share.

use axum::extract::State;
use cluster_core::ports::ClusterApi;
use std::sync::Arc;

/// The axum extractor that gives handlers access to the peer's `ClusterApi`.
pub(crate) type Cluster = State<Arc<dyn ClusterApi>>;
