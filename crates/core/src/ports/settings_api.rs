//! API operations on the settings for all peers (reference/configuration.md#settings-for-all-peers).

use super::cluster_api::Answer;
use crate::cluster_settings::ClusterSettings;

/// The settings, as one peer has them.
#[derive(Debug, Clone)]
pub struct SettingsReport {
    /// What is set for all peers.
    pub shared: ClusterSettings,
    /// The peer's own configuration, which has all settings.
    pub own: ClusterSettings,
    /// Names the peers that do not follow the settings, and says what else the operator should know.
    pub warnings: Vec<String>,
}

/// Reads and changes the settings for all peers.
pub trait SettingsApi: Send + Sync + 'static {
    /// Describes them.
    fn get(&self) -> SettingsReport;

    /// Sets each key to its value, or unsets it for `None`. The running peers have the change when this returns.
    fn edit(&self, changes: Vec<(String, Option<String>)>) -> Answer<'_, SettingsReport>;
}
