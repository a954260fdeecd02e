//! Statuses of pins, and recovery of failed ones (reference/rest-api.md#statuses).

use crate::{
    cluster::Cluster,
    consistency::Readable,
    errors::{Answer, bad_request},
    ndjson, pages,
    request::{
        paging::Paging,
        path::{parse_cid, pin_key},
        pin_search,
    },
};
use axum::extract::Request;
use cluster_api_server::{
    query::Query,
    reply::{Reply, object, push_line},
};
use cluster_api_types::{GlobalPinInfo, StatusLines, TextCache};
use cluster_core::{PinKey, PinKindFilter, StatusFilter, ports::cluster_api::GlobalPinStatus};
use futures_util::{StreamExt, stream};
use http::StatusCode;

/// How many CIDs of one request are looked up concurrently.
const LOOKUPS: usize = 16;

pub(crate) async fn get_status(Readable(api): Readable, request: Request) -> Answer {
    let query = Query::parse(request.uri().query());
    let status = api.status(pin_key(request.uri())?, query.scope()).await?;
    let convert = if is_verbose(&query) { GlobalPinInfo::verbose } else { GlobalPinInfo::from_core };
    Ok(object(StatusCode::OK, &convert(&status, &mut TextCache::default())))
}

/// Whoever may make a change may wait for it, but learns nothing else of the pin.
pub(crate) async fn get_progress(Readable(api): Readable, request: Request) -> Answer {
    let status = api.status(pin_key(request.uri())?, Query::parse(request.uri().query()).scope()).await?;
    let GlobalPinInfo { cid, peer_map, .. } = GlobalPinInfo::from(&status);
    Ok(object(StatusCode::OK, &GlobalPinInfo { cid, peer_map, ..GlobalPinInfo::default() }))
}

pub(crate) async fn list_statuses(Readable(api): Readable, head: http::request::Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let (scope, verbose) = (query.scope(), is_verbose(&query));
    if let Some(cids) = query.get("cids") {
        let keys: Result<Vec<PinKey>, _> =
            cids.split(',').map(|text| parse_cid(text).map(|cid| PinKey::from_cid(&cid))).collect();
        let look_up = move |key: PinKey| {
            let api = api.clone();
            async move { api.status(key, scope).await.map(|status| vec![status]) }
        };
        let pages = stream::iter(keys?).map(look_up).buffer_unordered(LOOKUPS);
        return Ok(ndjson::answer(pages, writer(verbose)).await);
    }
    let (filter, unknown) = StatusFilter::parse(query.get("filter").unwrap_or_default());
    if !unknown.is_empty() && filter.is_all() {
        return Err(bad_request("invalid filter value"));
    }
    let search = pin_search::of_request(&*api, &head, PinKindFilter::ALL)?;
    if search.is_all() && !Paging::is_requested(&query) {
        return Ok(ndjson::answer(api.status_all(filter, scope), writer(verbose)).await);
    }
    let digest = search.digest(&format!("{filter:?} {scope:?}"));
    let read = move |after, limit| {
        let (api, search) = (api.clone(), search.clone());
        async move {
            let found = api.search_statuses(search, filter, scope, after, limit).await;
            found.map(|found| (found.statuses, found.next))
        }
    };
    pages::answer(&query, digest, read, writer(verbose)).await
}

pub(crate) async fn recover_pin(Cluster(api): Cluster, request: Request) -> Answer {
    let scope = Query::parse(request.uri().query()).scope();
    let status = api.recover(pin_key(request.uri())?, scope).await?;
    Ok(object(StatusCode::OK, &GlobalPinInfo::from(&status)))
}

pub(crate) async fn recover_all(Cluster(api): Cluster, request: Request) -> Reply {
    let scope = Query::parse(request.uri().query()).scope();
    ndjson::answer(api.recover_all(scope), writer(false)).await
}

/// Returns a closure that appends a status to a buffer as one line of JSON.
fn writer(verbose: bool) -> impl FnMut(&GlobalPinStatus, &mut Vec<u8>) + Send + 'static {
    let (mut writer, mut cache) = (StatusLines::default(), TextCache::default());
    move |status, lines| match verbose {
        true => push_line(&GlobalPinInfo::verbose(status, &mut cache), lines),
        false => writer.push(status, lines),
    }
}

fn is_verbose(query: &Query<'_>) -> bool {
    query.get("verbose") == Some("true")
}
