//! The `api.gateway` section (reference/configuration.md#apigateway).

use super::{
    address::{AddressUse, tcp},
    declaration::keys,
    key::key,
};
use cluster_core::Multiaddr;
use std::{net::Ipv4Addr, path::PathBuf};

keys! {
    /// Settings of the gateway.
    pub struct GatewayConfig {
        /// Addresses on which the gateway listens. Everybody who reaches one can read the content whose CID they know.
        listen_multiaddress: Vec<Multiaddr> = key(vec![tcp(Ipv4Addr::LOCALHOST, 8080)]).used_as(AddressUse::Tcp),
        /// File for the access log. If no file is named, requests are logged only at the level debug.
        log_file: Option<PathBuf> = key(None),
    }
}
