//! Saves forwarding a metric that its author has sent to everybody (internals/wire-protocol.md#metric-messages).
//!
//! Gossipsub would have each of n peers receive it n times, and check its signature each time. But a dead connection stays open for
//! longer than a metric lasts. So a peer that misses a metric sends its own without the trailer, and that makes all resend and forward.

use cluster_core::{Metric, PeerId, UnixMillis};
use sha2::{Digest, Sha256};
use std::{collections::HashMap, time::Duration};

/// The least and the most time for which one metric without the trailer has all others forwarded. Between them, its lifetime counts.
const FORWARD_FOR: (Duration, Duration) = (Duration::from_secs(30), Duration::from_mins(10));

/// Tells a trailer from the end of a metric that has none.
const MAGIC: [u8; 4] = *b"mesh";

/// With fewer subscribers than this, forwarding costs next to nothing.
pub(super) const MIN_SUBSCRIBERS: usize = 3;

/// Stands for a peer and the subscribers that it is connected to.
pub(super) type Trailer = [u8; 12];

/// Returns `None` beyond the direct `reach` of a peer, where a metric depends on being forwarded.
pub(super) fn trailer(mut peers: Vec<PeerId>, reach: usize) -> Option<Trailer> {
    peers.sort_unstable();
    let hash =
        || peers.iter().fold(Sha256::new(), |hash, peer| hash.chain_update(peer.to_bytes())).finalize();
    let hash = (peers.len().saturating_sub(1) <= reach).then(hash)?;
    [&MAGIC[..], &hash[..]].concat().first_chunk().copied()
}

/// To whom the author of a metric has sent it, by its trailer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SentTo {
    /// The subscribers of this peer.
    Same,
    /// Other subscribers, as while a peer joins. That concerns this metric alone.
    Others,
    /// It has no trailer: its author misses a metric, or never sends one.
    Unknown,
}

impl SentTo {
    pub(super) fn of(payload: &[u8], own: Option<Trailer>) -> Self {
        match payload.last_chunk().filter(|trailer: &&Trailer| trailer.starts_with(&MAGIC)) {
            Some(trailer) if Some(*trailer) == own => Self::Same,
            Some(_) => Self::Others,
            None => Self::Unknown,
        }
    }
}

#[derive(Default)]
pub(super) struct FullMesh {
    /// The latest own metrics that had a trailer, without it, and with their expiry.
    own: HashMap<String, (Vec<u8>, UnixMillis)>,
    /// When each metric of another peer is overdue.
    due: HashMap<(PeerId, String), UnixMillis>,
    forward_until: UnixMillis,
    must_resend: bool,
    /// The others still forward until then. With a clock that is ahead, every metric is overdue.
    ignore_overdue_until: UnixMillis,
}

impl FullMesh {
    /// Returns what to send for an own metric.
    pub(super) fn on_publish(
        &mut self,
        metric: Metric,
        mut payload: Vec<u8>,
        trailer: Option<Trailer>,
    ) -> Vec<u8> {
        self.own.remove(&metric.name);
        if let Some(trailer) = trailer {
            self.own.insert(metric.name, (payload.clone(), metric.expires.millis()));
            payload.extend(trailer);
        }
        payload
    }

    /// Takes an accepted metric, and returns whether to forward it.
    pub(super) fn on_metric(&mut self, metric: Metric, sent_to: SentTo, now: UnixMillis) -> bool {
        let lifetime = metric.expires.millis().since(now);
        let key = (metric.peer, metric.name);
        if sent_to != SentTo::Unknown {
            // Its author renews it after half of its lifetime.
            self.due.insert(key, now.plus(lifetime * 2 / 3));
        } else {
            self.due.remove(&key);
            self.must_resend |= self.forward_until <= now;
            self.forward_until =
                self.forward_until.max(now.plus(lifetime.clamp(FORWARD_FOR.0, FORWARD_FOR.1)));
        }
        sent_to != SentTo::Same || now < self.forward_until
    }

