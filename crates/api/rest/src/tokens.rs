//! The session, and tokens (reference/rest-api.md#access).

use crate::{
    errors::{self, Answer, RestError, bad_request},
    ndjson,
    parameters::{Kind::Text, Parameter, TENANT_NAME, in_path, in_query},
    ports::Port,
    request::path,
    route::{Operation, Own, Permission, Route, Shared, delete, get, post},
    tenants::reachable,
};
use axum::extract::Request;
use cluster_api_server::{
    admission::{
        auth::{HasPassword, caller},
        token,
    },
    query::Query,
    reply::{Reply, empty, object, push_line},
};
use cluster_api_types::{Session, Timestamp, Token, TokenInfo};
use cluster_core::{
    access::Scopes,
    claims::{Label, Owner},
    go_duration,
    ports::{
        EndpointApi, TenantApi, TokenApi,
        token_api::{KnownToken, TokenName},
    },
};
use cluster_runtime::now;
use futures_util::stream;
use http::{HeaderValue, StatusCode, header, request::Parts};

const UNCONFIRMED: (&str, &str) = (
    Token::UNCONFIRMED_HEADER,
    "The IDs of the peers that may still accept the token. A tenant is not told.",
);

/// The longest name of a token.
const MAX_NAME: usize = 64;

const TENANT_TOKEN: Parameter = in_path("token", Text, "The name of the token.");
const EXPIRES: Parameter = in_query("expires", Text, "How long the token works, such as 90d.");
const SCOPE: Parameter =
    in_query("scope", Text, "Comma-separated scopes: read, pin, unpin, admin, publish:NAME.").required();
const TOKEN_NAME: Parameter = in_path("name", Text, "The name of the token.");

pub(crate) fn routes() -> Vec<Route> {
    let post_bearer = async |request: Request| token::post_token(&request, errors::answer);
    vec![
        get("/session", Permission::AnyOf(Scopes::ALL | Scopes::PUBLISH), Own, get_session)
            .operation("getSession", "See who you are, and what you may do")
            .json::<Session>("The session.")
            .fails(&[404, 412]),
        get("/tokens", Permission::ADMIN, Own, list_tokens)
            .operation("listTokens", "List the tokens")
            .lines::<TokenInfo>("The tokens.")
            .fails(&[404, 412]),
        post("/tokens/{name}", Permission::ADMIN, Own, post_token)
            .operation("createToken", "Make a token with scopes")
            .takes(&[TOKEN_NAME, SCOPE, EXPIRES])
            .json::<Token>("The token.")
            .fails(&[404, 412]),
        delete("/tokens/{name}", Permission::ADMIN, Own, delete_token)
            .operation("revokeToken", "Revoke a token")
            .takes(&[TOKEN_NAME])
            .nothing("Done.")
            .header(UNCONFIRMED)
            .fails(&[404, 412]),
        get("/tenants/{name}/tokens", Permission::ADMIN, Own, list_tokens)
            .operation("listTenantTokens", "List the tokens of a tenant")
            .tag("tenants")
            .takes(&[TENANT_NAME])
            .lines::<TokenInfo>("The tokens."),
        post("/tenants/{name}/tokens/{token}", Permission::ADMIN, Own, post_token)
            .operation("createTenantToken", "Make a token of a tenant")
            .tag("tenants")
            .takes(&[TENANT_NAME, TENANT_TOKEN, SCOPE, EXPIRES])
            .json::<Token>("The token.")
            .fails(&[404, 412]),
        delete("/tenants/{name}/tokens/{token}", Permission::ADMIN, Own, delete_token)
            .operation("revokeTenantToken", "Revoke a token of a tenant")
            .tag("tenants")
            .takes(&[TENANT_NAME, TENANT_TOKEN])
            .nothing("Done.")
            .header(UNCONFIRMED)
            .fails(&[404, 412]),
        post("/token", Permission::LOGIN, Shared, post_bearer)
            .operation("makeToken", "Get a bearer token")
            .details("See [authentication](#authentication).")
            .tag("peers")
            .json::<Token>("The token."),
    ]
}

async fn get_session(Port(endpoints): Port<dyn EndpointApi>, head: Parts) -> Answer {
    let by = caller(&head);
    let session = Session {
        name: by.name.as_deref().unwrap_or_default().to_owned(),
        token: by.is_token,
        tenant: text_of(by.tenant),
        scopes: names(if by.scopes.allow(Scopes::ADMIN) { Scopes::ALL } else { by.scopes }, by.publishes),
        has_password: head.extensions.get::<HasPassword>().is_some(),
        gateway: endpoints.gateway().await.map(|address| address.to_string()).unwrap_or_default(),
        gateway_url: endpoints.gateway_url().unwrap_or_default().to_owned(),
    };
    Ok(object(StatusCode::OK, &session))
}

/// Reads `/tokens/{name}` or `/tenants/{tenant}/tokens/{name}`. For a tenant's token, both mean its own.
fn token_in(tenants: &dyn TenantApi, head: &Parts) -> Result<TokenName, RestError> {
    let tenant = head.uri.path().starts_with("/tenants/").then(|| path::segment(&head.uri, 1)).transpose()?;
    // Whoever sends this must not get a token of the operator.
    if tenant.is_none() && Query::parse(head.uri.query()).get("tenant").is_some() {
        return Err(bad_request("the tokens of a tenant are below /tenants/{name}/tokens"));
    }
    let name = path::segment(&head.uri, if tenant.is_some() { 3 } else { 1 })?.into();
    Ok(TokenName { tenant: reachable(tenants, head, tenant.as_deref())?, name })
}

async fn list_tokens(
    Port(tenants): Port<dyn TenantApi>,
    Port(tokens): Port<dyn TokenApi>,
    head: Parts,
) -> Answer {
    let tokens = tokens.list(token_in(&*tenants, &head)?.tenant).await;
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

async fn post_token(
    Port(tenants): Port<dyn TenantApi>,
    Port(tokens): Port<dyn TokenApi>,
    head: Parts,
) -> Answer {
    let name = token_in(&*tenants, &head)?;
    let query = Query::parse(head.uri.query());
    if name.name.len() > MAX_NAME
        || !name.name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c))
    {
        return Err(bad_request("the name of a token has up to 64 letters, digits and the signs - _ . @"));
    }
    let scopes = query.get("scope").ok_or_else(|| bad_request("scope is missing, such as scope=read,pin"))?;
    let lifetime = query.get("expires").map(go_duration::parse).transpose().ok();
    let lifetime = lifetime.filter(|lifetime| lifetime.is_none_or(|lifetime| !lifetime.is_zero()));
    let lifetime = lifetime.ok_or_else(|| bad_request("expires must be a duration such as 90d or 12h"))?;
    let token = tokens.create(name, scopes.parse().map_err(bad_request)?, lifetime).await?;
    Ok(secret(&Token { token: token.to_string() }))
}

async fn delete_token(
    Port(tenants): Port<dyn TenantApi>,
    Port(tokens): Port<dyn TokenApi>,
    head: Parts,
) -> Answer {
    let unconfirmed = tokens.revoke(token_in(&*tenants, &head)?).await?;
    let mut reply = empty(StatusCode::NO_CONTENT);
    if !unconfirmed.is_empty()
        && caller(&head).tenant.is_none()
        && let Ok(peers) = Vec::from_iter(unconfirmed.iter().map(ToString::to_string)).join(",").parse()
    {
        reply.headers_mut().insert(Token::UNCONFIRMED_HEADER, peers);
    }
    Ok(reply)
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
