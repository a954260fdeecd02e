//! Removed pins, and their restoration (reference/copies.md#restoring-pins).

use crate::{
    errors::Answer,
    ndjson,
    parameters::{CID, ROOTS, SINCE, TENANT},
    ports::Port,
    request::{path, time::time},
    route::{Operation, Own, Permission, Route, Shared, get, post},
    tenants::TenantMeant,
};
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{object, push_line},
};
use cluster_api_types::{ContentPresence, Pin, RemovedPin};
use cluster_core::{PinKey, access::Scopes, pinset::removed::Removed, ports::RestoreApi};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/removed", Permission::READ, Own, list_removed)
            .operation("listRemoved", "List the pins that can be restored")
            .details("See [restoring pins](copies.md#restoring-pins).")
            .takes(&[SINCE, TENANT])
            .lines::<RemovedPin>("The pins.")
            .fails(&[404, 412]),
        post("/removed/{hash}/restore", Permission::PIN, Own, restore_pin)
            .operation("restore", "Restore a removed pin")
            .takes(&[CID, TENANT])
            .json::<Pin>("The pin.")
            .fails(&[404, 412]),
        get("/presence", Permission::AnyOf(Scopes::READ | Scopes::PIN), Shared, list_presence)
            .operation("listPresence", "Look whether the content of pins is still there")
            .takes(&[ROOTS])
            .lines::<ContentPresence>("One line for each CID, in their order."),
    ]
}

async fn list_removed(
    Port(restores): Port<dyn RestoreApi>,
    TenantMeant(tenant): TenantMeant,
    head: Parts,
) -> Answer {
    let since = time(&Query::parse(head.uri.query()), "since")?.unwrap_or(0);
    let is_of_one_tenant = tenant.is_some();
    let describe = move |removed: &Removed| {
        let mut described = RemovedPin::from(removed);
        if is_of_one_tenant {
            described.tenant.clear();
        }
        described
    };
    let pages = restores
        .removed(tenant)
        .map_ok(move |page| page.iter().filter(|removed| removed.at.0 >= since).map(describe).collect());
    Ok(ndjson::answer(pages.boxed(), push_line).await)
}

async fn list_presence(Port(restores): Port<dyn RestoreApi>, head: Parts) -> Answer {
    let cids = path::cids_in_query(&head.uri)?;
    let found = restores.presence(cids.iter().map(PinKey::from_cid).collect()).await?;
    let lines =
        cids.iter().zip(found).map(|(cid, found)| ContentPresence { cid: cid.into(), content: found.into() });
    Ok(ndjson::answer(stream::iter([Ok(Vec::from_iter(lines))]), push_line).await)
}

async fn restore_pin(
    Port(restores): Port<dyn RestoreApi>,
    TenantMeant(tenant): TenantMeant,
    head: Parts,
) -> Answer {
    let mut by = caller(&head);
    if by.tenant.is_none() {
        by.acts_for.clone_from(&tenant);
        by.tenant = tenant;
    }
    let pin = restores.restore(path::pin_key(&head.uri)?, by).await?;
    Ok(object(StatusCode::OK, &Pin::from(&pin)))
}
