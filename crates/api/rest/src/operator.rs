//! Tokens, invitations, the audit log and removed pins (reference/rest-api.md#access).

use crate::{
    cluster::Cluster,
    errors::{Answer, RestError, bad_request},
    ndjson,
    request::path,
    tenants::{reachable, tenant_meant},
};
use cluster_api_server::{
    admission::auth::{HasPassword, caller},
    query::Query,
    reply::{Reply, empty, object, push_line},
};
use cluster_api_types::{
    AuditTrail, ContentPresence, Invitation, Pin, RemovedPin, Session, Timestamp, Token, TokenInfo,
};
use cluster_core::{
    PinKey,
    access::Scopes,
    claims::{Label, Owner},
    go_duration,
    ports::{
        ClusterApi,
        cluster_api::ApiError,
        operator_api::{AuditQuery, KnownToken, TokenName},
    },
};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{HeaderValue, StatusCode, header, request::Parts};

/// The longest name of a token.
const MAX_NAME: usize = 64;

pub(crate) async fn get_session(Cluster(api): Cluster, head: Parts) -> Answer {
    let by = caller(&head);
    let session = Session {
        name: by.name.as_deref().unwrap_or_default().to_owned(),
        token: by.is_token,
        tenant: text_of(by.tenant),
        scopes: names(if by.scopes.allow(Scopes::ADMIN) { Scopes::ALL } else { by.scopes }, by.publishes),
        has_password: head.extensions.get::<HasPassword>().is_some(),
        gateway: api.operator()?.gateway().await.map(|address| address.to_string()).unwrap_or_default(),
        gateway_url: api.operator()?.gateway_url().unwrap_or_default().to_owned(),
    };
    Ok(object(StatusCode::OK, &session))
}

/// Reads `/tokens/{name}` or `/tenants/{tenant}/tokens/{name}`. For a tenant's token, both mean its own.
fn token_in(api: &dyn ClusterApi, head: &Parts) -> Result<TokenName, RestError> {
    let tenant = head.uri.path().starts_with("/tenants/").then(|| path::segment(&head.uri, 1)).transpose()?;
    // Whoever sends this must not get a token of the operator.
    if tenant.is_none() && Query::parse(head.uri.query()).get("tenant").is_some() {
        return Err(bad_request("the tokens of a tenant are below /tenants/{name}/tokens"));
    }
    let name = path::segment(&head.uri, if tenant.is_some() { 3 } else { 1 })?.into();
    Ok(TokenName { tenant: reachable(api, head, tenant.as_deref())?, name })
}

pub(crate) async fn list_tokens(Cluster(api): Cluster, head: Parts) -> Answer {
    let tokens = api.operator()?.tokens(token_in(&*api, &head)?.tenant).await;
    let tenants = api.tenants()?;
    let tokens = tokens.into_iter().map(|KnownToken { name, grant, last_used }| TokenInfo {
        name,
        scopes: names(grant.scopes, grant.publishes),
        created: grant.created.into(),
        expires: grant.expires.map(Timestamp::from).unwrap_or_default(),
        expired: grant.expires.is_some_and(|end| end <= now()),
        last_used: last_used.map(Timestamp::from).unwrap_or_default(),
        tenant: grant.tenant.map(|owner| tenants.label(&owner)).unwrap_or_default(),
    });
    Ok(ndjson::answer(stream::iter([Ok(tokens.collect())]), push_line).await)
}

pub(crate) async fn post_token(Cluster(api): Cluster, head: Parts) -> Answer {
    let (name, query) = (token_in(&*api, &head)?, Query::parse(head.uri.query()));
    if name.name.len() > MAX_NAME
        || !name.name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c))
    {
        return Err(bad_request("the name of a token has up to 64 letters, digits and the signs - _ . @"));
    }
    let scopes = query.get("scope").ok_or_else(|| bad_request("scope is missing, such as scope=read,pin"))?;
    let lifetime = query.get("expires").map(go_duration::parse).transpose().ok();
    let lifetime = lifetime.filter(|lifetime| lifetime.is_none_or(|lifetime| !lifetime.is_zero()));
    let lifetime = lifetime.ok_or_else(|| bad_request("expires must be a duration such as 90d or 12h"))?;
    let token = api.operator()?.create_token(name, scopes.parse().map_err(bad_request)?, lifetime).await?;
    Ok(secret(&Token { token: token.to_string() }))
}

