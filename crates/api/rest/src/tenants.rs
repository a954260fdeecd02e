//! Tenants and their usage (reference/rest-api.md#tenants).

use crate::{
    errors::{Answer, RestError, bad_request},
    ndjson,
    parameters::{
        Kind::{OneOf, Text},
        Parameter, TENANT, TENANT_NAME, in_query,
    },
    ports::{Port, State},
    request::path,
    route::{Operation, Own, Permission, Refused, Route, Whole, body_of, delete, get, patch, post},
};
use axum::{body::Body, extract::FromRequestParts};
use bytes::Bytes;
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{Reply, empty, object, push_line},
};
use cluster_api_types::{DayUsage, Tenant, TenantEdit, Timestamp, json};
use cluster_core::{
    claims::{Owner, TenantName},
    ports::{BoxStream, TenantApi, cluster_api::ApiError, tenant_api::Edit},
    tenant::Day,
};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{HeaderValue, StatusCode, header, request::Parts};

/// The most days of one answer.
const MAX_DAYS: u64 = 3660;

const MAX_REPLICATION: u64 = 10_000;

const TABLE_FORMAT: Parameter =
    in_query("format", OneOf(&["json", "csv"]), "With csv, the answer is a table for a spreadsheet.");

pub(crate) fn routes() -> Vec<Route> {
    let settings = || body_of::<TenantEdit>("application/json");
    vec![
        get("/tenants", Permission::READ, Own, list_tenants)
            .operation("listTenants", "List the tenants, with what they use now")
            .details("With `orphans=true`, it lists the [orphans](tenants.md#ids-and-orphans).")
            .takes(&[
                TABLE_FORMAT,
                in_query(
                    "orphans",
                    Text,
                    "With \"true\", the owners that have data, but are not known as tenants.",
                ),
            ])
            .lines::<Tenant>("The tenants. A tenant gets itself."),
        get("/tenants/{name}", Permission::READ, Own, get_tenant)
            .operation("getTenant", "See a tenant")
            .takes(&[TENANT_NAME])
            .json::<Tenant>("The tenant.")
            .fails(&[404]),
        get("/usage", Permission::READ, Own, list_usage)
            .operation("listUsage", "List the highest usage of each day")
            .details("By default, those of the last 30. A day is written as `2026-01-31`.")
            .takes(&[
                TENANT,
                in_query("from", Text, "The first day, such as 2026-01-01. The default gives 30 days."),
                in_query("to", Text, "The last day. The default is today."),
                TABLE_FORMAT,
            ])
            .lines::<DayUsage>("One line for each tenant and day.")
            .fails(&[404]),
        post("/tenants/{name}", Permission::ADMIN, Refused, post_tenant)
            .body(Whole)
            .operation("createTenant", "Make a tenant")
            .details("The body has its settings.")
            .takes(&[TENANT_NAME])
            .request_body("Its limits.", settings())
            .json::<Tenant>("The tenant.")
            .fails(&[412]),
        patch("/tenants/{name}", Permission::ADMIN, Refused, patch_tenant)
            .body(Whole)
            .operation("editTenant", "Change, suspend or resume a tenant")
            .details("The body has the settings to change.")
            .takes(&[TENANT_NAME])
            .request_body("What to change.", settings())
            .json::<Tenant>("The tenant.")
            .fails(&[404, 412]),
        delete("/tenants/{name}", Permission::ADMIN, Refused, delete_tenant)
            .operation("removeTenant", "Remove a tenant and its tokens")
            .details("If it has pins, that needs `force=true`.")
            .takes(&[
                TENANT_NAME,
                in_query("force", Text, "With the exact value \"true\", its pins are unpinned."),
            ])
            .nothing("Done.")
            .fails(&[404, 412]),
        post("/tenants/{name}/restore", Permission::ADMIN, Refused, restore_tenant)
            .operation("restoreTenant", "Undo the removal of a tenant")
            .details("See [removing a tenant](tenants.md#removing-a-tenant).")
            .takes(&[TENANT_NAME])
            .json::<Tenant>("The tenant.")
            .fails(&[404, 412]),
    ]
}

