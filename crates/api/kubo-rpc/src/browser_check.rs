//! Refuses a call from a web page that `origins` has not admitted, unless the IPFS daemon's `API.HTTPHeaders` names it.
//!
//! To learn what it allows, the proxy probes the daemon with a harmless request that carries the
//! browser's headers.

use crate::{
    embedded::is_browser,
    error::{ProxyError, answer},
    upstream::Upstream,
};
use cluster_api_server::{
    admission::web_pages::{Unlisted, is_desktop_app},
    reply::Reply,
};
use http::{
    HeaderMap, HeaderValue, Method, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS,
        AUTHORIZATION, ORIGIN, REFERER, USER_AGENT, VARY,
    },
    request::Parts,
    uri::PathAndQuery,
};
use std::time::Duration;

/// A cheap, read-only endpoint used to probe whether the daemon accepts a browser's headers.
const TEST_CALL: &str = "/api/v0/version";

/// Timeout for the probe request to the daemon. If it expires, the client's request is rejected.
const LIMIT: Duration = Duration::from_secs(10);

const SETTING: &str = "API.HTTPHeaders.Access-Control-Allow-Origin of the IPFS daemon";

/// Lets a request that `WebPages` refuses pass if the daemon lists its origin. Returns the daemon's CORS headers.
pub(crate) async fn check_listed(
    daemon: &Upstream,
    client: &HeaderMap,
    unlisted: &Unlisted,
) -> Result<HeaderMap, Box<Reply>> {
    let refusal = || Box::new(answer(StatusCode::FORBIDDEN, &unlisted.message(SETTING)));
    let origin = HeaderValue::from_str(unlisted.origin()).map_err(|_| refusal())?;
    let mut headers = passed_on(client);
    headers.insert(ORIGIN, origin.clone());
    let reply = probe(daemon, headers).await?;
    match daemon {
        // The node has no list besides that of the proxy.
        Upstream::Embedded => Err(Box::new(reply)),
        // A daemon that allows every origin answers `*` instead.
        Upstream::Daemon(_)
            if origin != "*" && reply.headers().get(ACCESS_CONTROL_ALLOW_ORIGIN) == Some(&origin) =>
        {
            accepted(reply)
        }
        Upstream::Daemon(_) => Err(refusal()),
    }
}

/// Checks whether the daemon accepts a browser's request headers. Returns the daemon's CORS headers if so, and an error
/// response otherwise. Non-browser clients always pass.
pub(crate) async fn check(daemon: &Upstream, head: &Parts) -> Result<HeaderMap, Box<Reply>> {
    if !is_browser(&head.headers) {
        return Ok(HeaderMap::new());
    }
    let mut headers = passed_on(&head.headers);
    if head.method != Method::POST && is_desktop_app(&headers) {
        // The probe is a POST, and would pass. But this may be an image in a page that the application shows.
        headers.insert(USER_AGENT, HeaderValue::from_static("Mozilla/5.0"));
    }
    accepted(probe(daemon, headers).await?)
}

fn passed_on(client: &HeaderMap) -> HeaderMap {
    let names = [ORIGIN, REFERER, USER_AGENT, AUTHORIZATION];
    names.into_iter().filter_map(|name| Some((name.clone(), client.get(&name)?.clone()))).collect()
}

async fn probe(daemon: &Upstream, headers: HeaderMap) -> Result<Reply, Box<Reply>> {
    let call = daemon.call(PathAndQuery::from_static(TEST_CALL), headers);
    match tokio::time::timeout(LIMIT, call).await {
        Ok(answered) => answered.map_err(|error| Box::new(ProxyError::from(error).reply())),
        Err(_) => {
            let text = "the IPFS daemon did not say in time whether this web page may use its API";
            Err(Box::new(answer(StatusCode::BAD_GATEWAY, text)))
        }
    }
}

/// Returns the CORS headers of the daemon's response to a probe, or the response itself if it is a refusal.
fn accepted(reply: Reply) -> Result<HeaderMap, Box<Reply>> {
    if reply.status() != StatusCode::OK {
        return Err(Box::new(reply));
    }
    let names =
        [ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_EXPOSE_HEADERS, VARY];
    Ok(names
        .into_iter()
        .filter_map(|name| Some((name.clone(), reply.headers().get(&name)?.clone())))
        .collect())
}
