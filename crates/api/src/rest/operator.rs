//! Tokens, invitations, the audit log, removed pins and blocks (reference/rest-api.md#access).

use super::{
    cluster::Cluster,
    errors::{Answer, RestError, bad_request},
    ndjson::{self, push_line},
    request::{path, query::Query},
};
use crate::server::{
    admission::auth::{HasPassword, caller},
    reply::{Reply, empty, object},
};
use axum::{body::Body, extract::State};
use cluster_api_types::{
    AuditTrail, ContentPresence, Invitation, Pin, RemovedPin, Session, Timestamp, Token, TokenInfo,
};
use cluster_core::{
    PinKey,
    access::Scopes,
    go_duration,
    ports::{cluster_api::ApiError, operator_api::AuditQuery},
};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{HeaderValue, StatusCode, header, request::Parts};
use std::convert::Infallible;

/// The longest name of a token.
const MAX_NAME: usize = 64;

pub(crate) async fn get_session(State(api): Cluster, head: Parts) -> Answer {
    let by = caller(&head);
    let session = Session {
        name: by.name.as_deref().unwrap_or_default().to_owned(),
        token: by.is_token,
        scopes: names(if by.scopes.allow(Scopes::ADMIN) { Scopes::ALL } else { by.scopes }),
        has_password: head.extensions.get::<HasPassword>().is_some(),
        gateway: api.operator()?.gateway().await.map(|address| address.to_string()).unwrap_or_default(),
        gateway_url: api.operator()?.gateway_url().unwrap_or_default().to_owned(),
    };
    Ok(object(StatusCode::OK, &session))
}

pub(crate) async fn list_tokens(State(api): Cluster) -> Answer {
    let tokens = api.operator()?.tokens().into_iter().map(|(name, grant)| TokenInfo {
        name,
        scopes: names(grant.scopes),
        created: grant.created.into(),
        expires: grant.expires.map(Timestamp::from).unwrap_or_default(),
        expired: grant.expires.is_some_and(|end| end <= now()),
    });
    Ok(ndjson::answer(stream::iter([Ok(tokens.collect())]), push_line).await)
}

pub(crate) async fn post_token(State(api): Cluster, head: Parts) -> Answer {
    let (name, query) = (path::segment(&head.uri, 1)?, Query::parse(head.uri.query()));
    if name.len() > MAX_NAME || !name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c)) {
        return Err(bad_request("the name of a token has up to 64 letters, digits and the signs - _ . @"));
    }
    let scopes = query.get("scope").ok_or_else(|| bad_request("scope is missing, such as scope=read,pin"))?;
    let lifetime = query.get("expires").map(go_duration::parse_with_days).transpose().ok();
    let lifetime = lifetime.filter(|lifetime| lifetime.is_none_or(|lifetime| !lifetime.is_zero()));
    let lifetime = lifetime.ok_or_else(|| bad_request("expires must be a duration such as 90d or 12h"))?;
    let token =
        api.operator()?.create_token(name.into(), scopes.parse().map_err(bad_request)?, lifetime).await?;
    Ok(secret(&Token { token: token.to_string() }))
}

pub(crate) async fn delete_token(State(api): Cluster, head: Parts) -> Answer {
    api.operator()?.revoke_token(path::segment(&head.uri, 1)?.into()).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn post_invitation(State(api): Cluster, head: Parts) -> Answer {
    // A typo must not make a trusted member of somebody who was to follow.
    let follower = match head.uri.query().unwrap_or_default() {
        "" | "follower=false" => false,
        "follower" | "follower=true" => true,
        _ => return Err(bad_request("the only parameter is follower=true")),
    };
    let invited = api.operator()?.invite(follower).await?;
    Ok(secret(&Invitation { word: invited.word.to_string(), notes: invited.notes }))
}

pub(crate) async fn get_audit(State(api): Cluster, head: Parts) -> Answer {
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
    let trail = api.operator()?.audit(AuditQuery { cid, name, since, until, limit }).await?;
    Ok(object(StatusCode::OK, &AuditTrail::from(trail)))
}

pub(crate) async fn list_removed(State(api): Cluster, head: Parts) -> Answer {
    let since = time(&Query::parse(head.uri.query()), "since")?.unwrap_or(0);
    let pages = api.operator()?.removed().map_ok(move |page| {
        page.iter().filter(|removed| removed.at.0 >= since).map(RemovedPin::from).collect()
    });
    Ok(ndjson::answer(pages.boxed(), push_line).await)
}

pub(crate) async fn list_presence(State(api): Cluster, head: Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let cids = query
        .get("cids")
        .unwrap_or_default()
        .split(',')
        .map(path::parse_cid)
        .collect::<Result<Vec<_>, _>>()?;
    let found = api.operator()?.presence(cids.iter().map(PinKey::from_cid).collect()).await?;
    let lines =
        cids.iter().zip(found).map(|(cid, found)| ContentPresence { cid: cid.into(), content: found.into() });
    Ok(ndjson::answer(stream::iter([Ok(Vec::from_iter(lines))]), push_line).await)
}

pub(crate) async fn restore_pin(State(api): Cluster, head: Parts) -> Answer {
    let pin = api.operator()?.restore(path::pin_key(&head.uri)?, caller(&head)).await?;
    Ok(object(StatusCode::OK, &Pin::from(&pin)))
}

pub(crate) async fn get_block(State(api): Cluster, head: Parts) -> Answer {
    let block = api.operator()?.block(path::block_cid(&head.uri)?).await?;
    Ok(never_shown(block.into(), "application/vnd.ipld.raw"))
}

pub(crate) async fn list_blocks(State(api): Cluster, head: Parts) -> Answer {
    let query = Query::parse(head.uri.query());
    let cids = query
        .get("cids")
        .unwrap_or_default()
        .split(',')
        .map(path::parse_block_cid)
        .collect::<Result<_, _>>()?;
    let blocks = api.operator()?.stored_blocks(cids).await;
    let length: usize = blocks.iter().map(|block| 4 + block.len()).sum();
    let pieces =
        blocks.into_iter().flat_map(|block| [(block.len() as u32).to_be_bytes().to_vec().into(), block]);
    let body = Body::from_stream(stream::iter(pieces.map(Ok::<_, Infallible>)));
    let mut reply = never_shown(body, "application/octet-stream");
    reply.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    Ok(reply)
}

/// A block may be a web page. No browser may show it, because it would run with the origin of this API.
fn never_shown(body: Body, media_type: &'static str) -> Reply {
    let mut reply = Reply::new(body);
    for (name, value) in [
        (header::CONTENT_TYPE, media_type),
        (header::CONTENT_DISPOSITION, "attachment"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"),
    ] {
        reply.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    reply
}

fn names(scopes: Scopes) -> Vec<String> {
    scopes.names().into_iter().map(str::to_owned).collect()
}

fn secret(value: &impl serde::Serialize) -> Reply {
    let mut reply = object(StatusCode::OK, value);
    reply.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    reply
}

/// Reads a time, or an age such as `10m`, as milliseconds since 1970.
fn time(query: &Query<'_>, name: &str) -> Result<Option<u64>, RestError> {
    let Some(text) = query.get(name) else { return Ok(None) };
    if let Ok(age) = go_duration::parse_with_days(text) {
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
