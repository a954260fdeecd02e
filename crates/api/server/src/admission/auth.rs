//! Authentication of requests (reference/rest-api.md#authentication).

use super::token::{self, Authenticated};
use crate::{
    credentials::Credentials,
    error_status,
    reply::{ErrorForm, Reply},
};
use cluster_core::{
    access::{Caller, TOKEN_PREFIX},
    claims::Owner,
    ports::{ClusterApi, TokenApi},
};
use futures_util::future::{BoxFuture, OptionFuture};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts};
use std::{
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

const BASIC: &str = "Basic realm=\"Restricted IPFS Cluster API\"";
const BEARER: &str = "Bearer realm=\"Restricted IPFS Cluster API\"";
const BAD_TOKEN: &str = "Bearer realm=\"Restricted IPFS Cluster API\", error=\"invalid_token\"";

/// What the web page calls itself in the header `X-Requested-With`.
const WEB_PAGE: &str = "cluster-web-page";

/// Is among the extensions of a request to an API that has users.
#[derive(Debug, Clone, Copy)]
pub struct HasPassword;

/// Returns who has sent a request that has passed [`Logins::log_in`].
pub fn caller(head: &Parts) -> Caller {
    head.extensions.get().cloned().unwrap_or_default()
}

/// Is among the extensions of a tenant's request.
#[derive(Clone)]
struct TenantView(Arc<ClusterApi>);

/// Returns the cluster as the sender of a request sees it. `whole` is the operator's view.
pub fn cluster_for(head: &Parts, whole: &Arc<ClusterApi>) -> Arc<ClusterApi> {
    head.extensions.get().map_or(whole, |TenantView(view)| view).clone()
}

/// Is among the extensions of a request with a token of the cluster. A response without an end asks it again and again.
#[derive(Clone)]
pub struct CheckedToken(Arc<dyn TokenApi>, Arc<str>);

impl CheckedToken {
    /// Returns `false` once the token is revoked or has expired.
    pub fn still_works(&self) -> bool {
        self.0.caller_of(&self.1).is_some()
    }
}

/// The users of an API, and the tokens of its cluster.
pub struct Logins {
    /// The users, if the API has any.
    pub credentials: Option<Credentials>,
    /// Verifies tokens.
    pub cluster: Option<Arc<ClusterApi>>,
}

impl Logins {
    /// Returns what must be awaited before [`Logins::log_in`]: a follower asks a trusted peer about the token.
    pub fn look_up(&self, headers: &HeaderMap) -> OptionFuture<BoxFuture<'static, ()>> {
        cluster_token(headers).and_then(|token| self.tokens()?.look_up(&token)).into()
    }

    /// Finds out who has sent a request, and adds that to its extensions. The error is the response that refuses it.
    pub fn log_in(&self, head: &mut Parts, error: ErrorForm) -> Result<Caller, Box<Reply>> {
        // Browsers send CORS preflights without a password.
        if head.method == Method::OPTIONS {
            return Ok(Caller::default());
        }
        let by = match (cluster_token(&head.headers), &self.credentials) {
            // A token limits its holder even on an API without users.
            (Some(token), _) => {
                // The proxy would pass it on to Kubo.
                head.headers.remove(header::AUTHORIZATION);
                let message = "unauthorized: the token is unknown, revoked or expired";
                let known = self.tokens().and_then(|tokens| tokens.caller_of(&token));
                if let Some(tokens) = self.tokens() {
                    head.extensions.insert(CheckedToken(tokens.clone(), token.into()));
                }
                known.ok_or_else(|| refuse(error(StatusCode::UNAUTHORIZED, message), &[BAD_TOKEN]))?
            }
            (None, Some(credentials)) => {
                let user = check(credentials, &head.headers, error)?;
                let by = Caller { name: Some(user.as_str().into()), ..Caller::default() };
                head.extensions.insert(Authenticated { user, credentials: credentials.clone() });
                by
            }
            (None, None) => return Ok(Caller::default()),
        };
        if let Some((tenant, cluster)) = by.tenant.as_ref().zip(self.cluster.as_ref()) {
            // An upload cannot be sent again, so clients ask for the version until there is room for it. Its offers
            // are a part of it, and must not take that room.
            let counts = !matches!(head.uri.path(), "/version" | "/add/offer");
            let view = cluster.tenants().and_then(|all| all.admit(cluster, tenant, counts));
            let view = view.map_err(|refusal| error_status::refusal(&refusal, error))?;
            head.extensions.insert(TenantView(view.into()));
        }
        if self.credentials.is_some() {
            head.extensions.insert(HasPassword);
        }
        head.extensions.insert(by.clone());
        Ok(by)
    }

    /// Returns the existing tenant that a change is about.
    pub(crate) fn tenant_concerned(&self, head: &Parts) -> Option<Owner> {
        let mut path = head.uri.path().split('/').skip(1).filter(|_| !head.method.is_safe());
        let name = match (path.next()?, path.next(), path.next()) {
            ("tenants", _, None) if head.method == Method::POST => return None,
            ("tenants", name, _) => percent_encoding::percent_decode_str(name?).decode_utf8_lossy().parse(),
            ("names" | "follows" | "files", ..) => form_urlencoded::parse(head.uri.query()?.as_bytes())
                .find(|(key, _)| key == "tenant")?
                .1
                .parse(),
            _ => return None,
        };
        self.cluster.as_ref()?.tenants().ok()?.resolve(&name.ok()?).ok()
    }

    /// Writes a request to the audit log.
    pub fn record(&self, by: &Caller, request: String) {
        if let Some(audit) = self.cluster.as_ref().and_then(|cluster| cluster.audit().ok()) {
            audit.record(by, request);
        }
    }

    /// Waits until the entries of the audit log that must survive a power cut are on disk.
    pub async fn sync_audit_log(&self) {
        if let Some(audit) = self.cluster.as_ref().and_then(|cluster| cluster.audit().ok()) {
            audit.sync().await;
        }
    }

    fn tokens(&self) -> Option<&Arc<dyn TokenApi>> {
        self.cluster.as_ref()?.tokens().ok()
    }
}

