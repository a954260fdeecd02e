//! Owners of pins, takedowns, certificates and public URLs (reference/rest-api.md#hosting).

use crate::{
    errors::{Answer, bad_request},
    ndjson,
    parameters::{CID, Kind::Text, ROOTS, in_query},
    ports::Port,
    request::path,
    route::{Operation, Own, Permission, Refused, Route, delete, get, post},
};
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{empty, object, push_line},
};
use cluster_api_types::{Certificate, Endpoints, Owners, PinOwner, Takedown};
use cluster_core::{
    PinKey,
    ports::{EndpointApi, NameApi, TakedownApi, TenantApi},
};
use futures_util::stream;
use http::{StatusCode, request::Parts};

const MAX_REASON: usize = 1000;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/certificates", Permission::READ, Own, list_certificates)
            .operation("listCertificates", "List the certificates for HTTPS")
            .details(
                "Each [certificate](https.md#failures) has `name`, `expires`, `next_order`, `error` \
                 and `remedy`. A tenant gets those of its domains.",
            )
            .lines::<Certificate>("For a tenant, those of its domains."),
        get("/endpoints", Permission::LOGIN, Own, get_endpoints)
            .operation("getEndpoints", "Get the public URLs of the APIs")
            .details("It names those that have HTTPS: `rest`, `pinning`, `proxy`.")
            .json::<Endpoints>("The URLs."),
        post("/certificates/retry", Permission::ADMIN, Refused, list_certificates)
            .operation("retryCertificates", "Order the failing certificates at once")
            .details("It ends their backoff, and lists them.")
            .lines::<Certificate>("Their state before that."),
        get("/denied", Permission::READ, Refused, list_denied)
            .operation("listDenied", "List what is taken down")
            .details("Each [takedown](takedowns.md) has `cid`, `reason`, `by` and `time`.")
            .lines::<Takedown>("The oldest first."),
        post("/denied/{hash}", Permission::ADMIN, Refused, post_denied)
            .operation("deny", "Take a CID down on all peers")
            .details("The answer's `warnings` name the peers that may still serve it.")
            .takes(&[CID, in_query("reason", Text, "Why, for the list and the audit log.")])
            .json::<Takedown>("The takedown.")
            .fails(&[412]),
        delete("/denied/{hash}", Permission::ADMIN, Refused, delete_denied)
            .operation("allow", "Undo a takedown")
            .takes(&[CID])
            .nothing("Done.")
            .fails(&[404, 412]),
        get("/owners", Permission::READ, Refused, list_owners)
            .operation("listOwners", "List the tenants that keep some CIDs")
            .details("Each line has `cid` and `owners`.")
            .takes(&[ROOTS])
            .lines::<Owners>("One line for each CID, in their order."),
    ]
}

pub(crate) async fn lines<T: serde::Serialize + Send + Unpin + 'static>(all: Vec<T>) -> Answer {
    Ok(ndjson::answer(stream::iter([Ok(all)]), push_line).await)
}

async fn list_owners(Port(tenants): Port<dyn TenantApi>, head: Parts) -> Answer {
    let cids = path::cids_in_query(&head.uri)?;
    let found = tenants.owners(cids.iter().map(PinKey::from_cid).collect()).await?;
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

async fn list_denied(Port(takedowns): Port<dyn TakedownApi>) -> Answer {
    lines(takedowns.list().into_iter().map(Takedown::from).collect()).await
}

async fn post_denied(Port(takedowns): Port<dyn TakedownApi>, head: Parts) -> Answer {
    let cid = path::block_cid(&head.uri)?;
    let reason = Query::parse(head.uri.query()).get("reason").unwrap_or_default().to_owned();
    if reason.len() > MAX_REASON {
        return Err(bad_request(format!("a reason has up to {MAX_REASON} bytes")));
    }
    let warnings = takedowns.deny(cid, Some(reason), caller(&head)).await?;
    let mut made = takedowns
        .list()
        .into_iter()
        .rfind(|row| row.cid == cid.to_string())
        .map(Takedown::from)
        .unwrap_or_default();
    made.warnings = warnings;
    Ok(object(StatusCode::OK, &made))
}

async fn delete_denied(Port(takedowns): Port<dyn TakedownApi>, head: Parts) -> Answer {
    takedowns.deny(path::block_cid(&head.uri)?, None, caller(&head)).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

/// A POST also ends their backoff.
async fn list_certificates(Port(names): Port<dyn NameApi>, head: Parts) -> Answer {
    let all = names.certificates(caller(&head).tenant, !head.method.is_safe()).await;
    lines(all.into_iter().map(Certificate::from).collect()).await
}

async fn get_endpoints(Port(endpoints): Port<dyn EndpointApi>) -> Answer {
    Ok(object(
        StatusCode::OK,
        &Endpoints::from(
            ["restapi", "pinsvcapi", "ipfsproxy"]
                .map(|api| endpoints.api_url(api).unwrap_or_default().to_owned()),
        ),
    ))
}
