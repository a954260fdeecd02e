//! Warns the operator when a limit makes this peer refuse incoming connections, without flooding the log.

use super::counters::SwarmCounters;
use cluster_core::rate_limit::OncePer;
use libp2p::{
    connection_limits::Exceeded, memory_connection_limits::MemoryUsageLimitExceeded, swarm::ConnectionDenied,
};
use std::{
    fmt::Display,
    sync::Arc,
    time::{Duration, Instant},
};

/// Logs refused connections, at most once a minute. Each warning includes the number suppressed since the previous
/// warning.
#[derive(Debug)]
pub(super) struct RefusalAlarm {
    pace: OncePer,
    /// The limit for connections per peer. Reaching it causes no warning, because the refused peer is connected
    /// already.
    per_peer: u32,
    counters: Arc<SwarmCounters>,
}

impl RefusalAlarm {
    pub(super) fn new(per_peer: u32, counters: Arc<SwarmCounters>) -> Self {
        Self { pace: OncePer::new(Duration::from_mins(1)), per_peer, counters }
    }

    /// Notes that a connection from `remote` was refused.
    pub(super) fn note(&mut self, remote: &dyn Display, reason: &ConnectionDenied, now: Instant) {
        self.counters.refused_connections.increase();
        let (cause, remedy): (&dyn Display, _) = if let Some(memory) =
            reason.downcast_ref::<MemoryUsageLimitExceeded>()
        {
            (memory, "cluster.resource_manager.memory_limit_bytes")
        } else if let Some(number) = reason.downcast_ref::<Exceeded>().filter(|e| e.limit() != self.per_peer)
        {
            (
                number,
                "cluster.connection_manager.high_water and cluster.resource_manager.file_descriptors_limit",
            )
        } else {
            // These refusals need no operator action: the peer was removed from the cluster, is at its connection
            // limit, or has too many pending handshakes from its IP.
            tracing::debug!(target: "swarm", %remote, ?reason, "refused a connection");
            return;
        };
        let Some(suppressed) = self.pace.due(now) else { return };
        self.counters.refusal_warnings.increase();
        tracing::warn!(
            target: "swarm",
            %remote,
            %cause,
            suppressed,
            "refusing connections from other peers: a connection limit is reached. Outgoing connections still \
             work. To accept more, raise {remedy}"
        );
    }
}
