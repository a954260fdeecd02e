//! Pins: adding, removing, finding and listing them (reference/rest-api.md#pins).

use crate::hosting;
use crate::{
    cluster::Cluster,
    consistency::Readable,
    errors::{Answer, RestError, bad_request},
    ndjson, pages,
    request::{
        conditions::{Conditions, etag_header},
        paging::Paging,
        path, pin_search,
    },
};
use axum::extract::Request;
use cluster_api_server::{
    admission::auth::caller,
    pin_options,
    query::Query,
    reply::{Reply, object},
};
use cluster_api_types::{Pin, Resolved, StoredPin};
use cluster_core::{
    Cid, PinKey, PinKindFilter, parse_cid,
    ports::{
        ClusterApi,
        cluster_api::{ApiError, IpfsPath, PinRequest},
        consensus::{Etag, Precondition},
    },
};
use cluster_runtime::now;
use futures_util::TryStreamExt;
use http::{StatusCode, header, request::Parts};

pub(crate) async fn post_pin(Cluster(api): Cluster, request: Request) -> Answer {
    let (head, _) = request.into_parts();
    pin(&*api, path::cid(&head.uri)?, &head).await
}

pub(crate) async fn post_path(Cluster(api): Cluster, request: Request) -> Answer {
    let (head, _) = request.into_parts();
    pin(&*api, resolved(&*api, &head).await?, &head).await
}

pub(crate) async fn delete_pin(Cluster(api): Cluster, request: Request) -> Answer {
    let (head, _) = request.into_parts();
    unpin(&*api, path::cid(&head.uri)?, &head).await
}

pub(crate) async fn delete_path(Cluster(api): Cluster, request: Request) -> Answer {
    let (head, _) = request.into_parts();
    unpin(&*api, resolved(&*api, &head).await?, &head).await
}

pub(crate) async fn list_allocations(Readable(api): Readable, head: http::request::Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let (filter, unknown) = PinKindFilter::parse(query.get("filter").unwrap_or_default());
    if !unknown.is_empty() && filter.is_only_bad() {
        return Err(bad_request("invalid filter value"));
    }
    let (search, write, wants_owners) =
        (pin_search::of_request(&*api, &head, filter)?, hosting::pin_writer(), hosting::wants_owners(&head));
    if search.is_all() && !Paging::is_requested(&query) {
        let at_once = query.switch("at-once") == Some("true");
        let pins = if at_once { api.pinset_at_once(filter) } else { api.allocations(filter) };
        return Ok(ndjson::answer(
            Box::pin(pins.and_then(move |page| hosting::with_owners(api.clone(), page, wants_owners))),
            write,
        )
        .await);
    }
    let digest = search.digest("");
    let read = move |after, limit| {
        let (api, search) = (api.clone(), search.clone());
        async move {
            let found = api.search_pins(search, after, limit).await?;
            Ok((hosting::with_owners(api, found.pins, wants_owners).await?, found.next))
        }
    };
    pages::answer(&query, digest, read, write).await
}

pub(crate) async fn get_allocation(Readable(api): Readable, request: Request) -> Answer {
    let (key, is_own) =
        (path::pin_key(request.uri())?, Query::parse(request.uri().query()).get("own") == Some("true"));
    let (pin, etag) = if is_own { api.own_pin(key) } else { api.allocation(key) }.await?;
    Ok(tagged(&Pin::from(&pin), &etag))
}

async fn pin(api: &dyn ClusterApi, cid: Cid, head: &Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let (pin, expires_in) = pin_options::pin(cid, &query, now()).map_err(bad_request)?;
    let Conditions { precondition, request_id } = Conditions::parse(&head.headers).map_err(bad_request)?;
    let request = PinRequest { pin, expires_in, precondition, request_id, replaces: None, by: caller(head) };
    let (pin, etag, dropped) = replace(api, request, head.headers.contains_key(StoredPin::HEADER)).await?;
    let mut wire = Pin::from(&pin);
    // Empty metadata is `{}` in this response, but `null` in all others
    // (reference/rest-api.md#pin-options-in-the-query).
    wire.options.metadata.get_or_insert_default();
    Ok(tagged(&StoredPin { pin: wire, dropped }, &etag))
}

/// Pins. Also returns what an earlier pin of the CID has lost, if the client `asks`: that costs a read of the store.
pub(crate) async fn replace(
    api: &dyn ClusterApi,
    request: PinRequest,
    asks: bool,
) -> Result<(cluster_core::Pin, Etag, Vec<String>), ApiError> {
    let before = match asks {
        true => {
            api.own_pin(request.pin.key()).await.ok().map(|(before, _)| (before, request.pin.options.clone()))
        }
        false => None,
    };
    let (pin, etag) = api.pin(request).await?;
    let dropped = before.map(|(before, asked)| before.dropped_by(&asked, &pin.options));
    Ok((pin, etag, dropped.unwrap_or_default()))
}

pub(crate) async fn get_resolved(Cluster(api): Cluster, head: Parts) -> Answer {
    let path = parse_path(Query::parse(head.uri.query()).get("path").unwrap_or_default())?;
    Ok(object(StatusCode::OK, &Resolved { cid: (&api.resolve(path).await?).into() }))
}

fn parse_path(text: &str) -> Result<IpfsPath, RestError> {
    IpfsPath::parse(text).map_err(|error| bad_request(format!("error parsing path: {error}")))
}

async fn unpin(api: &dyn ClusterApi, cid: Cid, head: &Parts) -> Answer {
    let Conditions { precondition, request_id } = Conditions::parse(&head.headers).map_err(bad_request)?;
    let (key, by) = (PinKey::from_cid(&cid), caller(head));
    let pin = match Query::parse(head.uri.query()).get("force") {
        Some("true") if precondition != Precondition::None => {
            return Err(bad_request("force takes no precondition"));
        }
        Some("true") => api.tenants()?.unpin_by_force(key, by).await?,
        _ => api.unpin(key, precondition, request_id, by).await?,
    };
    Ok(object(StatusCode::OK, &Pin::from(&pin)))
}

/// Resolves the IPFS path in the request URL to a CID.
async fn resolved(api: &dyn ClusterApi, head: &Parts) -> Result<Cid, RestError> {
    let text = path::below_first(&head.uri)?;
    // Allocation-free fast path for the common case, a plain `/ipfs/<cid>`.
    if let Some(cid) = text.strip_prefix("/ipfs/").and_then(|root| parse_cid(root).ok()) {
        return Ok(cid);
    }
    let path = parse_path(&text)?;
    match path.as_cid() {
        Some(cid) => Ok(cid),
        None => Ok(api.resolve(path).await?),
    }
}

/// Responds with a pin and its `ETag` header.
pub(crate) fn tagged(pin: &impl serde::Serialize, etag: &Etag) -> Reply {
    let mut reply = object(StatusCode::OK, pin);
    if let Some(tag) = etag_header(etag) {
        reply.headers_mut().insert(header::ETAG, tag);
    }
    reply
}
