//! The `informer` group (reference/configuration.md#all-keys).

use crate::notation::{AtLeast, DiskMetricName, PositiveDuration, SECOND};
use cluster_core::metric::DiskMetric;
use cluster_core::policy::{DEFAULT_SITE, SITE, Selector};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{collections::BTreeMap, time::Duration};

/// Settings of the informers, which broadcast this peer's metrics. `None` disables an informer.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct InformersConfig {
    /// Broadcasts how much space the IPFS daemon of this peer has.
    #[serde(rename = "informer.disk")]
    pub disk: Option<DiskConfig>,
    /// Broadcasts this peer's tags, such as its region. Pins are spread over peers with different values.
    #[serde(rename = "informer.tags")]
    pub tags: Option<TagsConfig>,
    /// Broadcasts how many pins wait to be pinned on this peer.
    #[serde(rename = "informer.pinqueue")]
    pub pinqueue: Option<PinqueueConfig>,
}

/// Settings of the disk informer.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DiskConfig {
    /// How long other peers may use a value that was sent. A new one is sent after half of this time.
    #[default(30 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub metric_ttl: Duration,
    /// What is measured: freespace (bytes left) or reposize (bytes used).
    #[default(DiskMetric::FreeSpace)]
    #[serde(with = "DiskMetricName")]
    pub metric_type: DiskMetric,
}

/// Settings of the tags informer.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TagsConfig {
    /// How long other peers may use a value that was sent. A new one is sent after half of this time.
    #[default(30 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub metric_ttl: Duration,
    /// This peer's tags: a name and a value for each.
    #[default([(SITE.to_owned(), DEFAULT_SITE.to_owned())].into())]
    #[schemars(extend("missing_in_json" = {}))]
    pub tags: BTreeMap<String, String>,
}

/// Checks the name of a site, which a policy must be able to name.
///
/// # Errors
/// With a text for the operator.
pub fn site_name(name: &str) -> Result<String, String> {
    let tag = format!("{SITE}={name}").parse::<Selector>();
    tag.map(|tag| tag.value).map_err(|_| "give one name, without a comma".to_owned())
}

/// Settings of the queue informer.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PinqueueConfig {
    /// How long other peers may use a value that was sent. A new one is sent after half of this time.
    #[default(30 * SECOND)]
    #[serde(with = "PositiveDuration")]
    pub metric_ttl: Duration,
    /// The number of waiting pins is divided by this and rounded down before peers are compared, so that small
    /// differences do not count. 0 compares the exact numbers.
    #[default(100_000)]
    #[serde(with = "AtLeast::<0>")]
    #[schemars(extend("missing_in_json" = 0))]
    pub weight_bucket_size: u64,
}
