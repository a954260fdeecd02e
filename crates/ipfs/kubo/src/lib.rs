//! Implements the `IpfsConnector` trait on top of Kubo's HTTP RPC API (reference/behaviour.md#calls-to-ipfs).

mod answer;
mod api_secret;
mod config;
mod endpoint;
mod kubo;
mod lanes;
mod lines;
mod metrics;
mod release;
mod rpc;
mod throttle;
mod transport;
mod trustless_gateway;

pub use api_secret::{ApiSecret, NotAnApiSecret};
pub use config::{KuboConfig, KuboConfigError};
pub use kubo::{Kubo, inventory::NamedPin};
pub use metrics::KuboMetrics;
pub use release::TooOld;
pub use trustless_gateway::{BadGatewayUrl, GatewayUrl, TrustlessGateway};
