//! Repeats a request while the peer is away.

use super::DownloadEvent;
use crate::transfer::Events;
use cluster_client::ClientError;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The delay between attempts doubles from the first to the longest.
const FIRST_DELAY: Duration = Duration::from_millis(100);
const LONGEST_DELAY: Duration = Duration::from_secs(5);

pub(super) struct Retry {
    /// For how long one request is repeated.
    limit: Duration,
    /// Whether the peer has answered since the start, or since the last interruption.
    contact: Mutex<Contact>,
    events: Events<DownloadEvent>,
}

#[derive(Clone, Copy, PartialEq)]
enum Contact {
    /// A wrong address is reported at once.
    Never,
    Working,
    Lost,
}

impl Retry {
    pub(super) fn new(limit: Duration, events: Events<DownloadEvent>) -> Self {
        Self { limit, contact: Mutex::new(Contact::Never), events }
    }

    pub(super) fn on_answer(&self) {
        *self.contact.lock() = Contact::Working;
    }

    /// Tells the user once for each interruption.
    pub(super) fn on_interruption(&self, error: ClientError) {
        if *self.contact.lock() == Contact::Working && !self.limit.is_zero() {
            *self.contact.lock() = Contact::Lost;
            self.events.send(DownloadEvent::Interrupted(error));
        }
    }

    pub(super) async fn run<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        ask: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        let mut first_failure = None;
        let mut delay = FIRST_DELAY;
        loop {
            let error = match ask().await {
                Err(error) if is_transient(&error) && *self.contact.lock() != Contact::Never => error,
                answer => return answer.inspect(|_| self.on_answer()),
            };
            let left = self.limit.saturating_sub(first_failure.get_or_insert_with(Instant::now).elapsed());
            if left.is_zero() {
                return Err(error);
            }
            self.on_interruption(error);
            sleep(delay.min(left)).await;
            delay = LONGEST_DELAY.min(2 * delay);
        }
    }
}

/// A reverse proxy answers with 502 to 504 while its peer restarts.
pub(super) fn is_transient(error: &ClientError) -> bool {
    matches!(error, ClientError::Transport { .. }) || matches!(error.code(), 408 | 429 | 502..=504)
}
