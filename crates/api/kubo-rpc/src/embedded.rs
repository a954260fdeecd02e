//! Stands in for the IPFS daemon on a peer with an embedded node (reference/ipfs-proxy.md#with-an-embedded-node).

use crate::{error, node::error::CallError};
use cluster_api_server::{
    admission::web_pages::is_desktop_app,
    reply::{Reply, object},
};
use http::{HeaderMap, StatusCode, header};
use std::collections::BTreeMap;

/// The release of Kubo whose API the proxy follows. Kubo's command line asks for it before every other call.
pub(crate) const VERSION: &str = concat!("0.43.0-ipfs-cluster-", cluster_core::go_cluster_version!());

/// The repository version of that Kubo. Programs parse it as a number.
const REPO_VERSION: &str = "18";

/// Returns the architecture and the operating system, by their names in Go.
pub(crate) fn platform() -> [&'static str; 2] {
    [std::env::consts::ARCH, std::env::consts::OS].map(|name| match name {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "macos" => "darwin",
        same => same,
    })
}

/// Answers a call that neither the cluster nor the node handles.
pub(crate) fn answer(path: &str, headers: &HeaderMap) -> Reply {
    // Like Kubo by default: otherwise any web page could change the pinset through this machine's browser.
    if is_browser(headers) && !is_desktop_app(headers) {
        return error::answer(
            StatusCode::FORBIDDEN,
            "web pages may not use the proxy unless api.ipfsproxy.cors_allowed_origins lists their origin; \"*\" is not enough",
        );
    }
    match path {
        "/api/v0/version" => {
            let system = platform().join("/");
            let fields = [
                ("Version", VERSION),
                ("Commit", ""),
                ("Repo", REPO_VERSION),
                ("System", &system),
                ("Golang", "rust"),
            ];
            object(StatusCode::OK, &BTreeMap::from(fields))
        }
        // Kubo's clients show the message only with this status.
        _ => {
            let name = path.strip_prefix("/api/v0/").map_or(path.to_owned(), |call| call.replace('/', " "));
            error::answer(StatusCode::INTERNAL_SERVER_ERROR, &CallError::LeftOut(name).to_string())
        }
    }
}

/// Returns whether a request appears to come from a browser, judging by the same headers as the IPFS daemon.
pub(crate) fn is_browser(client: &HeaderMap) -> bool {
    let agent = client.get(header::USER_AGENT).map_or(&b""[..], |agent| agent.as_bytes());
    client.contains_key(header::ORIGIN)
        || client.contains_key(header::REFERER)
        || agent.starts_with(b"Mozilla")
}