/// Extracts the tenant that a request is about: the sender's own, or the one that the operator names in the query.
pub(crate) struct TenantMeant(pub(crate) Option<Owner>);

impl FromRequestParts<State> for TenantMeant {
    type Rejection = RestError;

    async fn from_request_parts(head: &mut Parts, api: &State) -> Result<Self, RestError> {
        match Query::parse(head.uri.query()).get("tenant") {
            None => Ok(Self(caller(head).tenant)),
            named => reachable(&**api.tenants()?, head, named).map(Self),
        }
    }
}

/// Returns the sender's own tenant, or the one that the operator has `named`.
pub(crate) fn reachable(
    tenants: &dyn TenantApi,
    head: &Parts,
    named: Option<&str>,
) -> Result<Option<Owner>, RestError> {
    match (caller(head).tenant, named.map(str::parse::<TenantName>).transpose().map_err(bad_request)?) {
        (Some(own), Some(named)) if own.name() != named && named.as_id().as_ref() != Some(&own) => {
            Err(ApiError::NotForTenant(format!("this token reaches only what belongs to the tenant {own}"))
                .into())
        }
        // An unknown name stands for a tenant that has nothing, and can be given nothing.
        (None, Some(named)) => {
            Ok(Some(tenants.resolve(&named).unwrap_or_else(|_| named.with_number(u64::MAX))))
        }
        (own, _) => Ok(own),
    }
}

fn name_in(head: &Parts) -> Result<TenantName, RestError> {
    path::segment(&head.uri, 1)?.parse().map_err(bad_request)
}

fn edit_in(head: &Parts, body: &[u8]) -> Result<Edit, RestError> {
    if head.uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(bad_request(r#"give the settings as JSON in the body, such as {"max_pins": 1000}"#));
    }
    let edit: TenantEdit = json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| bad_request(format!("error decoding the settings: {error}")))?;
    if edit.replication.flatten().is_some_and(|copies| !(1..=MAX_REPLICATION).contains(&copies)) {
        return Err(bad_request(format!("replication must be a number from 1 to {MAX_REPLICATION}")));
    }
    if edit.max_requests == Some(Some(0)) {
        return Err(bad_request(
            "max_requests must be at least 1: to refuse all requests, suspend the tenant",
        ));
    }
    Ok(Box::new(move |tenant| edit.apply(tenant)))
}

async fn post_tenant(Port(tenants): Port<dyn TenantApi>, head: Parts, body: Bytes) -> Answer {
    let account = tenants.create(name_in(&head)?, edit_in(&head, &body)?).await?;
    Ok(object(StatusCode::OK, &Tenant::from(&account)))
}

async fn patch_tenant(Port(tenants): Port<dyn TenantApi>, head: Parts, body: Bytes) -> Answer {
    let edit = edit_in(&head, &body)?;
    let account = tenants.edit(tenants.resolve(&name_in(&head)?)?, edit).await?;
    Ok(object(StatusCode::OK, &Tenant::from(&account)))
}

