//! Asks the authority when to renew (ARI, RFC 9773). The ACME library needs an account for that, which only a peer that orders has.

use crate::{
    certificate::Certificate,
    transport::{Transport, retry_after},
};
use cluster_core::{UnixMillis, access};
use serde_json::Value;
use std::time::Duration;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Returns a time in the suggested window, the same on all peers, and the authority's `Retry-After`.
pub(crate) async fn ask(
    directory: &str,
    certificate: &Certificate,
) -> Option<(UnixMillis, Option<Duration>)> {
    let (client, id) = (&Transport::new().ok()?.client, certificate.identifier()?.to_string());
    let get = |url: String| async move {
        let response = client.get(url).send().await.ok()?;
        Some((
            retry_after(response.headers()),
            serde_json::from_slice::<Value>(&response.bytes().await.ok()?).ok()?,
        ))
    };
    let (_, directory) = get(directory.to_owned()).await?;
    let (again, info) =
        get(format!("{}/{id}", directory["renewalInfo"].as_str()?.trim_end_matches('/'))).await?;
    let seconds = |end: &str| {
        u64::try_from(
            OffsetDateTime::parse(info["suggestedWindow"][end].as_str()?, &Rfc3339).ok()?.unix_timestamp(),
        )
        .ok()
    };
    let (start, chance) =
        (seconds("start")?, u64::from_be_bytes(*access::hash(id.as_bytes()).first_chunk()?));
    Some((UnixMillis(1000 * (start + chance.checked_rem(seconds("end")?.checked_sub(start)?)?)), again))
}
