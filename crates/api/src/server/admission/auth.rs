//! Authentication of requests (reference/rest-api.md#authentication).

use super::token::{self, Authenticated};
use crate::server::{
    credentials::Credentials,
    reply::{ErrorForm, Reply},
};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts};
use std::time::{SystemTime, UNIX_EPOCH};

const BASIC: &str = "Basic realm=\"Restricted IPFS Cluster API\"";
const BEARER: &str = "Bearer realm=\"Restricted IPFS Cluster API\"";
const BAD_TOKEN: &str = "Bearer realm=\"Restricted IPFS Cluster API\", error=\"invalid_token\"";

/// Adds the user of a request to its extensions, if the API has users. Returns the response that refuses the request.
pub(crate) fn log_in(
    credentials: Option<&Credentials>,
    head: &mut Parts,
    error: ErrorForm,
) -> Result<(), Box<Reply>> {
    // Browsers send CORS preflights without a password.
    if let Some(credentials) = credentials.filter(|_| head.method != Method::OPTIONS) {
        let user = check(credentials, &head.headers, error)?;
        head.extensions.insert(Authenticated { user, credentials: credentials.clone() });
    }
    Ok(())
}

fn check(credentials: &Credentials, headers: &HeaderMap, error: ErrorForm) -> Result<String, Box<Reply>> {
    let refuse = |message, challenges| refuse(error(StatusCode::UNAUTHORIZED, message), challenges);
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
