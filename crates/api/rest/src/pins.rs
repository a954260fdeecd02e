//! Pins: adding, removing, finding and listing them (reference/rest-api.md#pins).

use crate::{
    errors::{Answer, RestError, bad_request},
    ndjson,
    owners::{Keys, OwnerLookup, pin_writer},
    pages,
    parameters::{
        CID, CONSISTENCY, EXPIRE_AT, EXPIRE_IN, Group, IF_MATCH,
        Kind::{Flag, Text},
        METADATA, ORIGINS, OWNERS, PIN_NAME, Parameter, REPLICATION, REPLICATION_MAX, REPLICATION_MIN,
        REPORT_DROPPED, SEARCH, SHARD_SIZE, USER_ALLOCATIONS, WHOLE_PATH, in_header, in_path, in_query,
    },
    ports::{Port, Readable},
    request::{
        conditions::{Conditions, etag_header},
        paging::Paging,
        path, pin_search,
    },
    route::{ETAG, NEXT_CURSOR, Operation, Own, Permission, Route, Shared, delete, get, post},
    tenants::TenantMeant,
};
use axum::extract::Request;
use cluster_api_server::{
    admission::auth::caller,
    pin_options,
    query::Query,
    reply::{Reply, object},
    upload::query::switch,
};
use cluster_api_types::{OwnedPin, Pin, Resolved, StoredPin};
use cluster_core::{
    Cid, PinKey, PinKindFilter, parse_cid,
    ports::{
        PinApi, PinsetApi, ShardApi, TenantApi,
        cluster_api::{self, ApiError, IpfsPath, PinRequest},
        consensus::{Etag, Precondition},
    },
};
use cluster_runtime::now;
use futures_util::TryStreamExt;
use http::{StatusCode, header, request::Parts};

const PATH: Parameter = in_path("path", Text, "A CID or name, and a path below it.");
const IDEMPOTENCY_KEY: Parameter = in_header(
    "Idempotency-Key",
    Text,
    "1 to 255 ASCII characters. A repeated request with the same key takes effect only once.",
);
const PIN_OPTIONS: Group = (
    "[pin options](#pin-options-in-the-query)",
    &[
        REPORT_DROPPED,
        PIN_NAME,
        in_query("mode", Text, "Unknown values mean recursive."),
        REPLICATION,
        REPLICATION_MIN,
        REPLICATION_MAX,
        in_query("shard", Flag, "Whether the content is kept as shards. Without it, a pin keeps its form."),
        SHARD_SIZE,
        USER_ALLOCATIONS,
        EXPIRE_AT,
        EXPIRE_IN,
        METADATA,
        in_query("pin-update", Text, "An existing pin whose options and allocations are copied."),
        ORIGINS,
        IF_MATCH,
        in_header("If-None-Match", Text, "With the value *, make the change only if the CID is not pinned."),
        IDEMPOTENCY_KEY,
    ],
);

