//! The settings for all peers (reference/configuration.md#settings-for-all-peers).

use cluster_core::ports::settings_api::SettingsReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings that can be changed for all peers, as the contacted peer uses them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Settings {
    /// One for each key.
    pub settings: Vec<Setting>,
    /// Names the peers that do not follow them, and says what else the operator should know.
    pub warnings: Vec<String>,
}

/// The value of one key.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Setting {
    /// The key, as in the section `cluster` of the configuration.
    pub key: String,
    /// The value.
    pub value: String,
    /// `cluster` if it is set for all peers, and `peer` if it comes from the peer's own configuration.
    pub source: String,
}

impl From<SettingsReport> for Settings {
    fn from(SettingsReport { shared, own, warnings }: SettingsReport) -> Self {
        let shared = shared.values();
        let setting = |(key, own): (&str, String)| {
            let found = shared.iter().find(|(shared, _)| *shared == key);
            let (value, source) = found.map_or((own, "peer"), |(_, value)| (value.clone(), "cluster"));
            Setting { key: key.to_owned(), value, source: source.to_owned() }
        };
        Self { settings: own.values().into_iter().map(setting).collect(), warnings }
    }
}
