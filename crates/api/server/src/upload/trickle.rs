//! Reads slow uploads less often. Every read has a fixed cost, so hundreds of clients that send small packets would
//! otherwise take CPU time from the fast ones. During a pause, the packets collect in the socket's buffer.

use std::time::Duration;

/// How long a slow upload is left unread.
const DELAY: Duration = Duration::from_millis(800);

/// A read that takes this long has waited for the client, which means that all buffers were empty.
const WAITED: Duration = Duration::from_millis(20);

/// An upload is slow below this many bytes per second. What arrives in a [`DELAY`] then fits into any socket buffer.
const SLOW_RATE: f64 = 32_000.0;

/// Pauses begin after this many waits at a slow rate, so that a fast client that stops now and then gets none.
const SLOW_WAITS: u32 = 8;

/// Decides when to pause an upload.
#[derive(Debug, Default)]
pub(super) struct Trickle {
    /// Bytes read since the last wait for the client.
    bytes: usize,
    /// The pause that followed the last wait for the client.
    pause: Duration,
    slow_waits: u32,
}

impl Trickle {
    /// Notes a read of `bytes` that took `time`. Returns how long to pause before the next read.
    pub(super) fn on_read(&mut self, bytes: usize, time: Duration) -> Option<Duration> {
        self.bytes += bytes;
        if time < WAITED {
            return None;
        }
        let rate = std::mem::take(&mut self.bytes) as f64 / (self.pause + time).as_secs_f64();
        self.slow_waits = if rate < SLOW_RATE { SLOW_WAITS.min(self.slow_waits + 1) } else { 0 };
        let pause = (self.slow_waits == SLOW_WAITS).then_some(DELAY);
        self.pause = pause.unwrap_or_default();
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_is_paused_only_while_it_is_slow() {
        let mut trickle = Trickle::default();
        let wait = Duration::from_millis(100);
        for _ in 1..SLOW_WAITS {
            assert_eq!(trickle.on_read(1000, wait), None);
        }
        assert_eq!(trickle.on_read(1000, wait), Some(DELAY));
        assert_eq!(trickle.on_read(8000, Duration::ZERO), None);
        assert_eq!(trickle.on_read(1000, wait), Some(DELAY));
        assert_eq!(trickle.on_read(64_000, Duration::ZERO), None);
        assert_eq!(trickle.on_read(1000, wait), None);
        assert!((0..100).all(|_| trickle.on_read(4000, wait).is_none()));
    }
}
