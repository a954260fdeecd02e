//! The `api.gateway` section (reference/configuration.md#apigateway).

use super::{address::tcp, notation::TcpAddresses};
use cluster_core::Multiaddr;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{net::Ipv4Addr, path::PathBuf};

/// Settings of the gateway.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct GatewayConfig {
    /// Addresses on which the gateway listens. Everybody who reaches one can read the content whose CID they know.
    #[default(vec![tcp(Ipv4Addr::LOCALHOST, 8080)])]
    #[serde(with = "TcpAddresses")]
    pub listen_multiaddress: Vec<Multiaddr>,
    /// File for the access log. If no file is named, requests are logged only at the level debug.
    pub log_file: Option<PathBuf>,
}
