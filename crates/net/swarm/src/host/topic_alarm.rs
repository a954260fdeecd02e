//! Warns about peers that have the cluster secret but do not subscribe to this cluster's pinset updates.

use super::counters::SwarmCounters;
use cluster_core::PeerId;
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};

/// Grace period for a peer that subscribed to the metrics topic to subscribe to the heads topic too, before a warning
/// is logged. Go peers subscribe to both at startup.
const SUBSCRIBE_LIMIT: Duration = Duration::from_secs(10);

/// Maximum number of peers to warn about. More lines would tell the operator nothing new.
const MAX_WARNINGS: usize = 100;

/// Warns once about each peer that subscribes to the metrics topic but not to our CRDT heads topic, which suggests a
/// different cluster name.
#[derive(Debug)]
pub(super) struct TopicAlarm {
    /// When each peer subscribed to the metrics topic, for peers whose subscription to the heads topic has yet to be
    /// checked.
    waiting: HashMap<PeerId, Instant>,
    warned_of: HashSet<PeerId>,
    counters: Arc<SwarmCounters>,
}

impl TopicAlarm {
    pub(super) fn new(counters: Arc<SwarmCounters>) -> Self {
        Self { waiting: HashMap::new(), warned_of: HashSet::new(), counters }
    }

    /// Notes that a peer subscribed to metrics.
    pub(super) fn on_metrics(&mut self, peer: PeerId, now: Instant) {
        if !self.warned_of.contains(&peer) {
            self.waiting.entry(peer).or_insert(now);
        }
    }

    /// Notes that the last connection to a peer is gone.
    pub(super) fn on_disconnected(&mut self, peer: &PeerId) {
        self.waiting.remove(peer);
    }

    /// Removes and returns the peers whose `SUBSCRIBE_LIMIT` has elapsed. The caller checks whether they have
    /// subscribed to the heads topic.
    pub(super) fn due(&mut self, now: Instant) -> HashSet<PeerId> {
        self.waiting
            .extract_if(|_, since| now.saturating_duration_since(*since) >= SUBSCRIBE_LIMIT)
            .map(|(p, _)| p)
            .collect()
    }

    /// Warns that `peer` has not subscribed to this cluster's CRDT heads topic.
    pub(super) fn warn(&mut self, peer: PeerId) {
        if self.warned_of.len() < MAX_WARNINGS && self.warned_of.insert(peer) {
            self.counters.foreign_topics.increase();
            tracing::warn!(
                target: "swarm",
                %peer,
                "cannot sync the pinset with a connected peer: it has the same cluster secret, but a different \
                 cluster name (setting consensus.crdt.cluster_name) or consensus type"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_checked_once_after_the_limit_and_warned_of_once() {
        let mut alarm = TopicAlarm::new(Arc::default());
        let start = Instant::now();
        let a = PeerId::random();
        let b = PeerId::random();
        alarm.on_metrics(a, start);
        alarm.on_metrics(b, start + Duration::from_secs(1));
        alarm.on_metrics(a, start + Duration::from_secs(9));
        assert!(alarm.due(start + Duration::from_secs(9)).is_empty());
        assert_eq!(alarm.due(start + SUBSCRIBE_LIMIT), [a].into());
        alarm.on_disconnected(&b);
        assert!(alarm.due(start + 2 * SUBSCRIBE_LIMIT).is_empty());
        alarm.warn(a);
        alarm.warn(a);
        assert_eq!(alarm.counters.foreign_topics.get(), 1);
        alarm.on_metrics(a, start);
        assert!(alarm.due(start + 3 * SUBSCRIBE_LIMIT).is_empty());
    }
}
