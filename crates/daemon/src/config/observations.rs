//! The `observations` group (reference/configuration.md#all-keys).

use super::{
    address::{AddressUse, tcp},
    declaration::keys,
    key::{SECOND, key},
    walk::Walk,
};
use cluster_core::Multiaddr;
use multiaddr::Protocol;
use std::{net::Ipv4Addr, time::Duration};

keys! {
    /// Settings of the metrics for Prometheus.
    pub struct MetricsConfig {
        /// Serve metrics for Prometheus.
        enable_stats: bool = key(false),
        /// Address on which the metrics are served.
        prometheus_endpoint: Multiaddr = key(tcp(Ipv4Addr::LOCALHOST, 8888)).used_as(AddressUse::Tcp),
        /// Without effect: the metrics are read whenever Prometheus asks for them.
        reporting_interval: Duration = key(30 * SECOND)
            .without_effect("the metrics are read whenever Prometheus asks for them"),
    }
}

keys! {
    /// Settings of traces.
    pub struct TracingConfig {
        /// Send traces to a collector.
        enable_tracing: bool = key(false),
        /// Address of the collector.
        jaeger_agent_endpoint: Multiaddr = key(jaeger()).used_as(AddressUse::Collector),
        /// Share of the traces that is sent, between 0 and 1.
        sampling_prob: f64 = key(0.3),
        /// Name of this peer's service in the collector; the peer's name is added to it.
        service_name: String = key("cluster-daemon".to_owned()).label(),
    }
    rules Self::check;
}

impl TracingConfig {
    fn check(&self, walk: &mut Walk<'_>) {
        if !(0.0..=1.0).contains(&self.sampling_prob) {
            walk.reject("sampling_prob", self.sampling_prob.to_string(), "a number between 0 and 1");
        }
    }
}

/// Returns Go IPFS Cluster's default collector address: the standard Jaeger agent port on 0.0.0.0, which as a
/// destination means the local machine.
fn jaeger() -> Multiaddr {
    Multiaddr::from(Ipv4Addr::UNSPECIFIED).with(Protocol::Udp(6831))
}
