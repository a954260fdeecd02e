//! Keeps frequent warnings from flooding the log.

use std::time::{Duration, Instant};

/// Minimum interval between log messages.
const MIN_DELAY: Duration = Duration::from_secs(60);

/// Rate-limits a log message to once a minute, and counts the suppressed occurrences.
#[derive(Debug, Default)]
pub struct LogPace {
    last: Option<Instant>,
    suppressed: u64,
}

impl LogPace {
    /// Call this before writing a line. Returns `None` if the line must not be written, and counts it as suppressed.
    /// Otherwise returns how many lines were suppressed since the last written one.
    pub fn due(&mut self, now: Instant) -> Option<u64> {
        if self.last.is_some_and(|last| now.saturating_duration_since(last) < MIN_DELAY) {
            self.suppressed += 1;
            return None;
        }
        self.last = Some(now);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_a_minute() {
        let (mut pace, start) = (LogPace::default(), Instant::now());
        let due = [0, 0, 1, 59, 60, 61, 119].map(|second| pace.due(start + Duration::from_secs(second)));
        assert_eq!(due, [Some(0), None, None, None, Some(3), None, None]);
    }
}
