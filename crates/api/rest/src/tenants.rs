//! Tenants and their usage (reference/rest-api.md#tenants).

use crate::{
    cluster::Cluster,
    errors::{Answer, RestError, bad_request},
    ndjson,
    request::path,
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{Reply, empty, object, push_line},
};
use cluster_api_types::{DayUsage, Tenant, TenantEdit, Timestamp, json};
use cluster_core::{
    claims::{Owner, TenantName},
    ports::{BoxStream, ClusterApi, cluster_api::ApiError, tenant_api::Edit},
    tenant::Day,
};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{HeaderValue, StatusCode, header, request::Parts};

/// The most days of one answer.
const MAX_DAYS: u64 = 3660;

const MAX_REPLICATION: u64 = 10_000;

/// Returns the tenant that a request is about: the sender's own, or the one that the operator names in the query.
pub(crate) fn tenant_meant(api: &dyn ClusterApi, head: &Parts) -> Result<Option<Owner>, RestError> {
    reachable(api, head, Query::parse(head.uri.query()).get("tenant"))
}

/// Returns the sender's own tenant, or the one that the operator has `named`.
pub(crate) fn reachable(
    api: &dyn ClusterApi,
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
            Ok(Some(api.tenants()?.resolve(&named).unwrap_or_else(|_| named.with_number(u64::MAX))))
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

pub(crate) async fn post_tenant(Cluster(api): Cluster, head: Parts, body: Bytes) -> Answer {
    let account = api.tenants()?.create(name_in(&head)?, edit_in(&head, &body)?).await?;
    Ok(object(StatusCode::OK, &Tenant::from(&account)))
}

pub(crate) async fn patch_tenant(Cluster(api): Cluster, head: Parts, body: Bytes) -> Answer {
    let (tenants, edit) = (api.tenants()?, edit_in(&head, &body)?);
    let account = tenants.edit(tenants.resolve(&name_in(&head)?)?, edit).await?;
    Ok(object(StatusCode::OK, &Tenant::from(&account)))
}

pub(crate) async fn delete_tenant(Cluster(api): Cluster, head: Parts) -> Answer {
    let force = Query::parse(head.uri.query()).get("force") == Some("true");
    api.tenants()?.remove(api.tenants()?.resolve(&name_in(&head)?)?, force).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn get_tenant(Cluster(api): Cluster, head: Parts) -> Answer {
    let accounts =
        api.tenants()?.accounts(reachable(&*api, &head, Some(&path::segment(&head.uri, 1)?))?).await?;
    Ok(object(StatusCode::OK, &accounts.first().map(Tenant::from)))
}

pub(crate) async fn list_tenants(Cluster(api): Cluster, head: Parts) -> Answer {
    let accounts = match (caller(&head).tenant, Query::parse(head.uri.query()).get("orphans")) {
        (None, Some("true")) => api.tenants()?.orphans(),
        (own, _) => api.tenants()?.accounts(own),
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

pub(crate) async fn list_usage(Cluster(api): Cluster, head: Parts) -> Answer {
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
    let (tenants, only) = (api.tenants()?, tenant_meant(&*api, &head)?);
    let days =
        tenants.usage_by_day(only, first, last).map_ok(|days| days.iter().map(DayUsage::from).collect());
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
