//! What the rest of the peer gives to the host.

use super::streams::InboundStreams;
use crate::Trusted;
use cluster_core::{Metric, ports::SwarmListener};
use cluster_runtime::Tasks;
use std::sync::Arc;

/// The callbacks and the task group needed to start a `Host`.
pub struct HostParts {
    /// Gets events about peers, and the heads and metrics that others broadcast.
    pub listener: Arc<dyn SwarmListener>,
    /// Handles inbound streams.
    pub inbound: Arc<dyn InboundStreams>,
    /// Decides for whom this peer relays without limits, and whom it asks to relay.
    pub trusted: Trusted,
    /// The task group in which the swarm's tasks are spawned.
    pub tasks: Tasks,
    /// Decodes a metric; `None` when the bytes are not one.
    pub decode_metric: fn(&[u8]) -> Option<Metric>,
    /// Encodes a metric.
    pub encode_metric: fn(&Metric) -> Vec<u8>,
}
