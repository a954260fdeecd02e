//! Counts the traffic of the public host.

use cluster_core::ports::swarm::Traffic;
use cluster_net_common::counted_streams::{ByteCounter, CountedMuxer};
use libp2p::core::muxing::StreamMuxerBox;
use parking_lot::Mutex;
use std::{sync::Arc, time::Instant};

/// A rate is the average of at least so many seconds.
const SHORTEST_SPAN: f64 = 0.5;

pub(crate) struct Meter {
    bytes: Arc<ByteCounter>,
    /// When the rates were last computed, the totals at that time, and the rates.
    sample: Mutex<(Instant, [u64; 2], [f64; 2])>,
}

impl Default for Meter {
    fn default() -> Self {
        Self { bytes: Arc::default(), sample: Mutex::new((Instant::now(), [0; 2], [0.0; 2])) }
    }
}

impl Meter {
    pub(super) fn count(&self, connection: StreamMuxerBox) -> StreamMuxerBox {
        StreamMuxerBox::new(CountedMuxer::new(connection, self.bytes.clone()))
    }

    pub(crate) fn read(&self) -> Traffic {
        let (then, before, rates) = &mut *self.sample.lock();
        let totals = self.bytes.totals();
        let span = then.elapsed().as_secs_f64();
        if span >= SHORTEST_SPAN {
            *rates = [0, 1].map(|way| (totals[way] - before[way]) as f64 / span);
            *then = Instant::now();
            *before = totals;
        }
        Traffic { received: totals[0], sent: totals[1], rate_received: rates[0], rate_sent: rates[1] }
    }
}
