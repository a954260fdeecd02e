//! Decides when a certificate is ordered, and by which of the peers behind its name.

use crate::{
    Certificates, OtherPeers,
    authority::{Authority, OrderError},
    certificates::Slot,
};
use cluster_core::{Backoff, go_duration, text::plain};
use cluster_runtime::{now, random};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pauses after an order that the authority has refused. Let's Encrypt allows five failed checks in an hour.
const AFTER_REFUSAL: Backoff = Backoff { first: Duration::from_mins(1), max: Duration::from_hours(1) };

/// The pauses after other failures.
const AFTER_FAILURE: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_mins(10) };

/// No pause takes more than this part of a certificate's lifetime.
const PAUSES_PER_LIFETIME: u32 = 30;

/// How often the other peers are asked for a newer certificate: while one is due, and otherwise.
const WHILE_DUE: Duration = Duration::from_secs(5);
const OTHERWISE: Duration = Duration::from_mins(1);

impl Certificates {
    /// Runs the job that gets and renews all certificates.
    pub async fn renew(&self, others: &dyn OtherPeers) {
        let authority = Authority::new(self, others);
        join_all(self.slots.iter().map(|slot| self.keep(slot, &authority, others))).await;
    }

    async fn keep(&self, slot: &Slot, authority: &Authority<'_>, others: &dyn OtherPeers) {
        let validity = || slot.certificate().map(|certificate| certificate.validity);
        let until_due =
            || Duration::from_millis(validity().map_or(0, |it| it.renewal().0.saturating_sub(now().0)));
        let bounded =
            |pause: Duration| validity().map_or(pause, |it| pause.min(it.lifetime() / PAUSES_PER_LIFETIME));
        let (mut failures, mut next_order) = (0, Instant::now());
        loop {
            // Each peer says so before it asks. Of two that begin together, at least one sees the other, and waits.
            let wants_to_order = until_due().is_zero() && Instant::now() >= next_order;
            slot.state.lock().is_ordering = wants_to_order;
            let is_ordered = self.compare(slot, others).await;
            if wants_to_order && !is_ordered && until_due().is_zero() {
                let outcome = authority.order(slot).await;
                let pauses = if matches!(outcome, Ok(_) | Err(OrderError::Refused(_))) {
                    AFTER_REFUSAL
                } else {
                    AFTER_FAILURE
                };
                // Also after a success: with a wrong clock, the new certificate may be due at once.
                failures += 1;
                let pause = bounded(pauses.after(failures));
                next_order = Instant::now() + pause;
                match outcome {
                    Ok(certificate) => {
                        let lasts = go_duration::print_short(certificate.validity.lifetime());
                        self.take(slot, certificate).await;
                        tracing::info!(target: "https", names = %slot.subject, %lasts, "got a certificate");
                    }
                    Err(error) => self.on_failure(slot, &error, pause).await,
                }
            }
            slot.state.lock().is_ordering = false;
            self.update_served();
            if until_due().is_zero() {
                sleep(bounded(WHILE_DUE).mul_f64((random() % 1000 + 200) as f64 / 1200.0)).await;
            } else {
                (failures, next_order) = (0, Instant::now());
                sleep(until_due().min(OTHERWISE)).await;
            }
        }
    }

    async fn on_failure(&self, slot: &Slot, error: &OrderError, pause: Duration) {
        let (error, remedy) = (plain(&error.to_string()).to_string(), error.remedy());
        let retry_in = go_duration::print_short(pause);
        tracing::warn!(target: "https", names = %slot.subject, %error, %retry_in, "cannot get a certificate");
        // Only the doctor reads it.
        _ = self.write(self.config.failure_file(&slot.subject), format!("{error}\n{remedy}").into()).await;
    }
}
