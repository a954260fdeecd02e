//! Decides when a certificate is ordered, and by which of the peers behind its name.

use crate::{
    Certificates, OtherPeers, authority::Authority, certificates::Slot, failures::after_orders,
    subject::Subject,
};
use cluster_core::{UnixMillis, go_duration, text::plain};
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
use tokio::time::{Instant, sleep, timeout};

/// No backoff takes more than this part of a certificate's lifetime.
const ATTEMPTS_PER_LIFETIME: u32 = 30;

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
            let mut running = FuturesUnordered::new();
            let mut stops = BTreeMap::<String, AbortHandle>::new();
            let mut stored = None;
            loop {
                let mut wanted = sites();
                wanted.retain(|domain| !self.is_listed(domain));
                if stored.as_ref() != Some(&wanted) {
                    // Only the doctor reads it.
                    _ = self
                        .write(
                            self.config.sites_file(),
                            String::from_iter(wanted.iter().flat_map(|domain| [domain, "\n"])).into(),
                        )
                        .await;
                    stored = Some(wanted.clone());
                }
                self.of_sites.lock().retain(|domain, _| wanted.contains(domain));
                stops.extract_if(.., |domain, _| !wanted.contains(domain)).for_each(|(_, stop)| stop.abort());
                for domain in wanted {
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
        let mut stored = slot.state.lock().failures.clone();
        let mut issued = (0, UnixMillis(0));
        let mut info = (None, Instant::now());
        self.update_served();
        loop {
            let certificate = slot.certificate();
            let validity = certificate.as_ref().map(|it| it.validity);
            let limit = backoff_limit(slot);
            if let Some(certificate) = certificate.filter(|_| info.0 != validity || info.1 <= Instant::now())
            {
                let (suggested, again) = authority.renewal_info.ask(&certificate).await;
                suggested.inspect(|time| slot.state.lock().suggested = Some(*time));
                info = (validity, again);
            }
            if slot.due() > now() {
                issued.0 = 0;
            }
            let until_order =
                || slot.due().max(slot.state.lock().failures.next_attempt()).max(issued.1).since(now());
            // Each peer says so before it asks. Of two that begin together, at least one sees the other, and waits.
            let wants_to_order = until_order().is_zero();
            slot.state.lock().is_ordering = wants_to_order;
            let must_wait = self.compare(slot, others).await && !self.has_fresh_order(slot);
            if wants_to_order && !must_wait && until_order().is_zero() && self.order(slot, authority).await {
                // By a wrong clock, or the authority's word, the new certificate may be due at once.
                issued = (issued.0 + 1, now().plus(after_orders(issued.0 + 1).min(backoff_limit(slot))));
            }
            slot.state.lock().is_ordering = false;
            self.update_served();
            let failures = slot.state.lock().failures.clone();
            if failures != stored && failures.last().is_some() {
                _ = self
                    .write(
                        self.config.failure_file(&slot.subject),
                        serde_json::json!(failures).to_string().into(),
                    )
                    .await;
            }
            stored = failures;
            let delay = match slot.due().since(now()) {
                Duration::ZERO => WHILE_DUE.min(limit).mul_f64((random() % 1000 + 200) as f64 / 1200.0),
                left => left.min(OTHERWISE).min(info.1.saturating_duration_since(Instant::now())),
            };
            _ = timeout(delay, slot.wake.notified()).await;
        }
    }

    /// Returns whether there is a new certificate.
    async fn order(&self, slot: &Slot, authority: &Authority<'_>) -> bool {
        let (error, retry_after) = match authority.order(slot).await {
            Ok(certificate) => {
                let lasts = go_duration::print_short(certificate.validity.lifetime());
                self.take(slot, certificate).await;
                tracing::info!(target: "https", names = %slot.subject, %lasts, "got a certificate");
                return true;
            }
            Err(failure) => failure,
        };
        let limit = backoff_limit(slot);
        let cause = plain(&error.to_string()).to_string();
        let now = now();
        let failures = &mut slot.state.lock().failures;
        let is_repeated = failures.last().is_some_and(|last| last.cause == cause);
        failures.add(&error, retry_after, limit, now);
        let delay = failures.next_attempt().since(now);
        if !is_repeated || delay > OTHERWISE {
            let retry_in = go_duration::print_short(delay);
            tracing::warn!(target: "https", names = %slot.subject, error = %cause, %retry_in, "cannot get a certificate");
        }
        false
    }
}

fn backoff_limit(slot: &Slot) -> Duration {
    slot.certificate().map_or(Duration::MAX, |it| it.validity.lifetime() / ATTEMPTS_PER_LIFETIME)
}
