//! The state that the handlers share.

use super::newer::NewerPins;
use cluster_core::ports::ClusterApi;
use std::sync::Arc;

/// State shared by all handlers. `cluster` executes the requests, and `newer` caches pin counts for pagination.
pub(super) struct Service {
    pub(super) cluster: Arc<dyn ClusterApi>,
    pub(super) newer: NewerPins,
}
