//! Closes connections when there are too many.

use super::Worker;
use libp2p::swarm::ConnectionId;
use std::time::Instant;

impl Worker {
    /// If there are more connections than `high_water`, closes idle ones until `low_water` are left. Connections to
    /// protected or configured peers stay open, and so do those younger than the grace period. Of the others, inbound
    /// ones are closed before outbound ones, and newer ones before older ones.
    pub(super) fn trim(&mut self, now: Instant) {
        if self.connections.len() <= self.limits.high_water {
            return;
        }
        let excess = self.connections.len().saturating_sub(self.limits.low_water);
        let streams = &self.swarm.behaviour().streams;
        let state = self.shared.state.lock();
        let mut idle: Vec<(bool, Instant, ConnectionId)> = self
            .connections
            .iter()
            .filter(|(_, connection)| {
                now.saturating_duration_since(connection.since) >= self.limits.grace_period
            })
            .filter(|(_, connection)| {
                !state.is_kept(&connection.peer) && streams.in_use(&connection.peer) == 0
            })
            .map(|(id, connection)| (connection.inbound, connection.since, *id))
            .collect();
        drop(state);
        idle.sort_unstable_by(|a, b| b.cmp(a));
        for (_, _, connection) in idle.into_iter().take(excess) {
            self.shared.counters.trimmed_connections.increase();
            self.swarm.close_connection(connection);
        }
    }
}
