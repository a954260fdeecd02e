//! Refuses a call from a web page if the IPFS daemon would refuse it.
//!
//! Any web page can send requests to localhost. The daemon rejects them unless `API.HTTPHeaders` allows the page's
//! origin. To apply the same policy to intercepted calls, the proxy first probes the daemon with a harmless request
//! that carries the browser's headers.

use super::{embedded::is_browser, error::ProxyError, upstream::Upstream};
use crate::server::reply::Reply;
use http::{
    HeaderMap, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS,
        AUTHORIZATION, ORIGIN, REFERER, USER_AGENT, VARY,
    },
    uri::PathAndQuery,
};
use std::time::Duration;

/// A cheap, read-only endpoint used to probe whether the daemon accepts a browser's headers.
const TEST_CALL: &str = "/api/v0/version";

/// Timeout for the probe request to the daemon. If it expires, the client's request is rejected.
const LIMIT: Duration = Duration::from_secs(10);

/// Checks whether the daemon accepts a browser's request headers. Returns the daemon's CORS headers if so, and an error
/// response otherwise. Non-browser clients always pass.
pub(super) async fn check(daemon: &Upstream, client: &HeaderMap) -> Result<HeaderMap, Box<Reply>> {
    if !is_browser(client) {
        return Ok(HeaderMap::new());
    }
    let passed_on = [ORIGIN, REFERER, USER_AGENT, AUTHORIZATION];
    let passed_on = passed_on.into_iter().filter_map(|name| Some((name.clone(), client.get(&name)?.clone())));
    let call = daemon.call(PathAndQuery::from_static(TEST_CALL), passed_on.collect());
    let reply = match tokio::time::timeout(LIMIT, call).await {
        Ok(answered) => answered.map_err(|error| Box::new(ProxyError::from(error).reply()))?,
        Err(_) => {
            let text = "the IPFS daemon did not say in time whether this web page may use its API";
            return Err(Box::new(super::error::answer(StatusCode::BAD_GATEWAY, text)));
        }
    };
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
