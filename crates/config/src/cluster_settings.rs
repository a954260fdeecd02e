//! The file `cluster-settings.json`: a copy of the settings for all peers, for whatever runs without the store.

use crate::{Config, side_file::write_json};
use cluster_core::{
    ReplicationFactors,
    cluster_settings::{ClusterSettings, SettingsEdit},
};
use std::{collections::BTreeMap, fs, io, path::Path, time::Duration};

const FILE: &str = "cluster-settings.json";

/// A damaged file counts as none: the peer writes it again when it starts.
pub(crate) fn read(base: &Path) -> ClusterSettings {
    let read = || {
        let values: BTreeMap<String, Option<String>> =
            serde_json::from_slice(&fs::read(base.join(FILE)).ok()?).ok()?;
        SettingsEdit::parse(&Vec::from_iter(values), ReplicationFactors::default()).ok()
    };
    read().unwrap_or_default().settings()
}

/// Brings the file in the folder `base` up to date.
///
/// # Errors
/// When the disk fails.
pub fn save_cluster_settings(base: &Path, settings: ClusterSettings) -> io::Result<()> {
    if read(base) == settings {
        Ok(())
    } else {
        write_json(&base.join(FILE), &BTreeMap::from_iter(settings.values()))
    }
}

impl Config {
    /// Returns the default replication factors: those of all peers, or else this peer's own.
    pub fn default_replication(&self) -> ReplicationFactors {
        self.cluster_settings.replication.unwrap_or(self.cluster.replication())
    }

    /// Returns the grace period of all peers, or else this peer's own.
    pub fn grace_period(&self) -> Duration {
        self.cluster_settings.grace_period.unwrap_or(self.cluster.repin_grace_period)
    }
}
