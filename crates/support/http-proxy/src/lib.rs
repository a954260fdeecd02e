//! Chooses the proxy of an HTTP request by the rules of Go's `http.ProxyFromEnvironment`
//! (reference/cluster-service.md#proxies). reqwest's own rules are those of curl, with which a migrated peer may lose its Kubo.

mod exception;
mod rules;

pub use rules::{from_environment, needs_ca_certificates, proxy_for};
