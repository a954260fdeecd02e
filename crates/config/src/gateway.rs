//! The `api.gateway` section (reference/configuration.md#apigateway).

use crate::{
    address::tcp,
    notation::{AtLeast, HostNames, OptionalNumber, TcpAddresses},
};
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
    /// Hosts, such as "localhost" or "gateway.example", below which each CID and each name gets a subdomain, and so an
    /// origin of its own in the browser.
    #[serde(with = "HostNames")]
    pub subdomain_hosts: Vec<String>,
    /// Look up the host of a request in DNS, and serve the website that its DNSLink names. init switches it on.
    pub websites: bool,
    /// Serve /routing/v1, through which anybody who reaches the gateway can store IPNS records. init switches it on.
    pub routing_api: bool,
    /// Fetch for visitors what the cluster does not hold: from the public network if the embedded node is on it, and
    /// from its gateways. Then anybody can have any content served from your address.
    pub fetch_from_strangers: bool,
    /// How many connections, and how many responses, each port of the gateway serves at once. Further ones are refused.
    #[default(8192)]
    #[serde(with = "AtLeast::<1>")]
    pub max_connections: u32,
    /// How many of them one IP address may have. 0 means a sixteenth, and three quarters for a private address, which may be
    /// that of a reverse proxy.
    #[serde(with = "OptionalNumber")]
    pub max_connections_per_address: Option<u64>,
    /// File for the access log. If no file is named, requests are logged only at the level debug.
    pub log_file: Option<PathBuf>,
}
