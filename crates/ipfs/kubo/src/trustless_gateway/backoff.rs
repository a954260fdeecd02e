//! The time for which a gateway has asked to be left alone.

use cluster_core::Backoff;
use parking_lot::Mutex;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// The pauses if a gateway refuses requests without naming a time.
const UNNAMED: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(60) };

/// A longer time is taken for a mistake, and cut to this.
const LONGEST: Duration = Duration::from_secs(24 * 3600);

/// The end of the last pause, and how many pauses there were since the gateway last served a request.
#[derive(Debug, Default)]
pub(super) struct BackoffState(Mutex<(Option<Instant>, u32)>);

impl BackoffState {
    pub(super) fn left(&self) -> Option<Duration> {
        self.0.lock().0?.checked_duration_since(Instant::now())
    }

    /// Begins a pause. `retry_after` is the value of that header: seconds, or a date.
    pub(super) fn begin(&self, retry_after: Option<&str>) {
        let named = retry_after.and_then(|text| match text.parse() {
            Ok(seconds) => Some(Duration::from_secs(seconds)),
            Err(_) => httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok(),
        });
        let (end, count) = &mut *self.0.lock();
        let now = Instant::now();
        // Requests that were sent together are refused together, which counts once.
        *count += u32::from(end.is_none_or(|end| end <= now));
        let backoff =
            named.map_or_else(|| UNNAMED.after(*count), |named| named.clamp(UNNAMED.first, LONGEST));
        *end = (*end).max(Some(now + backoff));
    }

    pub(super) fn on_served(&self) {
        self.0.lock().1 = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_named_time_counts_and_otherwise_the_pauses_grow() {
        let backoff = BackoffState::default();
        let in_an_hour = httpdate::fmt_http_date(SystemTime::now() + Duration::from_secs(3600));
        for (header, seconds) in [
            (None, 1..=1),
            (Some("soon"), 2..=2),
            (Some("90"), 90..=90),
            (Some(&*in_an_hour), 3500..=3600),
            (Some("18446744073709551615"), 86_400..=86_400),
        ] {
            backoff.begin(header);
            backoff.begin(None);
            let left = backoff.left().unwrap();
            assert!(seconds.contains(&left.as_secs()), "{header:?}: {left:?}");
            tokio::time::advance(left + Duration::from_millis(1)).await;
            assert_eq!(backoff.left(), None);
        }
    }
}
