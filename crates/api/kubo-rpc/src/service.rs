//! The state that the handlers share.

use crate::{import_settings::KnownSettings, node::Node, upstream::Upstream};
use cluster_api_server::upload::Uploads;
use cluster_core::{PeerId, ports::ClusterApi};
use std::sync::Arc;

/// State shared by all handlers. `cluster` executes intercepted calls, `daemon` is the proxied IPFS daemon, `peer` is
/// the local peer's ID, and `uploads` limits concurrent uploads.
pub(crate) struct Service {
    pub(crate) cluster: Arc<ClusterApi>,
    pub(crate) daemon: Upstream,
    pub(crate) node: Option<Arc<Node>>,
    pub(crate) peer: PeerId,
    pub(crate) uploads: Uploads,
    pub(crate) import_settings: KnownSettings,
}
