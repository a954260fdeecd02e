//! Decides when a certificate is ordered, and by which of the peers behind its name.

use crate::{
    Certificates, OtherPeers,
    authority::{Authority, OrderError},
    certificates::Slot,
    subject::Subject,
};
use cluster_core::{Backoff, go_duration, text::plain};
use cluster_runtime::{now, random};
use futures_util::{
    StreamExt,
    future::{AbortHandle, abortable, join_all},
    stream::FuturesUnordered,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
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

/// How often the domains of the sites are read.
const SITES_EVERY: Duration = Duration::from_secs(2);

impl Certificates {
    /// Runs the job that gets and renews the certificates: those of the configuration, and one for each domain that `sites` lists.
    pub async fn renew(&self, others: &dyn OtherPeers, sites: &(dyn Fn() -> BTreeSet<String> + Sync)) {
        let authority = &Authority::new(self, others);
        let listed = join_all(self.slots.iter().map(|slot| self.keep(slot, authority, others)));
        let of_sites = async {
            let (mut running, mut stops) = (FuturesUnordered::new(), BTreeMap::<String, AbortHandle>::new());
            loop {
                let wanted = sites();
                self.of_sites.lock().retain(|domain, _| wanted.contains(domain));
                stops.extract_if(.., |domain, _| !wanted.contains(domain)).for_each(|(_, stop)| stop.abort());
                for domain in wanted.into_iter().filter(|domain| !self.is_listed(domain)) {
                    stops.entry(domain).or_insert_with_key(|domain| {
                        let slot = Slot::open(&self.config, Subject(vec![domain.clone()]));
                        self.of_sites.lock().insert(domain.clone(), slot.clone());
                        let (keeping, stop) = abortable(async move {
                            // By then, the other peers know the domain too, and answer its challenge.
                            sleep(2 * SITES_EVERY).await;
                            self.keep(&slot, authority, others).await;
                        });
                        running.push(keeping);
                        stop
                    });
                }
                tokio::select! {
                    Some(_) = running.next() => {}
                    () = sleep(SITES_EVERY) => {}
                }
            }
        };
        tokio::join!(listed, of_sites);
    }

    fn is_listed(&self, domain: &str) -> bool {
        let parent = domain.split_once('.').map(|(_, parent)| parent);
        self.config.names.iter().any(|name| name == domain || name.strip_prefix("*.") == parent)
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