async fn delete_tenant(Port(tenants): Port<dyn TenantApi>, head: Parts) -> Answer {
    let force = Query::parse(head.uri.query()).get("force") == Some("true");
    tenants.remove(tenants.resolve(&name_in(&head)?)?, force).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn restore_tenant(Port(tenants): Port<dyn TenantApi>, head: Parts) -> Answer {
    let account = tenants.restore(tenants.resolve(&name_in(&head)?)?, caller(&head)).await?;
    Ok(object(StatusCode::OK, &Tenant::from(&account)))
}

async fn get_tenant(Port(tenants): Port<dyn TenantApi>, head: Parts) -> Answer {
    let accounts =
        tenants.accounts(reachable(&*tenants, &head, Some(&path::segment(&head.uri, 1)?))?).await?;
    Ok(object(StatusCode::OK, &accounts.first().map(Tenant::from)))
}

async fn list_tenants(Port(tenants): Port<dyn TenantApi>, head: Parts) -> Answer {
    let accounts = match (caller(&head).tenant, Query::parse(head.uri.query()).get("orphans")) {
        (None, Some("true")) => tenants.orphans(),
        (own, _) => tenants.accounts(own),
    };
    let tenants = accounts.await?.iter().map(Tenant::from).collect();
    let row = |tenant: &Tenant| {
        let Tenant { name, pins, bytes, bytes_with_copies, suspended, .. } = tenant;
        let [max_pins, max_bytes] = [tenant.max_pins, tenant.max_bytes]
            .map(|most| most.map_or(String::new(), |most| most.to_string()));
        format!("{},{pins},{bytes},{bytes_with_copies},{max_pins},{max_bytes},{suspended}\r\n", as_text(name))
    };
    let titles = "tenant,pins,bytes,bytes_with_copies,max_pins,max_bytes,suspended\r\n";
    list(&head, stream::iter([Ok(tenants)]).boxed(), titles, row).await
}

async fn list_usage(
    Port(tenants): Port<dyn TenantApi>,
    TenantMeant(tenant): TenantMeant,
    head: Parts,
) -> Answer {
    let query = Query::parse(head.uri.query());
    let day = |name: &str| {
        let parse =
            |text| Some(Day::of(format!("{text}T12:00:00Z").parse::<Timestamp>().ok()?.stored()?.millis()));
        query
            .get(name)
            .map(|text| {
                parse(text).ok_or_else(|| bad_request(format!("{name} must be a day such as 2026-01-31")))
            })
            .transpose()
    };
    let last = day("to")?.unwrap_or(Day::of(now()));
    let first = day("from")?.unwrap_or(Day(last.0.saturating_sub(29)));
    if last.0.checked_sub(first.0).is_none_or(|days| days >= MAX_DAYS) {
        return Err(bad_request("from must not be after to, nor more than ten years before it"));
    }
    let days =
        tenants.usage_by_day(tenant, first, last).map_ok(|days| days.iter().map(DayUsage::from).collect());
    let row = |DayUsage { tenant, day, pins, bytes, bytes_with_copies }: &DayUsage| {
        format!("{},{day},{pins},{bytes},{bytes_with_copies}\r\n", as_text(tenant))
    };
    list(&head, days.boxed(), "tenant,day,pins,bytes,bytes_with_copies\r\n", row).await
}

/// Answers with lines of JSON, or with CSV if the query asks for that.
async fn list<T: serde::Serialize + Send + Unpin + 'static>(
    head: &Parts,
    pages: BoxStream<'static, Result<Vec<T>, ApiError>>,
    titles: &'static str,
    row: fn(&T) -> String,
) -> Answer {
    match Query::parse(head.uri.query()).get("format") {
        None | Some("json") => return Ok(ndjson::answer(pages, push_line).await),
        Some("csv") => {}
        Some(_) => return Err(bad_request("format must be json or csv")),
    }
    let mut pages = pages.fuse();
    let pages = stream::iter(pages.try_next().await?.map(Ok)).chain(pages);
    let rows = pages.map_ok(move |page| page.iter().map(row).collect::<String>());
    let mut reply = Reply::new(Body::from_stream(stream::iter([Ok(titles.to_owned())]).chain(rows)));
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/csv; charset=utf-8"));
    Ok(reply)
}

/// A spreadsheet would make a number, a date or a truth value of names such as `007`, `1e5`, `may-1` and `true`.
fn as_text(name: &str) -> String {
    const MONTHS: &str =
        "january february march april may june july august september october november december";
    let lower = name.to_lowercase();
    let (word, rest) =
        lower.split_at(lower.find(|letter: char| !letter.is_ascii_alphabetic()).unwrap_or(lower.len()));
    let is_month =
        word.len() >= 3 && !rest.is_empty() && MONTHS.split(' ').any(|month| month.starts_with(word));
    match word.is_empty() || is_month || ["true", "false"].contains(&&*lower) {
        true => format!(r#""=""{name}""""#),
        false => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_a_spreadsheet() {
        for name in ["007", "1e5", "2026-01-31", "Sept2", "may-1", "TRUE"] {
            assert_eq!(as_text(name), format!("\"=\"\"{name}\"\"\""));
        }
        for name in ["acme", "marketing-2", "may", "ann@example.org"] {
            assert_eq!(as_text(name), name);
        }
    }
}
