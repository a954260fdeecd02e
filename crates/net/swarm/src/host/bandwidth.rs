//! Counts the traffic of the swarm: one figure for each protocol of ours, and one sum for everything that libp2p
//! sends by itself (gossip, routing, identify, and the negotiation at the start of every stream).

use super::{counted_streams::ByteCounter, protocols::STREAM_PROTOCOLS_WITH_RAFT};
use cluster_core::ports::swarm::Traffic;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The name under which libp2p's own traffic is reported.
const LIBRARY: &str = "libp2p";

/// How often the rates are updated.
pub(super) const TICK: Duration = Duration::from_secs(1);

/// Smoothing factor of the transfer rates, which are exponential moving averages updated every second. One idle second
/// reduces a rate to about a third.
const SMOOTHING: f64 = 0.632;

/// The byte counts since the start, and the current rates.
#[derive(Debug)]
pub(super) struct Bandwidth {
    /// Counts the bytes of all streams of all connections.
    all: Arc<ByteCounter>,
    own: Vec<(&'static StreamProtocol, Arc<ByteCounter>)>,
    rates: Mutex<Vec<Rate>>,
}

/// The traffic of one protocol: its total bytes at the last tick, and its smoothed bytes per second. The first number
/// of each pair is for received bytes, the second for sent ones.
#[derive(Debug, Clone, Default)]
struct Rate {
    totals: [u64; 2],
    rates: [f64; 2],
}

impl Default for Bandwidth {
    fn default() -> Self {
        let own: Vec<_> =
            STREAM_PROTOCOLS_WITH_RAFT.iter().map(|protocol| (protocol, Arc::default())).collect();
        let rates = Mutex::new(vec![Rate::default(); own.len() + 1]);
        Self { all: Arc::default(), own, rates }
    }
}

impl Bandwidth {
    /// Returns the byte counter for the streams of one of our protocols.
    pub(super) fn counter_of(&self, protocol: &StreamProtocol) -> Arc<ByteCounter> {
        let known = self.own.iter().find(|(own, _)| *own == protocol);
        // An unknown protocol (used only in tests) gets a throwaway counter. Its traffic still counts towards `all`.
        known.map_or_else(Arc::default, |(_, counter)| counter.clone())
    }

    /// Returns the byte counter for the streams of all protocols.
    pub(super) fn counter_of_all(&self) -> Arc<ByteCounter> {
        self.all.clone()
    }

    /// Returns `(name, [received, sent])` byte totals: first for libp2p's built-in protocols combined, then for each of
    /// ours.
    fn totals(&self) -> Vec<(&str, [u64; 2])> {
        // libp2p's own traffic is the grand total minus our protocols' totals. Read the grand total last, so that
        // concurrent traffic cannot make the difference negative.
        let own: Vec<_> =
            self.own.iter().map(|(protocol, counter)| (protocol.as_ref(), counter.totals())).collect();
        let of_own = own.iter().fold([0, 0], |[i, o], (_, [received, sent])| [i + received, o + sent]);
        let all = self.all.totals();
        let library = [all[0].saturating_sub(of_own[0]), all[1].saturating_sub(of_own[1])];
        std::iter::once((LIBRARY, library)).chain(own).collect()
    }

    /// Updates the rates with the bytes since the last call; called every [`TICK`].
    pub(super) fn tick(&self) {
        let totals = self.totals();
        let mut rates = self.rates.lock();
        for (rate, (_, totals)) in rates.iter_mut().zip(totals) {
            for ((smooth, now), before) in rate.rates.iter_mut().zip(totals).zip(rate.totals) {
                let new = now.saturating_sub(before) as f64 / TICK.as_secs_f64();
                *smooth += (new - *smooth) * SMOOTHING;
                // Round tiny rates down to zero, which the moving average would otherwise never reach.
                if *smooth < 0.01 {
                    *smooth = 0.0;
                }
            }
            rate.totals = totals;
        }
    }

    /// Returns traffic statistics per protocol, omitting protocols with no traffic.
    pub(super) fn traffic(&self) -> Vec<(String, Traffic)> {
        let rates = self.rates.lock().clone();
        let all = self.totals().into_iter().zip(rates);
        all.filter(|((_, totals), _)| *totals != [0, 0])
            .map(|((name, [received, sent]), rate)| {
                let [rate_received, rate_sent] = rate.rates;
                (name.to_owned(), Traffic { received, sent, rate_received, rate_sent })
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::protocols::RPC_PROTOCOL;

    #[test]
    fn libp2p_gets_the_remaining_bytes_and_rates_follow_the_totals() {
        let bandwidth = Bandwidth::default();
        assert_eq!(bandwidth.traffic(), []);
        let rpc = bandwidth.counter_of(&RPC_PROTOCOL);
        rpc.add_received(100);
        rpc.add_sent(7);
        bandwidth.all.add_received(150);
        bandwidth.all.add_sent(7);
        bandwidth.tick();
        let traffic = bandwidth.traffic();
        let names: Vec<&str> = traffic.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, [LIBRARY, RPC_PROTOCOL.as_ref()]);
        assert_eq!((traffic[0].1.received, traffic[0].1.sent), (50, 0));
        assert_eq!((traffic[1].1.received, traffic[1].1.sent), (100, 7));
        assert!((traffic[1].1.rate_received - 63.2).abs() < 0.01, "{traffic:?}");
        for _ in 0..20 {
            bandwidth.tick();
        }
        assert_eq!(bandwidth.traffic()[1].1.rate_received, 0.0);
        assert_eq!(bandwidth.traffic()[1].1.received, 100);
    }
}
