//! Asks the authority when to renew (ARI, RFC 9773). The ACME library needs an account for that, which only a peer that orders has.

use crate::{
    certificate::Certificate,
    transport::{Transport, retry_after},
};
use cluster_core::{UnixMillis, access};
use http::StatusCode;
use parking_lot::Mutex;
use serde_json::Value;
use std::time::Duration;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

/// How often a certificate is asked about, unless the authority names an interval. Let's Encrypt wants twice a day at least.
const USUAL_INTERVAL: Duration = Duration::from_hours(6);
const MIN_INTERVAL: Duration = Duration::from_secs(5);

/// How many requests run at once. The others come back later, because their jobs have more to do.
const MAX_REQUESTS: usize = 4;

/// The client for all certificates of one authority.
pub(crate) struct RenewalInfo {
    directory: String,
    requests: Semaphore,
    /// The `Retry-After` of a 429 or 503 is meant for this client, not for one certificate.
    paused_until: Mutex<Instant>,
}

impl RenewalInfo {
    pub(crate) fn new(directory: String) -> Self {
        Self { directory, requests: Semaphore::new(MAX_REQUESTS), paused_until: Mutex::new(Instant::now()) }
    }

    /// Returns the suggested time of renewal, if one is learnt, and when to ask again.
    pub(crate) async fn ask(&self, certificate: &Certificate) -> (Option<UnixMillis>, Instant) {
        let permit = timeout(MIN_INTERVAL, self.requests.acquire()).await;
        let paused_until = *self.paused_until.lock();
        if permit.is_err() || paused_until > Instant::now() {
            return (None, paused_until.max(Instant::now() + MIN_INTERVAL));
        }
        let mut wait = None;
        let suggested = self.fetch(certificate, &mut wait).await;
        (suggested, Instant::now() + wait.unwrap_or(USUAL_INTERVAL).max(MIN_INTERVAL))
    }

    async fn fetch(&self, certificate: &Certificate, wait: &mut Option<Duration>) -> Option<UnixMillis> {
        let client = Transport::new().ok()?.client;
        let id = certificate.identifier()?.to_string();
        let directory = self.get(&client, &self.directory, wait).await?;
        let url = format!("{}/{id}", directory["renewalInfo"].as_str()?.trim_end_matches('/'));
        time_in_window(&self.get(&client, &url, wait).await?, &id)
    }

    /// Sets `wait` to the response's `Retry-After`, whatever its status and body are.
    async fn get(&self, client: &reqwest::Client, url: &str, wait: &mut Option<Duration>) -> Option<Value> {
        let response = client.get(url).send().await.ok()?;
        *wait = retry_after(response.headers());
        if let (StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE, Some(wait)) =
            (response.status(), *wait)
        {
            let mut until = self.paused_until.lock();
            *until = (Instant::now() + wait).max(*until);
        }
        serde_json::from_slice(&response.error_for_status().ok()?.bytes().await.ok()?).ok()
    }
}

/// Returns a time in the suggested window, the same on all peers.
fn time_in_window(info: &Value, id: &str) -> Option<UnixMillis> {
    let seconds = |end: &str| {
        u64::try_from(
            OffsetDateTime::parse(info["suggestedWindow"][end].as_str()?, &Rfc3339).ok()?.unix_timestamp(),
        )
        .ok()
    };
    let start = seconds("start")?;
    let chance = u64::from_be_bytes(*access::hash(id.as_bytes()).first_chunk()?);
    Some(UnixMillis(1000 * (start + chance.checked_rem(seconds("end")?.checked_sub(start)?)?)))
}
