//! The state that the handlers share.

use super::{import_settings::KnownSettings, node::Node, upstream::Upstream};
use crate::rest::add::Uploads;
use cluster_core::{PeerId, ports::ClusterApi};
use std::sync::Arc;

/// State shared by all handlers. `cluster` executes intercepted calls, `daemon` is the proxied IPFS daemon, `peer` is
/// the local peer's ID, and `uploads` limits concurrent uploads.
pub(super) struct Service {
    pub(super) cluster: Arc<dyn ClusterApi>,
    pub(super) daemon: Upstream,
    pub(super) node: Option<Arc<Node>>,
    pub(super) peer: PeerId,
    pub(super) uploads: Uploads,
    pub(super) import_settings: KnownSettings,
}
