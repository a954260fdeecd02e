//! The `observations` group (reference/configuration.md#all-keys).

use crate::{
    address::tcp,
    kind::Kind,
    notation::{CollectorAddress, PositiveDuration, SECOND, TcpAddress},
};
use cluster_core::Multiaddr;
use multiaddr::Protocol;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{net::Ipv4Addr, time::Duration};

/// Settings of the metrics for Prometheus.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct MetricsConfig {
    /// Serve metrics for Prometheus.
    pub enable_stats: bool,
    /// Address on which the metrics are served.
    #[default(tcp(Ipv4Addr::LOCALHOST, 8888))]
    #[serde(with = "TcpAddress")]
    pub prometheus_endpoint: Multiaddr,
    /// Without effect: the metrics are read whenever Prometheus asks for them.
    #[default(30 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub reporting_interval: Duration,
}

/// Settings of traces.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TracingConfig {
    /// Send traces to a collector.
    pub enable_tracing: bool,
    /// Address of the collector.
    #[default(jaeger())]
    #[serde(with = "CollectorAddress")]
    pub jaeger_agent_endpoint: Multiaddr,
    /// Share of the traces that is sent, between 0 and 1.
    #[default(0.3)]
    pub sampling_prob: f64,
    /// Name of this peer's service in the collector; the peer's name is added to it.
    #[default("cluster-daemon")]
    #[schemars(extend("kind" = Kind::Label))]
    pub service_name: String,
}

/// Returns Go IPFS Cluster's default collector address: the standard Jaeger agent port on 0.0.0.0, which as a
/// destination means the local machine.
fn jaeger() -> Multiaddr {
    Multiaddr::from(Ipv4Addr::UNSPECIFIED).with(Protocol::Udp(6831))
}
