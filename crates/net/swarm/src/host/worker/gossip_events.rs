//! Sends gossip, and decides whether received gossip is accepted.

use super::{
    Worker,
    full_mesh::{self, SentTo},
};
use cluster_core::{
    PeerId,
    ports::swarm::{PeerEvent, Verdict},
};
use libp2p::{
    core::ConnectedPoint,
    gossipsub::{Event, Message, MessageAcceptance, TopicHash},
    swarm::{ConnectionId, FromSwarm, NetworkBehaviour, behaviour::ConnectionEstablished},
};
use std::time::Instant;

/// Maximum size of a received metric. Go peers' metrics are a few hundred bytes.
const MAX_METRIC: usize = 64 * 1024;

impl Worker {
    pub(super) fn publish(&mut self, topic: TopicHash, payload: Vec<u8>) {
        if let Err(error) = self.swarm.behaviour_mut().gossip.publish(topic, payload) {
            // Nobody has subscribed, or all queues are full. No retry is needed: every broadcast is repeated later.
            self.shared.counters.dropped_publishes.increase();
            tracing::trace!(target: "swarm", %error, "a broadcast was not sent");
        }
    }

    pub(super) fn publish_metric(&mut self, mut payload: Vec<u8>) {
        if let Some(metric) = (self.decode_metric)(&payload) {
            payload = self.full_mesh.on_publish(
                metric,
                payload,
                full_mesh::trailer(self.mesh(), self.direct_reach),
            );
        }
        self.publish(self.metrics_topic.clone(), payload);
    }

    pub(super) fn resend_metrics_if_due(&mut self) {
        for payload in self.full_mesh.on_tick(cluster_runtime::now()) {
            self.publish(self.metrics_topic.clone(), payload);
        }
    }

    /// The subscribers of metrics, and this peer.
    fn mesh(&self) -> Vec<PeerId> {
        let all = self.swarm.behaviour().gossip.all_peers();
        let subscribers =
            all.filter(|(_, topics)| topics.contains(&&self.metrics_topic)).map(|(peer, _)| *peer);
        subscribers.chain([self.shared.own]).collect()
    }

    fn must_forward(&mut self, message: &Message, from: PeerId) -> bool {
        let metric = (message.topic == self.metrics_topic).then(|| (self.decode_metric)(&message.data));
        metric.flatten().is_none_or(|metric| {
            let mesh = self.mesh();
            let is_small = mesh.len() <= full_mesh::MIN_SUBSCRIBERS;
            let sent_to = SentTo::of(&message.data, full_mesh::trailer(mesh, self.direct_reach));
            self.full_mesh.on_metric(metric, sent_to, cluster_runtime::now())
                || is_small
                || message.source != Some(from)
        })
    }

    /// Resends our topic subscriptions to an already connected peer.
    ///
    /// Gossipsub sends subscriptions only on a peer's first connection. A peer that reconnects after a power cut,
    /// before its old connection has timed out, would never learn them and so would not publish to us. Call this when
    /// an additional connection opens, and again when one of several closes, because the first resend may have gone to
    /// the dead connection.
    pub(super) fn resend_topics(
        &mut self,
        peer_id: PeerId,
        connection_id: ConnectionId,
        endpoint: &ConnectedPoint,
    ) {
        let as_if_first = ConnectionEstablished {
            peer_id,
            connection_id,
            endpoint,
            failed_addresses: &[],
            other_established: 0,
        };
        self.swarm.behaviour_mut().gossip.on_swarm_event(FromSwarm::ConnectionEstablished(as_if_first));
    }

    pub(super) fn on_gossip(&mut self, event: Event) {
        match event {
            Event::Message { propagation_source, message_id, message } => {
                self.shared.state.lock().links.on_response(&propagation_source);
                let acceptance = match self.judge(&message) {
                    Verdict::Accept if self.must_forward(&message, propagation_source) => {
                        MessageAcceptance::Accept
                    }
                    Verdict::Accept | Verdict::Ignore => MessageAcceptance::Ignore,
                    Verdict::Reject => MessageAcceptance::Reject,
                };
                // `judge` checked the message's author, but gossipsub attributes the verdict to the peer that forwarded
                // the message.
                self.swarm.behaviour_mut().gossip.report_message_validation_result(
                    &message_id,
                    &propagation_source,
                    acceptance,
                );
            }
            Event::Subscribed { peer_id, topic, .. } if topic == self.metrics_topic => {
                self.topic_alarm.on_metrics(peer_id, Instant::now());
                self.listener.on_peer(PeerEvent::ListensToMetrics(peer_id));
            }
            _ => {}
        }
    }

    /// Warns about peers that subscribed to the metrics topic a while ago but have not subscribed to our CRDT heads
    /// topic.
    pub(super) fn check_topics(&mut self, now: Instant) {
        let due = self.topic_alarm.due(now);
        if due.is_empty() {
            return;
        }
        let mut foreign = Vec::new();
        for (peer, topics) in self.swarm.behaviour().gossip.all_peers() {
            if due.contains(peer) && !topics.contains(&&self.heads_topic) {
                foreign.push(*peer);
            }
        }
        for peer in foreign {
            self.topic_alarm.warn(peer);
        }
    }

    fn judge(&self, message: &Message) -> Verdict {
        let counters = &self.shared.counters;
        let (verdict, rejected) = match message.source {
            Some(author) if message.topic == self.heads_topic => {
                (self.listener.on_heads(author, &message.data), &counters.rejected_heads)
            }
            Some(author) if message.topic == self.metrics_topic => {
                (self.judge_metric(author, &message.data), &counters.rejected_metrics)
            }
            _ => (Verdict::Ignore, &counters.ignored_gossip),
        };
        match verdict {
            Verdict::Accept => {}
            Verdict::Ignore => counters.ignored_gossip.increase(),
            Verdict::Reject => rejected.increase(),
        }
        verdict
    }

    fn judge_metric(&self, author: PeerId, payload: &[u8]) -> Verdict {
        if payload.len() > MAX_METRIC {
            return Verdict::Reject;
        }
        match (self.decode_metric)(payload) {
            // Peers publish only their own metrics, so a metric whose `peer` is not the message's author is forged
            // (internals/wire-protocol.md#metric-messages).
            Some(metric) if metric.peer == author => self.listener.on_metric(metric),
            _ => Verdict::Reject,
        }
    }
}