/// Returns the token of the cluster that a request has as its bearer token, or as its password: some clients can send
/// only that.
fn cluster_token(headers: &HeaderMap) -> Option<String> {
    let (scheme, value) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let token = match scheme.eq_ignore_ascii_case("basic") {
        true => String::from_utf8(decode(value)?.1).ok()?,
        false => value.trim().to_owned(),
    };
    token.starts_with(TOKEN_PREFIX).then_some(token)
}

fn check(credentials: &Credentials, headers: &HeaderMap, error: ErrorForm) -> Result<String, Box<Reply>> {
    // The web page has a form of its own. For the scheme Basic, the browser would put its prompt before that.
    let is_web_page = headers.get("x-requested-with").is_some_and(|value| value == WEB_PAGE);
    let refuse = |message, challenges: &[&'static str]| {
        refuse(error(StatusCode::UNAUTHORIZED, message), if is_web_page { &[BEARER] } else { challenges })
    };
    let given = headers.get(header::AUTHORIZATION).and_then(|v| v.to_str().ok()).unwrap_or_default();
    let (scheme, value) = given.split_once(' ').unwrap_or((given, ""));
    if scheme.eq_ignore_ascii_case("basic")
        && let Some((user, password)) = decode(value)
    {
        if credentials.accept(&user, &password) {
            // This cannot fail: `user` matched a configured name, so it is valid UTF-8.
            return Ok(String::from_utf8(user).unwrap_or_default());
        }
        return Err(refuse("unauthorized: access denied", &[BASIC]));
    }
    if scheme.eq_ignore_ascii_case("bearer") {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64();
        return match token::verify(credentials, value.trim(), now) {
            Some(user) => Ok(user),
            None => Err(refuse("unauthorized: invalid token", &[BAD_TOKEN])),
        };
    }
    // Basic credentials that cannot be decoded count as missing, as in Go IPFS Cluster.
    Err(refuse("unauthorized: no auth provided", &[BEARER, BASIC]))
}

fn decode(value: &str) -> Option<(Vec<u8>, Vec<u8>)> {
    let bytes = data_encoding::BASE64.decode(value.as_bytes()).ok()?;
    let colon = bytes.iter().position(|b| *b == b':')?;
    Some((bytes[..colon].to_vec(), bytes[colon + 1..].to_vec()))
}

fn refuse(mut response: Reply, challenges: &[&'static str]) -> Box<Reply> {
    for challenge in challenges {
        response.headers_mut().append(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    }
    Box::new(response)
}
