//! The state that the handlers share.

use crate::newer::NewerPins;
use cluster_core::ports::ClusterApi;
use std::sync::Arc;

/// State shared by all handlers. `cluster` executes the requests, and `newer` caches pin counts for pagination.
pub(crate) struct Service {
    pub(crate) cluster: Arc<ClusterApi>,
    pub(crate) newer: NewerPins,
}
