//! The failures of one certificate since its last success, and when the next order may follow. They are stored.

use crate::order_error::OrderError;
use cluster_core::{Backoff, UnixMillis, text::plain};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const DAY: Duration = Duration::from_hours(24);

/// While the authority is not reached.
const AFTER_OUTAGE: Backoff = Backoff { first: Duration::from_secs(2), max: DAY };

/// A look at DNS costs the authority nothing.
const AFTER_DNS: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_mins(1) };

/// The schedule that Let's Encrypt recommends: 1, 10 and 100 minutes, and then a day.
pub(crate) fn after_orders(count: u32) -> Duration {
    if count > 3 { DAY } else { Duration::from_secs(6) * 10_u32.pow(count) }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Failures {
    /// What the authority has refused, or asked to wait with. That holds for all peers behind the name.
    pub(crate) shared: Failure,
    /// What may go wrong on this peer alone, so the others still try.
    own: Failure,
    dns: Failure,
}

/// Times are in milliseconds since 1970.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Failure {
    count: u32,
    /// Among peers, the latest change wins.
    pub(crate) changed: u64,
    backoff_until: u64,
    retry_after: u64,
    pub(crate) cause: String,
    pub(crate) remedy: String,
}

impl Failures {
    pub(crate) fn next_attempt(&self) -> UnixMillis {
        UnixMillis(
            [&self.shared, &self.own, &self.dns]
                .iter()
                .map(|it| it.backoff_until.max(it.retry_after))
                .max()
                .unwrap_or(0),
        )
    }

    pub(crate) fn last(&self) -> Option<&Failure> {
        [&self.shared, &self.own, &self.dns]
            .into_iter()
            .filter(|it| !it.cause.is_empty())
            .max_by_key(|it| it.changed)
    }

    /// Notes a failure. The backoff is at most `limit`, but never shortens the authority's `retry_after`.
    pub(crate) fn add(
        &mut self,
        error: &OrderError,
        retry_after: Option<Duration>,
        limit: Duration,
        now: UnixMillis,
    ) {
        let (failure, backoff): (_, fn(u32) -> Duration) = match error {
            OrderError::NoAddress | OrderError::OtherServer => {
                (&mut self.dns, |count| AFTER_DNS.after(count))
            }
            OrderError::Refused(_) | OrderError::NoCertificate if retry_after.is_none() => {
                (&mut self.shared, after_orders)
            }
            _ => (&mut self.own, |count| AFTER_OUTAGE.after(count)),
        };
        let count = failure.count.saturating_add(1);
        let cause = plain(&error.to_string()).to_string();
        let remedy = error.remedy().to_owned();
        let changed = now.0.max(failure.changed + 1);
        let backoff_until = now.plus(backoff(count).min(limit)).0;
        *failure = Failure { count, changed, backoff_until, retry_after: 0, cause, remedy };
        if let Some(delay) = retry_after {
            self.shared =
                Failure { count: self.shared.count, retry_after: now.plus(delay).0, ..self.own.clone() };
        }
    }

    /// Returns whether the owner of a site may retry. All tenants share the account, and Let's Encrypt allows five failures an hour.
    pub(crate) fn may_retry(&self, now: UnixMillis) -> bool {
        self.shared.count < 3 || now.since(UnixMillis(self.shared.changed)) >= Duration::from_mins(15)
    }

    /// Ends the backoff at a user's request.
    pub(crate) fn retry(&mut self) {
        for failure in [&mut self.shared, &mut self.own, &mut self.dns] {
            failure.backoff_until = 0;
            failure.changed += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_back_off_to_a_day_and_no_user_overrules_the_authority() {
        let mut failures = Failures::default();
        let minutes = [(); 5].map(|()| {
            failures.add(&OrderError::NoCertificate, None, Duration::MAX, UnixMillis(0));
            failures.next_attempt().0 / 60_000
        });
        assert_eq!(minutes, [1, 10, 100, 1440, 1440]);
        failures.retry();
        assert_eq!(failures.next_attempt(), UnixMillis(0));

        failures.add(&OrderError::NoCertificate, Some(2 * DAY), Duration::from_secs(1), UnixMillis(0));
        failures.retry();
        let on_another_peer = Failures { shared: failures.shared, ..Failures::default() };
        assert_eq!(on_another_peer.next_attempt(), UnixMillis(0).plus(2 * DAY));
    }
}
