//! The audit log (reference/access.md#the-audit-log).

use crate::{
    errors::{Answer, bad_request},
    parameters::{
        Kind::{Number, Text},
        SINCE, TENANT, in_query,
    },
    ports::Port,
    request::{path, time::time},
    route::{Operation, Own, Permission, Route, get},
    tenants::TenantMeant,
};
use cluster_api_server::{admission::auth::caller, query::Query, reply::object};
use cluster_api_types::AuditTrail;
use cluster_core::{
    access::Scopes,
    ports::{AuditApi, audit_api::AuditQuery, cluster_api::ApiError},
};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/audit", Permission::READ, Own, get_audit)
            .operation("getAudit", "See who has changed what")
            .details(
                "It returns the newest entries of the peers' audit logs. Without `cid`, it needs `admin`.",
            )
            .takes(&[
                in_query("cid", Text, "Only changes of this pin. Without it, the scope admin is needed."),
                in_query("name", Text, "Only changes by this user or token, or of pins with this name."),
                TENANT,
                SINCE,
                in_query("until", Text, "An age such as 10m, or a time."),
                in_query(
                    "limit",
                    Number(Some(1), Some(1000)),
                    "How many of the newest entries. The default is 100.",
                ),
            ])
            .json::<AuditTrail>("The entries.")
            .fails(&[404, 412]),
    ]
}

async fn get_audit(Port(audit): Port<dyn AuditApi>, TenantMeant(tenant): TenantMeant, head: Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let cid = query.get("cid").map(path::parse_cid).transpose()?.map(|cid| cid.to_string());
    if cid.is_none() {
        caller(&head).check(Scopes::ADMIN, "read the whole audit log").map_err(ApiError::from)?;
    }
    let limit = query.get("limit").unwrap_or("100").parse().ok();
    let limit = limit.filter(|limit| (1..=AuditQuery::MAX_LIMIT).contains(limit));
    let limit = limit.ok_or_else(|| bad_request("limit must be a number from 1 to 1000"))?;
    let name = query.get("name").map(str::to_owned);
    let since = time(&query, "since")?;
    let until = time(&query, "until")?;
    let tenant = tenant.map(|tenant| tenant.as_str().to_owned());
    let trail = audit.read(AuditQuery { cid, name, since, until, tenant, limit }).await?;
    Ok(object(StatusCode::OK, &AuditTrail::from(trail)))
}
