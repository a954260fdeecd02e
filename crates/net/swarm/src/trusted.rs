//! How the swarm asks whom it may trust.

use cluster_core::PeerId;
use std::sync::Arc;

/// Tells whether a peer is trusted.
pub type Trusted = Arc<dyn Fn(&PeerId) -> bool + Send + Sync>;