pub(crate) fn routes() -> Vec<Route> {
    let as_pin = |target, route: Route| {
        let route = route.takes(&[target]).takes_group(PIN_OPTIONS);
        route.json::<StoredPin>("The pin. It is stored durably.").header(ETAG).fails(&[404, 412, 422, 501])
    };
    let as_unpin = |target, route: Route| {
        let route = route.takes(&[
            target,
            in_query(
                "force",
                Text,
                "With the exact value \"true\" and the scope admin, the pins of tenants on this CID \
                 end too.",
            ),
            IF_MATCH,
            IDEMPOTENCY_KEY,
        ]);
        route.json::<Pin>("The removed pin.").fails(&[404, 412, 422, 501])
    };
    vec![
        get("/allocations", Permission::READ, Own, list_allocations)
            .operation("listAllocations", "List the pinset")
            .details(
                "`filter` lists [pin types](objects.md#pins). With `at-once=true`, it returns an \
                 [export](tenants.md#exports): the pinset as it was at one moment.",
            )
            .takes(&[
                in_query(
                    "filter",
                    Text,
                    "Comma-separated list of pin types: pin, meta-pin, clusterdag-pin, shard-pin, all.",
                ),
                in_query(
                    "at-once",
                    Text,
                    "With the exact value \"true\", the answer is an export: a consistent snapshot of the \
                 pinset, in which derived pins are marked.",
                ),
                OWNERS,
            ])
            .takes_group(SEARCH)
            .lines::<OwnedPin>("The pins; without limit and cursor, all of them.")
            .header(NEXT_CURSOR)
            .fails(&[501]),
        get("/allocations/{hash}", Permission::READ, Own, get_allocation)
            .operation("getAllocation", "Get one entry of the pinset")
            .details(
                "Its [tag](#conditions) is in the header `ETag`. With `own=true`, it returns only the \
                 caller's [claim](tenants.md#claims).",
            )
            .takes(&[
                CID,
                CONSISTENCY,
                in_query(
                    "own",
                    Text,
                    "With \"true\", the pin as the caller has requested it, without what other claims \
                 add.",
                ),
            ])
            .json::<Pin>("The pin.")
            .header(ETAG)
            .fails(&[404, 501]),
        as_pin(CID, post("/pins/{hash}", Permission::PIN, Own, post_pin).operation("pin", "Pin a CID"))
            .details(
                "It replaces an existing pin, and returns the stored [pin](objects.md#pins) with its \
                 [tag](#conditions) in the header `ETag`.",
            ),
        as_unpin(
            CID,
            delete("/pins/{hash}", Permission::UNPIN, Own, delete_pin).operation("unpin", "Remove a pin"),
        )
        .details(
            "It returns the pin as it was. `force=true` also ends the [claims of \
                 tenants](tenants.md#claims).",
        ),
        as_pin(
            PATH,
            post("/pins/ipfs/{*path}", Permission::PIN, Own, post_path)
                .operation("pinIpfsPath", "Pin the content at a path under /ipfs"),
        ),
        as_pin(
            PATH,
            post("/pins/ipns/{*path}", Permission::PIN, Own, post_path)
                .operation("pinIpnsPath", "Pin the content at a path under /ipns"),
        ),
        as_pin(
            PATH,
            post("/pins/ipld/{*path}", Permission::PIN, Own, post_path)
                .operation("pinIpldPath", "Pin the content at a path under /ipld"),
        ),
        as_unpin(
            PATH,
            delete("/pins/ipfs/{*path}", Permission::UNPIN, Own, delete_path)
                .operation("unpinIpfsPath", "Remove the pin of the content at a path under /ipfs"),
        ),
        as_unpin(
            PATH,
            delete("/pins/ipns/{*path}", Permission::UNPIN, Own, delete_path)
                .operation("unpinIpnsPath", "Remove the pin of the content at a path under /ipns"),
        ),
        as_unpin(
            PATH,
            delete("/pins/ipld/{*path}", Permission::UNPIN, Own, delete_path)
                .operation("unpinIpldPath", "Remove the pin of the content at a path under /ipld"),
        ),
        get("/resolve", Permission::READ, Shared, get_resolved)
            .operation("resolve", "Find the CID at the end of a path")
            .takes(&[WHOLE_PATH])
            .json::<Resolved>("The CID."),
    ]
}

/// Only `force` needs it.
type Tenants = Result<Port<dyn TenantApi>, RestError>;

/// Only `shard` needs it.
type Shards = Result<Port<dyn ShardApi>, RestError>;

async fn post_pin(
    Port(pins): Port<dyn PinApi>,
    Port(pinset): Port<dyn PinsetApi>,
    shards: Shards,
    head: Parts,
) -> Answer {
    pin((&*pins, shards), &*pinset, path::cid(&head.uri)?, &head).await
}

async fn post_path(
    Port(pins): Port<dyn PinApi>,
    Port(pinset): Port<dyn PinsetApi>,
    shards: Shards,
    head: Parts,
) -> Answer {
    pin((&*pins, shards), &*pinset, resolved(&*pins, &head).await?, &head).await
}

pub(crate) async fn delete_pin(Port(pins): Port<dyn PinApi>, tenants: Tenants, head: Parts) -> Answer {
    unpin(&*pins, tenants, path::cid(&head.uri)?, &head).await
}

pub(crate) async fn delete_path(Port(pins): Port<dyn PinApi>, tenants: Tenants, head: Parts) -> Answer {
    unpin(&*pins, tenants, resolved(&*pins, &head).await?, &head).await
}

async fn list_allocations(
    Readable(pinset): Readable<dyn PinsetApi>,
    owners: OwnerLookup,
    tenant: TenantMeant,
    head: Parts,
) -> Answer {
    let query = Query::parse(head.uri.query());
    let (filter, unknown) = PinKindFilter::parse(query.get("filter").unwrap_or_default());
    if !unknown.is_empty() && filter.is_only_bad() {
        return Err(bad_request("invalid filter value"));
    }
    let search = pin_search::of_request(tenant, &head, filter)?;
    let write = pin_writer(Keys::asked_by(&head));
    if search.is_all() && !Paging::is_requested(&query) {
        let at_once = query.switch("at-once") == Some("true");
        let pins = if at_once { pinset.pinset_at_once(filter) } else { pinset.allocations(filter) };
        return Ok(
            ndjson::answer(Box::pin(pins.and_then(move |page| owners.clone().add_to(page))), write).await
        );
    }
    let digest = search.digest("");
    let read = move |after, limit| {
        let pinset = pinset.clone();
        let owners = owners.clone();
        let search = search.clone();
        async move {
            let found = pinset.search_pins(search, after, limit).await?;
            Ok((owners.add_to(found.pins).await?, found.next))
        }
    };
    pages::answer(&query, digest, read, write).await
}

