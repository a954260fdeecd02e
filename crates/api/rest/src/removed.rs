//! Removed pins, and their restoration (reference/copies.md#restoring-pins).

use crate::{
    errors::Answer,
    ndjson,
    parameters::{CID, ROOTS, SINCE},
    ports::Port,
    request::{path, time::time},
    route::{Operation, Own, Permission, Route, Shared, get, post},
};
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{object, push_line},
};
use cluster_api_types::{ContentPresence, Pin, RemovedPin};
use cluster_core::{PinKey, access::Scopes, ports::RestoreApi};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/removed", Permission::READ, Own, list_removed)
            .operation("listRemoved", "List the pins that can be restored")
            .details("See [restoring pins](copies.md#restoring-pins).")
            .takes(&[SINCE])
            .lines::<RemovedPin>("The pins.")
            .fails(&[404, 412]),
        post("/removed/{hash}/restore", Permission::PIN, Own, restore_pin)
            .operation("restore", "Restore a removed pin")
            .takes(&[CID])
            .json::<Pin>("The pin.")
            .fails(&[404, 412]),
        get("/presence", Permission::AnyOf(Scopes::READ | Scopes::PIN), Shared, list_presence)
            .operation("listPresence", "Look whether the content of pins is still there")
            .takes(&[ROOTS])
            .lines::<ContentPresence>("One line for each CID, in their order."),
    ]
}

async fn list_removed(Port(restores): Port<dyn RestoreApi>, head: Parts) -> Answer {
    let since = time(&Query::parse(head.uri.query()), "since")?.unwrap_or(0);
    let pages = restores.removed(caller(&head).tenant).map_ok(move |page| {
        page.iter().filter(|removed| removed.at.0 >= since).map(RemovedPin::from).collect()
    });
    Ok(ndjson::answer(pages.boxed(), push_line).await)
}

async fn list_presence(Port(restores): Port<dyn RestoreApi>, head: Parts) -> Answer {
    let cids = path::cids_in_query(&head.uri)?;
    let found = restores.presence(cids.iter().map(PinKey::from_cid).collect()).await?;
    let lines =
        cids.iter().zip(found).map(|(cid, found)| ContentPresence { cid: cid.into(), content: found.into() });
    Ok(ndjson::answer(stream::iter([Ok(Vec::from_iter(lines))]), push_line).await)
}

async fn restore_pin(Port(restores): Port<dyn RestoreApi>, head: Parts) -> Answer {
    let pin = restores.restore(path::pin_key(&head.uri)?, caller(&head)).await?;
    Ok(object(StatusCode::OK, &Pin::from(&pin)))
}
