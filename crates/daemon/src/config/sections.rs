//! All settings of a peer, section by section.

use super::{
    cluster::ClusterConfig,
    consensus::ConsensusConfig,
    datastore::DatastoreConfig,
    embedded::EmbeddedConfig,
    format::ConfigFormat,
    gateway::GatewayConfig,
    given_addresses::GivenAddresses,
    http_api::HttpApiConfig,
    informers::InformersConfig,
    ipfs_http::IpfsHttpConfig,
    observations::{MetricsConfig, TracingConfig},
    proxy::ProxyConfig,
    source::Sourced,
    tracker::{AllocatorConfig, MonitorConfig, TrackerConfig},
    walk::{HasKeys, Section, Walk},
};
use std::{mem, path::PathBuf};

/// The validated configuration of a peer. An optional section is `None` if its component is disabled.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Config {
    /// General settings, such as the peer's name and the cluster secret.
    pub cluster: ClusterConfig,
    /// How the peers agree on the pinset.
    pub consensus: ConsensusConfig,
    /// REST API.
    pub restapi: Option<HttpApiConfig>,
    /// Pinning Service API.
    pub pinsvcapi: Option<HttpApiConfig>,
    /// The IPFS proxy.
    pub ipfsproxy: Option<ProxyConfig>,
    /// The gateway.
    pub gateway: Option<GatewayConfig>,
    /// The connection to the IPFS daemon.
    pub ipfshttp: IpfsHttpConfig,
    /// The embedded IPFS node. If this is set, the peer uses no IPFS daemon.
    pub embedded: Option<EmbeddedConfig>,
    /// The pin tracker.
    pub tracker: TrackerConfig,
    /// The monitor, which watches for expired peer metrics.
    pub monitor: MonitorConfig,
    /// The allocator, which chooses the peers that hold each pin.
    pub allocator: AllocatorConfig,
    /// The informers, which broadcast this peer's metrics.
    pub informers: InformersConfig,
    /// Prometheus metrics.
    pub metrics: MetricsConfig,
    /// Request tracing.
    pub tracing: TracingConfig,
    /// The on-disk datastore.
    pub datastore: DatastoreConfig,
    /// Format of the file that the settings were read from.
    pub format: ConfigFormat,
    /// Folders that are configured for Go IPFS Cluster's datastores, relative to the base folder.
    pub go_stores: Vec<PathBuf>,
    /// Which listen addresses were set by environment variables.
    pub given_addresses: GivenAddresses,
    /// Set if the settings came from the file's `source` URL rather than from the file itself.
    pub sourced: Option<Sourced>,
}

impl HasKeys for Config {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let about = "The peer itself: its name, its private network, and the defaults for pins.";
        walk.section("cluster", about, &mut self.cluster);
        self.consensus.keys(walk);

        let about = "The REST API, which cluster-ctl and scripts use. Without this section it is off.";
        walk.optional_section("api.restapi", about, &mut self.restapi, HttpApiConfig::on_port(9094));
        let about = "The Pinning Service API. Without this section it is off.";
        walk.optional_section("api.pinsvcapi", about, &mut self.pinsvcapi, HttpApiConfig::on_port(9097));
        let about = "The IPFS proxy: the API of an IPFS daemon, but pins go to the cluster. Without this section it is off.";
        walk.optional_section("api.ipfsproxy", about, &mut self.ipfsproxy, ProxyConfig::default());
        let about =
            "The gateway, which serves the cluster's content over HTTP. Without this section it is off.";
        walk.optional_section("api.gateway", about, &mut self.gateway, GatewayConfig::default());

        let about = "The IPFS daemon that holds the content.";
        walk.section("ipfs_connector.ipfshttp", about, &mut self.ipfshttp);
        let about = "The IPFS node inside the peer. With this section, it holds the content, and only pin_timeout, unpin_disable and informer_trigger_interval of ipfs_connector.ipfshttp apply.";
        walk.optional_section(
            "ipfs_connector.embedded",
            about,
            &mut self.embedded,
            EmbeddedConfig::default(),
        );
        let about = "The tracker, which makes the IPFS daemon hold this peer's share of the pinset.";
        walk.section("pin_tracker.stateless", about, &mut self.tracker);
        let about = "The monitor, which watches the metrics of all peers.";
        walk.section("monitor.pubsubmon", about, &mut self.monitor);
        let mut allocator = Some(mem::take(&mut self.allocator));
        let about = "The allocator, which chooses the peers that hold a pin.";
        walk.optional_section("allocator.balanced", about, &mut allocator, AllocatorConfig::default());
        self.allocator = allocator.unwrap_or_else(AllocatorConfig::without_section);
        self.informers.keys(walk);

        walk.section("observations.metrics", "Metrics for Prometheus.", &mut self.metrics);
        let about = "Traces of requests and of the tracker's work.";
        walk.section("observations.tracing", about, &mut self.tracing);
        self.datastore.keys(walk);
    }
}

impl Config {
    /// Lists the sections that are present, with the values of their keys.
    pub(super) fn sections(&self) -> Vec<Section> {
        // Clone because `Walk` takes the settings by `&mut`, even when it only lists them.
        Walk::write(&mut self.clone())
    }
}