pub(crate) async fn delete_token(Cluster(api): Cluster, head: Parts) -> Answer {
    api.operator()?.revoke_token(token_in(&*api, &head)?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn post_invitation(Cluster(api): Cluster, head: Parts) -> Answer {
    // A typo must not make a trusted member of somebody who was to follow.
    let follower = match head.uri.query().unwrap_or_default() {
        "" | "follower=false" => false,
        "follower" | "follower=true" => true,
        _ => return Err(bad_request("the only parameter is follower=true")),
    };
    let invited = api.operator()?.invite(follower).await?;
    Ok(secret(&Invitation { word: invited.word.to_string(), notes: invited.notes }))
}

pub(crate) async fn get_audit(Cluster(api): Cluster, head: Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let cid = query.get("cid").map(path::parse_cid).transpose()?.map(|cid| cid.to_string());
    if cid.is_none() {
        caller(&head).check(Scopes::ADMIN, "read the whole audit log").map_err(ApiError::from)?;
    }
    let limit = query.get("limit").unwrap_or("100").parse().ok();
    let limit = limit.filter(|limit| (1..=AuditQuery::MAX_LIMIT).contains(limit));
    let limit = limit.ok_or_else(|| bad_request("limit must be a number from 1 to 1000"))?;
    let (name, since, until) =
        (query.get("name").map(str::to_owned), time(&query, "since")?, time(&query, "until")?);
    let tenant = tenant_meant(&*api, &head)?.map(|tenant| tenant.as_str().to_owned());
    let trail = api.operator()?.audit(AuditQuery { cid, name, since, until, tenant, limit }).await?;
    Ok(object(StatusCode::OK, &AuditTrail::from(trail)))
}

pub(crate) async fn list_removed(Cluster(api): Cluster, head: Parts) -> Answer {
    let since = time(&Query::parse(head.uri.query()), "since")?.unwrap_or(0);
    let pages = api.operator()?.removed(caller(&head).tenant).map_ok(move |page| {
        page.iter().filter(|removed| removed.at.0 >= since).map(RemovedPin::from).collect()
    });
    Ok(ndjson::answer(pages.boxed(), push_line).await)
}

pub(crate) async fn list_presence(Cluster(api): Cluster, head: Parts) -> Answer {
    let cids = path::cids_in_query(&head.uri)?;
    let found = api.operator()?.presence(cids.iter().map(PinKey::from_cid).collect()).await?;
    let lines =
        cids.iter().zip(found).map(|(cid, found)| ContentPresence { cid: cid.into(), content: found.into() });
    Ok(ndjson::answer(stream::iter([Ok(Vec::from_iter(lines))]), push_line).await)
}

pub(crate) async fn restore_pin(Cluster(api): Cluster, head: Parts) -> Answer {
    let pin = api.operator()?.restore(path::pin_key(&head.uri)?, caller(&head)).await?;
    Ok(object(StatusCode::OK, &Pin::from(&pin)))
}

fn text_of(tenant: Option<Owner>) -> String {
    tenant.map(|tenant| tenant.to_string()).unwrap_or_default()
}

fn names(scopes: Scopes, publishes: Option<Label>) -> Vec<String> {
    scopes
        .names()
        .into_iter()
        .map(str::to_owned)
        .chain(publishes.map(|label| format!("publish:{label}")))
        .collect()
}

pub(crate) fn secret(value: &impl serde::Serialize) -> Reply {
    let mut reply = object(StatusCode::OK, value);
    reply.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    reply
}

/// Reads a time, or an age such as `10m`, as milliseconds since 1970.
fn time(query: &Query<'_>, name: &str) -> Result<Option<u64>, RestError> {
    let Some(text) = query.get(name) else { return Ok(None) };
    if let Ok(age) = go_duration::parse(text) {
        return Ok(Some(now().0.saturating_sub(age.as_millis() as u64)));
    }
    let wrong = |_| {
        bad_request(format!(
            "{name} must be an age such as 10m or 2d, or a time such as 2026-01-31T12:00:00Z"
        ))
    };
    let time: Timestamp = text.parse().map_err(wrong)?;
    Ok(Some(
        u64::try_from(time.unix_seconds()).unwrap_or(0) * 1000 + u64::from(time.subsec_nanos() / 1_000_000),
    ))
}