async fn get_allocation(Readable(pinset): Readable<dyn PinsetApi>, request: Request) -> Answer {
    let key = path::pin_key(request.uri())?;
    let is_own = Query::parse(request.uri().query()).get("own") == Some("true");
    let (pin, etag) = if is_own { pinset.own_pin(key) } else { pinset.allocation(key) }.await?;
    Ok(tagged(&Pin::from(&pin), &etag))
}

async fn pin(
    (pins, shards): (&dyn PinApi, Shards),
    pinset: &dyn PinsetApi,
    cid: Cid,
    head: &Parts,
) -> Answer {
    let query = Query::parse(head.uri.query());
    let (pin, expires_in) = pin_options::pin(cid, &query, now()).map_err(bad_request)?;
    let Conditions { precondition, request_id } = Conditions::parse(&head.headers).map_err(bad_request)?;
    let request = PinRequest { pin, expires_in, precondition, request_id, replaces: None, by: caller(head) };
    let asks = head.headers.contains_key(StoredPin::HEADER);
    let (pin, etag, dropped) = match (switch(&query, "shard").map_err(bad_request)?, shards) {
        (Some(is_sharded), Ok(Port(shards))) => {
            replace(|it| shards.pin_as(it, is_sharded), pinset, request, asks).await?
        }
        (Some(true), Err(unsupported)) => return Err(unsupported),
        _ => replace(|it| pins.pin(it), pinset, request, asks).await?,
    };
    let mut wire = Pin::from(&pin);
    // Empty metadata is `{}` in this response, but `null` in all others
    // (reference/rest-api.md#pin-options-in-the-query).
    wire.options.metadata.get_or_insert_default();
    Ok(tagged(&StoredPin { pin: wire, dropped }, &etag))
}

/// Pins. Also returns what an earlier pin of the CID has lost, if the client `asks`: that costs a read of the store.
pub(crate) async fn replace<'a>(
    store: impl FnOnce(PinRequest) -> cluster_api::Answer<'a, (cluster_core::Pin, Etag)>,
    pinset: &dyn PinsetApi,
    request: PinRequest,
    asks: bool,
) -> Result<(cluster_core::Pin, Etag, Vec<String>), ApiError> {
    let before = match asks {
        true => pinset
            .own_pin(request.pin.key())
            .await
            .ok()
            .map(|(before, _)| (before, request.pin.options.clone())),
        false => None,
    };
    let (pin, etag) = store(request).await?;
    let dropped = before.map(|(before, asked)| before.dropped_by(&asked, &pin.options));
    Ok((pin, etag, dropped.unwrap_or_default()))
}

async fn get_resolved(Port(pins): Port<dyn PinApi>, head: Parts) -> Answer {
    let path = parse_path(Query::parse(head.uri.query()).get("path").unwrap_or_default())?;
    Ok(object(StatusCode::OK, &Resolved { cid: (&pins.resolve(path).await?).into() }))
}

fn parse_path(text: &str) -> Result<IpfsPath, RestError> {
    IpfsPath::parse(text).map_err(|error| bad_request(format!("error parsing path: {error}")))
}

async fn unpin(pins: &dyn PinApi, tenants: Tenants, cid: Cid, head: &Parts) -> Answer {
    let Conditions { precondition, request_id } = Conditions::parse(&head.headers).map_err(bad_request)?;
    let key = PinKey::from_cid(&cid);
    let by = caller(head);
    let pin = match Query::parse(head.uri.query()).get("force") {
        Some("true") if precondition != Precondition::None => {
            return Err(bad_request("force takes no precondition"));
        }
        Some("true") => tenants?.0.unpin_by_force(key, by).await?,
        _ => pins.unpin(key, precondition, request_id, by).await?,
    };
    Ok(object(StatusCode::OK, &Pin::from(&pin)))
}

/// Resolves the IPFS path in the request URL to a CID.
async fn resolved(pins: &dyn PinApi, head: &Parts) -> Result<Cid, RestError> {
    let text = path::below_first(&head.uri)?;
    // Allocation-free fast path for the common case, a plain `/ipfs/<cid>`.
    if let Some(cid) = text.strip_prefix("/ipfs/").and_then(|root| parse_cid(root).ok()) {
        return Ok(cid);
    }
    let path = parse_path(&text)?;
    match path.as_cid() {
        Some(cid) => Ok(cid),
        None => Ok(pins.resolve(path).await?),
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
