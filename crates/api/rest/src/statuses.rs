//! Statuses of pins, and recovery of failed ones (reference/rest-api.md#statuses).

use crate::{
    errors::{Answer, RestError, bad_request},
    ndjson, pages,
    parameters::{
        CID, CONSISTENCY,
        Kind::{Flag, Text},
        LOCAL, Parameter, SEARCH, in_query,
    },
    ports::{Port, Readable},
    request::{
        paging::Paging,
        path::{parse_cid, pin_key},
        pin_search,
    },
    route::{NEXT_CURSOR, Operation, Own, Permission, Route, get, post},
    tenants::TenantMeant,
};
use axum::extract::Request;
use cluster_api_server::{
    query::Query,
    reply::{Reply, object},
};
use cluster_api_types::{GlobalPinInfo, StatusLines, TextCache, VerbosePinInfo};
use cluster_core::{
    PinKey, PinKindFilter, StatusFilter,
    ports::{StatusApi, cluster_api::GlobalPinStatus},
};
use futures_util::{StreamExt, stream};
use http::{StatusCode, request::Parts};

/// How many CIDs of one request are looked up concurrently.
const LOOKUPS: usize = 16;

const VERBOSE: Parameter = in_query(
    "verbose",
    Flag,
    "Also return the size of each copy, when it was last verified, and how fetches are doing.",
);

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/pins", Permission::READ, Own, list_statuses)
            .operation("listStatuses", "List statuses of pins on the peers")
            .details(
                "It returns [status answers](objects.md#status-answers). `filter` lists \
                 [statuses](objects.md#statuses).",
            )
            .takes(&[
                LOCAL,
                in_query(
                    "filter",
                    Text,
                    "Comma-separated list of statuses. error and queued stand for all statuses of that \
                 kind.",
                ),
                in_query(
                    "cids",
                    Text,
                    "Comma-separated list of CIDs. All other parameters except local are then ignored.",
                ),
                VERBOSE,
            ])
            .takes_group(SEARCH)
            .lines::<VerbosePinInfo>("The statuses.")
            .header(NEXT_CURSOR)
            .fails(&[501]),
        get("/pins/{hash}", Permission::READ, Own, get_status)
            .operation("getStatus", "Get the status of one CID")
            .details("If the CID is not in the pinset, the status is `unpinned`, not a 404.")
            .takes(&[CID, LOCAL, CONSISTENCY, VERBOSE])
            .json::<VerbosePinInfo>("The status.")
            .fails(&[501]),
        post("/pins/{hash}/recover", Permission::PIN, Own, recover_pin)
            .operation("recover", "Retry one CID")
            .details("It returns the status; 404 if `local=true` and the CID is not in the pinset.")
            .takes(&[CID, LOCAL])
            .json::<GlobalPinInfo>("The status of the CID.")
            .fails(&[404]),
        get("/progress/{hash}", Permission::LOGIN, Own, get_progress)
            .operation("getProgress", "Get the status of one CID, without the options of its pin")
            .takes(&[CID, LOCAL, CONSISTENCY, VERBOSE])
            .json::<VerbosePinInfo>("The status.")
            .fails(&[501]),
        post("/pins/recover", Permission::PIN, Own, recover_all)
            .operation("recoverAll", "Retry all failed pins")
            .details("It lists those that were queued again, and those of peers that do not reply.")
            .takes(&[LOCAL])
            .lines::<GlobalPinInfo>("The pins that were queued again."),
    ]
}

pub(crate) async fn get_status(Readable(statuses): Readable<dyn StatusApi>, head: Parts) -> Answer {
    Ok(object(StatusCode::OK, &read_status(&*statuses, &head).await?))
}

/// Whoever may make a change may wait for it, but learns nothing else of the pin.
async fn get_progress(Readable(statuses): Readable<dyn StatusApi>, head: Parts) -> Answer {
    let mut status = read_status(&*statuses, &head).await?;
    let GlobalPinInfo { cid, peer_map, .. } = status.info;
    status.info = GlobalPinInfo { cid, peer_map, ..GlobalPinInfo::default() };
    Ok(object(StatusCode::OK, &status))
}

async fn read_status(statuses: &dyn StatusApi, head: &Parts) -> Result<VerbosePinInfo, RestError> {
    let query = Query::parse(head.uri.query());
    let status = statuses.status(pin_key(&head.uri)?, query.scope()).await?;
    Ok(match is_verbose(&query) || status.shards.is_some() {
        true => VerbosePinInfo::from_core(&status, &mut TextCache::default()),
        false => GlobalPinInfo::from(&status).into(),
    })
}

async fn list_statuses(
    Readable(statuses): Readable<dyn StatusApi>,
    tenant: Result<TenantMeant, RestError>,
    head: Parts,
) -> Answer {
    let query = Query::parse(head.uri.query());
    let scope = query.scope();
    let verbose = is_verbose(&query);
    if let Some(cids) = query.get("cids") {
        let keys: Result<Vec<PinKey>, _> =
            cids.split(',').map(|text| parse_cid(text).map(|cid| PinKey::from_cid(&cid))).collect();
        let look_up = move |key: PinKey| {
            let statuses = statuses.clone();
            async move { statuses.status(key, scope).await.map(|status| vec![status]) }
        };
        let pages = stream::iter(keys?).map(look_up).buffer_unordered(LOOKUPS);
        return Ok(ndjson::answer(pages, writer(verbose)).await);
    }
    let (filter, unknown) = StatusFilter::parse(query.get("filter").unwrap_or_default());
    if !unknown.is_empty() && filter.is_all() {
        return Err(bad_request("invalid filter value"));
    }
    let search = pin_search::of_request(tenant?, &head, PinKindFilter::ALL)?;
    if search.is_all() && !Paging::is_requested(&query) {
        return Ok(ndjson::answer(statuses.status_all(filter, scope), writer(verbose)).await);
    }
    let digest = search.digest(&format!("{filter:?} {scope:?}"));
    let read = move |after, limit| {
        let statuses = statuses.clone();
        let search = search.clone();
        async move {
            let found = statuses.search_statuses(search, filter, scope, after, limit).await;
            found.map(|found| (found.statuses, found.next))
        }
    };
    pages::answer(&query, digest, read, writer(verbose)).await
}

pub(crate) async fn recover_pin(Port(statuses): Port<dyn StatusApi>, request: Request) -> Answer {
    let scope = Query::parse(request.uri().query()).scope();
    let status = statuses.recover(pin_key(request.uri())?, scope).await?;
    Ok(object(StatusCode::OK, &GlobalPinInfo::from(&status)))
}

async fn recover_all(Port(statuses): Port<dyn StatusApi>, request: Request) -> Reply {
    let scope = Query::parse(request.uri().query()).scope();
    ndjson::answer(statuses.recover_all(scope), writer(false)).await
}

/// Returns a closure that appends a status to a buffer as one line of JSON.
fn writer(verbose: bool) -> impl FnMut(&GlobalPinStatus, &mut Vec<u8>) + Send + 'static {
    let mut writer = StatusLines::default();
    let mut cache = TextCache::default();
    move |status, lines| match verbose || status.shards.is_some() {
        true => VerbosePinInfo::from_core(status, &mut cache).push_line(lines),
        false => writer.push(status, lines),
    }
}

fn is_verbose(query: &Query<'_>) -> bool {
    query.get("verbose") == Some("true")
}
