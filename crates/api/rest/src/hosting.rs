//! Owners of pins, takedowns, certificates and public URLs (reference/rest-api.md#hosting).

use crate::{
    cluster::Cluster,
    errors::{Answer, bad_request},
    ndjson,
    request::path,
};
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{empty, object, push_line},
};
use cluster_api_types::Pin;
use cluster_api_types::{Certificate, Endpoints, OwnedPin, Owners, PinOwner, Takedown, TextCache};
use cluster_core::pin;
use cluster_core::{
    PinKey,
    ports::{ClusterApi, cluster_api::ApiError},
};
use futures_util::stream;
use http::{StatusCode, request::Parts};

const MAX_REASON: usize = 1000;

async fn lines<T: serde::Serialize + Send + Unpin + 'static>(all: Vec<T>) -> Answer {
    Ok(ndjson::answer(stream::iter([Ok(all)]), push_line).await)
}

/// A pin with the tenants that keep it.
pub(crate) type WithOwners = (pin::Pin, Vec<PinOwner>);

/// Returns whether a listing is to name owners. A tenant learns nothing about the others.
pub(crate) fn wants_owners(head: &Parts) -> bool {
    caller(head).tenant.is_none() && Query::parse(head.uri.query()).switch("owners") == Some("true")
}

pub(crate) async fn with_owners(
    api: std::sync::Arc<dyn ClusterApi>,
    pins: Vec<pin::Pin>,
    is_wanted: bool,
) -> Result<Vec<WithOwners>, ApiError> {
    let keys = Vec::from_iter(pins.iter().filter(|pin| is_wanted && pin.is_claimed).map(pin::Pin::key));
    let mut found = if keys.is_empty() { Vec::new() } else { api.tenants()?.owners(keys).await? }.into_iter();
    let join = |pin: pin::Pin| {
        let owners = pin.is_claimed.then(|| found.next()).flatten().into_iter().flatten();
        (pin, owners.map(PinOwner::from).collect())
    };
    Ok(pins.into_iter().map(join).collect())
}

pub(crate) fn pin_writer() -> impl FnMut(&WithOwners, &mut Vec<u8>) {
    let mut cache = TextCache::default();
    move |(pin, owners), lines| {
        push_line(&OwnedPin { pin: Pin::from_core(pin, &mut cache), owners: owners.clone() }, lines)
    }
}

pub(crate) async fn list_owners(Cluster(api): Cluster, head: Parts) -> Answer {
    let cids = path::cids_in_query(&head.uri)?;
    let found = api.tenants()?.owners(cids.iter().map(PinKey::from_cid).collect()).await?;
    lines(
        cids.iter()
            .zip(found)
            .map(|(cid, owners)| Owners {
                cid: cid.into(),
                owners: owners.into_iter().map(PinOwner::from).collect(),
            })
            .collect(),
    )
    .await
}

pub(crate) async fn list_denied(Cluster(api): Cluster) -> Answer {
    lines(api.operator()?.denied().into_iter().map(Takedown::from).collect()).await
}

pub(crate) async fn post_denied(Cluster(api): Cluster, head: Parts) -> Answer {
    let (cid, reason) = (
        path::block_cid(&head.uri)?,
        Query::parse(head.uri.query()).get("reason").unwrap_or_default().to_owned(),
    );
    if reason.len() > MAX_REASON {
        return Err(bad_request(format!("a reason has up to {MAX_REASON} bytes")));
    }
    let warnings = api.operator()?.deny(cid, Some(reason), caller(&head)).await?;
    let mut made = api
        .operator()?
        .denied()
        .into_iter()
        .rfind(|row| row.cid == cid.to_string())
        .map(Takedown::from)
        .unwrap_or_default();
    made.warnings = warnings;
    Ok(object(StatusCode::OK, &made))
}

pub(crate) async fn delete_denied(Cluster(api): Cluster, head: Parts) -> Answer {
    api.operator()?.deny(path::block_cid(&head.uri)?, None, caller(&head)).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

/// A POST also ends their backoff.
pub(crate) async fn list_certificates(Cluster(api): Cluster, head: Parts) -> Answer {
    let all = api.names()?.certificates(caller(&head).tenant, !head.method.is_safe()).await;
    lines(all.into_iter().map(Certificate::from).collect()).await
}

pub(crate) async fn get_endpoints(Cluster(api): Cluster) -> Answer {
    let operator = api.operator()?;
    Ok(object(
        StatusCode::OK,
        &Endpoints::from(
            ["restapi", "pinsvcapi", "ipfsproxy"]
                .map(|api| operator.api_url(api).unwrap_or_default().to_owned()),
        ),
    ))
}
