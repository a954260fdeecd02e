//! All settings of a peer, section by section.

use crate::{
    cluster::ClusterConfig,
    consensus::ConsensusConfig,
    datastore::{DatastoreConfig, EngineSections},
    embedded::EmbeddedConfig,
    format::ConfigFormat,
    gateway::GatewayConfig,
    http_api::HttpApiConfig,
    https::HttpsConfig,
    informers::InformersConfig,
    ipfs_http::IpfsHttpConfig,
    observations::{MetricsConfig, TracingConfig},
    proxy::ProxyConfig,
    source_url::Sourced,
    tracker::{AllocatorConfig, MonitorConfig, TrackerConfig},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{collections::BTreeMap, path::PathBuf};

/// The validated configuration of a peer. An optional section is `None` if its component is disabled. `Debug` hides the
/// secrets, but `Serialize` does not.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    /// The peer itself: its name, its private network, and the defaults for pins.
    pub cluster: ClusterConfig,
    /// How the peers agree on the pinset.
    #[serde(flatten)]
    pub consensus: ConsensusConfig,
    /// The REST API, which cluster-ctl and scripts use. Without this section it is off.
    #[serde(rename = "api.restapi")]
    pub restapi: Option<HttpApiConfig>,
    /// The Pinning Service API. Without this section it is off.
    #[serde(rename = "api.pinsvcapi")]
    #[schemars(extend("defaults" = HttpApiConfig::on_port(9097)))]
    pub pinsvcapi: Option<HttpApiConfig>,
    /// The IPFS proxy: the API of an IPFS daemon, but pins go to the cluster. Without this section it is off.
    #[serde(rename = "api.ipfsproxy")]
    #[schemars(extend("defaults" = ProxyConfig::default()))]
    pub ipfsproxy: Option<ProxyConfig>,
    /// The gateway, which serves the cluster's content over HTTP. Without this section it is off.
    #[serde(rename = "api.gateway")]
    pub gateway: Option<GatewayConfig>,
    /// HTTPS for the gateway and the APIs, with certificates that the peer gets and renews. Without this section it is off.
    #[serde(rename = "api.https")]
    pub https: Option<HttpsConfig>,
    /// The IPFS daemon that holds the content.
    #[serde(rename = "ipfs_connector.ipfshttp")]
    pub ipfshttp: IpfsHttpConfig,
    /// The IPFS node inside the peer. With this section, it holds the content, and only pin_timeout, unpin_disable and
    /// informer_trigger_interval of ipfs_connector.ipfshttp apply.
    #[serde(rename = "ipfs_connector.embedded")]
    pub embedded: Option<EmbeddedConfig>,
    /// The tracker, which makes the IPFS daemon hold this peer's share of the pinset.
    #[serde(rename = "pin_tracker.stateless")]
    pub tracker: TrackerConfig,
    /// The monitor, which watches the metrics of all peers.
    #[serde(rename = "monitor.pubsubmon")]
    pub monitor: MonitorConfig,
    /// The allocator, which chooses the peers that hold a pin.
    #[default(AllocatorConfig::without_section())]
    #[serde(rename = "allocator.balanced")]
    #[schemars(with = "Option<AllocatorConfig>")]
    pub allocator: AllocatorConfig,
    /// The informers, which broadcast this peer's metrics.
    #[serde(flatten)]
    pub informers: InformersConfig,
    /// Metrics for Prometheus.
    #[serde(rename = "observations.metrics")]
    pub metrics: MetricsConfig,
    /// Traces of requests and of the tracker's work.
    #[serde(rename = "observations.tracing")]
    pub tracing: TracingConfig,
    /// The on-disk datastore.
    #[serde(flatten, deserialize_with = "EngineSections::read", serialize_with = "EngineSections::write")]
    #[schemars(with = "EngineSections")]
    pub datastore: DatastoreConfig,
    /// Format of the file that the settings were read from.
    #[serde(skip)]
    pub format: ConfigFormat,
    /// Folders that are configured for Go IPFS Cluster's datastores, relative to the base folder.
    #[serde(skip)]
    pub go_stores: Vec<PathBuf>,
    /// The environment variables that set listen addresses, by the path of the key. If such an address exposes an API
    /// to the network, that is assumed to be intentional.
    #[serde(skip)]
    pub listen_variables: BTreeMap<String, String>,
    /// The links of the variable `IPFS_NS_MAP`, which count instead of those in DNS.
    #[serde(skip)]
    pub fixed_links: String,
    /// What `cluster-ctl config set` had changed for all peers when this one last ran. It overrides `cluster`.
    #[serde(skip)]
    pub cluster_settings: cluster_core::cluster_settings::ClusterSettings,
    /// Set if the settings came from the file's `source` URL rather than from the file itself.
    #[serde(skip)]
    pub sourced: Option<Sourced>,
}
