//! The `api.ipfsproxy` section (reference/configuration.md#apiipfsproxy).

use crate::{
    address::tcp,
    http_api::HttpLimits,
    notation::{AnyDuration, MINUTE, Passwords, TcpAddress, TcpAddresses},
    secret_text::SecretText,
};
use cluster_core::Multiaddr;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{collections::BTreeMap, net::Ipv4Addr, path::PathBuf, time::Duration};

/// The release and the beta. Kubo admits both.
const COMPANION: [&str; 2] = ["nibjojkomfdiaoajekhjakgkdhaomnch", "hjoieblefckbooibpepigmacodalfndh"];

/// Settings of the IPFS proxy, which answers in place of the IPFS daemon's API.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ProxyConfig {
    /// Addresses on which the proxy listens. Any address but loopback needs basic_auth_credentials.
    #[default(vec![tcp(Ipv4Addr::LOCALHOST, 9095)])]
    #[serde(with = "TcpAddresses")]
    pub listen_multiaddress: Vec<Multiaddr>,
    /// RPC API of the IPFS daemon that gets the calls which the cluster does not answer.
    #[default(tcp(Ipv4Addr::LOCALHOST, 5001))]
    #[serde(with = "TcpAddress")]
    pub node_multiaddress: Multiaddr,
    /// Use HTTPS for calls to that daemon.
    #[schemars(extend("hidden" = true))]
    pub node_https: bool,
    /// Users and their passwords. Without this key, everyone who reaches the API may use it.
    /// basic_auth_credentials_file = "…" reads lines of user:password from a file of mode 0600 instead.
    #[serde(with = "Passwords")]
    #[schemars(extend("ours" = true))]
    pub basic_auth_credentials: Option<BTreeMap<String, SecretText>>,
    /// File that holds the users and passwords, one user:password a line.
    #[schemars(extend("hidden" = true))]
    pub basic_auth_credentials_file: Option<PathBuf>,
    /// Web pages and extensions that may use the proxy, besides its own origin. The default names IPFS Companion in Chromium.
    #[default(COMPANION.map(|id| format!("chrome-extension://{id}")).into())]
    #[schemars(extend("hidden" = true))]
    pub cors_allowed_origins: Vec<String>,
    /// With an embedded node, pin add answers only once a peer has the content, as with --timeout.
    #[schemars(extend("hidden" = true))]
    pub wait_for_pins: bool,
    /// File for the access log. If no file is named, its lines go to the peer's own log.
    pub log_file: Option<PathBuf>,
    /// Limits of a request.
    #[default(HttpLimits { idle_timeout: Some(MINUTE), ..Default::default() })]
    #[serde(flatten)]
    pub limits: HttpLimits,
    /// Response headers of the daemon that are copied into the responses of the cluster.
    #[schemars(extend("hidden" = true))]
    pub extract_headers_extra: Vec<String>,
    /// Path of the call to the daemon whose response has these headers.
    #[default("/api/v0/version")]
    #[schemars(extend("hidden" = true))]
    pub extract_headers_path: String,
    /// How long the copied headers are used before the daemon is asked again; 0s means for ever.
    #[default(5 * MINUTE)]
    #[serde(with = "AnyDuration")]
    #[schemars(extend("hidden" = true))]
    pub extract_headers_ttl: Duration,
}
