//! Measures and caps the bytes that are transferred in a second.

use cluster_core::{ports::content::Priority, rate_limit::Pacer};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A cap makes up for a gap of this length, since timers fire late.
const BURST: Duration = Duration::from_millis(50);

/// A sum of bytes that decays exponentially. At a steady rate, it is that rate times the span.
#[derive(Debug, Default)]
pub struct RecentBytes {
    sum: f64,
    at: Option<Instant>,
}

impl RecentBytes {
    /// Adds `bytes`, and returns about how many were added in the last `span`.
    pub fn add(&mut self, bytes: usize, span: Duration) -> usize {
        let now = Instant::now();
        let passed = self.at.replace(now).map_or(Duration::ZERO, |at| now - at);
        self.sum = self.sum * (-passed.div_duration_f64(span)).exp() + bytes as f64;
        self.sum as usize
    }
}

/// Caps the background traffic of one direction. The default caps nothing.
#[derive(Debug, Default)]
pub struct BandwidthCap {
    bytes_per_second: u64,
    queues: [tokio::sync::Mutex<()>; Priority::ALL.len()],
    pacer: Mutex<Pacer>,
}

impl BandwidthCap {
    /// 0 means no cap.
    pub fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, ..Self::default() }
    }

    /// Returns whether traffic of this priority is capped.
    fn applies_to(&self, priority: Priority) -> bool {
        self.bytes_per_second > 0 && priority != Priority::Interactive
    }

    /// Waits until `bytes` may pass. They go behind all more urgent ones that wait already, so no priority starves.
    pub async fn admit(&self, priority: Priority, bytes: usize) {
        if bytes == 0 || !self.applies_to(priority) {
            return;
        }
        let _first = self.queues[priority as usize].lock().await;
        for urgent in self.queues[..priority as usize].iter().rev() {
            drop(urgent.lock().await);
        }
        let turn = self.pacer.lock().reserve(Instant::now().into_std(), bytes, self.bytes_per_second, BURST);
        sleep_until(turn.end.into()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[tokio::test(start_paused = true)]
    async fn the_cap_holds_and_urgent_bytes_pass_first() {
        let cap = Arc::new(BandwidthCap::new(1000));
        let began = Instant::now();
        let transfers = [3, 3, 3, 1, 1, 0].map(|priority| {
            let cap = cap.clone();
            tokio::spawn(async move {
                cap.admit(Priority::ALL[priority], 1000).await;
                began.elapsed().as_secs()
            })
        });
        for (transfer, second) in transfers.into_iter().zip([1, 4, 5, 2, 3, 0]) {
            assert_eq!(transfer.await.unwrap(), second);
        }
    }
}