    /// Returns the own metrics to send again.
    pub(super) fn on_tick(&mut self, now: UnixMillis) -> Vec<Vec<u8>> {
        let is_overdue =
            self.due.extract_if(|_, due| *due <= now).count() > 0 && self.ignore_overdue_until <= now;
        if is_overdue {
            self.ignore_overdue_until = now.plus(FORWARD_FOR.0);
        }
        let must_resend = std::mem::take(&mut self.must_resend) || is_overdue;
        self.own
            .values()
            .filter(|(_, expires)| must_resend && now < *expires)
            .map(|(payload, _)| payload.clone())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::metric::UnixNanos;

    const PEERS: usize = 5;

    fn metric(peer: PeerId, expires: u8) -> Metric {
        Metric {
            name: "ping".to_owned(),
            peer,
            value: String::new(),
            expires: UnixNanos::from_millis(UnixMillis(1000 * u64::from(expires))),
            valid: true,
            weight: 0,
            partitionable: false,
            received_at: UnixNanos(0),
        }
    }

    /// Runs a cluster whose link between the peers 0 and 1 is `dead` in some seconds. Fails if a metric expires anywhere, and returns
    /// the last second in which one was forwarded.
    fn last_forwarded(phase: u64, dead: std::ops::Range<u64>, is_first_a_go_peer: bool) -> u64 {
        let ids = [(); PEERS].map(|()| PeerId::random());
        let mut peers = ids.map(|_| FullMesh::default());
        let trailer = trailer(ids.to_vec(), PEERS);
        let mut expiry = [[30; PEERS]; PEERS];
        let mut last = 0;
        for (second, author) in (0..220).flat_map(|second| (0..PEERS).map(move |author| (second, author))) {
            let now = UnixMillis(1000 * second);
            let expires = second as u8 + 30;
            let mut sent = peers[author].on_tick(now);
            if (second + phase * author as u64).is_multiple_of(15) {
                let trailer = trailer.filter(|_| author > 0 || !is_first_a_go_peer);
                sent.push(peers[author].on_publish(metric(ids[author], expires), vec![expires], trailer));
            }
            for payload in sent {
                let mut is_forwarded = false;
                for to in (0..PEERS).rev().filter(|to| *to != author) {
                    if is_forwarded || to + author != 1 || !dead.contains(&second) {
                        is_forwarded |= peers[to].on_metric(
                            metric(ids[author], payload[0]),
                            SentTo::of(&payload, trailer),
                            now,
                        );
                        expiry[author][to] = payload[0].into();
                    }
                }
                last = if is_forwarded { second } else { last };
            }
            assert!(
                (0..PEERS).all(|to| to == author || second + 5 < expiry[author][to]),
                "{phase} {dead:?} {second}"
            );
        }
        last
    }

    #[test]
    fn a_dead_link_lets_no_metric_expire_and_nothing_is_forwarded_without_one() {
        for (phase, cut) in (0..15).flat_map(|phase| (30..45).map(move |cut| (phase, cut))) {
            assert!((cut..cut + 130).contains(&last_forwarded(phase, cut..cut + 90, false)));
            assert!(last_forwarded(phase, cut..cut + 90, true) > 200);
        }
        assert_eq!(last_forwarded(1, 0..0, false), 0);
    }

    #[test]
    fn a_peer_that_joins_has_only_the_metrics_forwarded_that_miss_somebody() {
        let ids = [(); PEERS].map(|()| PeerId::random());
        let all = trailer(ids.to_vec(), PEERS);
        let earlier = trailer(ids[1..].to_vec(), PEERS);
        let mut peer = FullMesh::default();
        let now = UnixMillis(1000);
        peer.on_publish(metric(ids[1], 30), vec![30], all);
        assert!(peer.on_metric(metric(ids[2], 30), SentTo::of(&earlier.unwrap(), all), now));
        assert!(!peer.on_metric(metric(ids[3], 30), SentTo::of(&all.unwrap(), all), now));
        assert!(peer.on_tick(now).is_empty());
    }

    #[test]
    fn a_trailer_stands_for_all_peers_within_reach() {
        let peers = [(); 10].map(|()| PeerId::random());
        let all = trailer(peers.to_vec(), 9);
        assert!(all.is_some() && all == trailer(peers.into_iter().rev().collect(), 9));
        assert!(all != trailer(peers[1..].to_vec(), 9) && trailer(peers.to_vec(), 8).is_none());
    }
}
