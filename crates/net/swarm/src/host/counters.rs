//! Event counters of the libp2p host.

use super::bandwidth::Bandwidth;
use cluster_net_common::{counted_streams::ByteCounter, counter::Counter, streams::StreamCounters};
use cluster_transport::SocketCounters;
use libp2p::StreamProtocol;
use std::sync::Arc;

/// Counts of refused or dropped connections, streams and messages, and of successful hole punches, since startup.
#[derive(Debug, Default)]
pub struct SwarmCounters {
    /// Connections refused by a limit, inbound and outbound.
    pub refused_connections: Counter,
    /// Log lines about incoming connections that were refused because a limit was reached.
    pub refusal_warnings: Counter,
    /// Connections that could not be accepted, most likely because the process ran out of file descriptors.
    pub failed_accepts: Counter,
    /// Connections closed because there were too many.
    pub trimmed_connections: Counter,
    /// Handshakes that failed after the other side had answered.
    pub handshake_failures: Counter,
    /// Log lines about failed handshakes.
    pub handshake_warnings: Counter,
    /// Peers that have the cluster secret but do not subscribe to this cluster's heads topic.
    pub foreign_topics: Counter,
    /// Inbound streams that were dropped because too many were open.
    pub dropped_inbound_streams: Counter,
    /// Outbound streams that were not opened because too many were open or being opened.
    pub refused_outbound_streams: Counter,
    /// Rejected gossip messages on the topic that announces CRDT heads.
    pub rejected_heads: Counter,
    /// Rejected gossip messages on the metrics topic.
    pub rejected_metrics: Counter,
    /// Gossip that was neither accepted nor rejected, for example because a queue was full.
    pub ignored_gossip: Counter,
    /// Outgoing gossip messages dropped because they were too large, the topic had no subscribers, or a queue was full.
    pub dropped_publishes: Counter,
    /// Peers found by mDNS that were dropped because the host was busy.
    pub dropped_discoveries: Counter,
    /// Relayed connections upgraded to direct connections by hole punching.
    pub punched_holes: Counter,
    pub(super) bandwidth: Bandwidth,
    pub(super) sockets: Arc<SocketCounters>,
}

impl StreamCounters for SwarmCounters {
    fn bytes_of(&self, protocol: &StreamProtocol) -> Arc<ByteCounter> {
        self.bandwidth.counter_of(protocol)
    }

    fn on_inbound_dropped(&self) {
        self.dropped_inbound_streams.increase();
    }

    fn on_outbound_refused(&self) {
        self.refused_outbound_streams.increase();
    }
}
