//! Changes the configuration file for a command that switches the consensus or moves the content.

use crate::{
    environment::Environment, error::ConfigError, format::ConfigFormat, go_stores::GO_STORES,
    loading::read_entries, sections::Config,
};
use cluster_runtime::{EditedFile, keep_copy_if_changed, prune_copies};
use std::{
    io,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// An error while changing a configuration file.
#[derive(Debug, thiserror::Error)]
pub enum RewriteError {
    /// The existing configuration cannot be loaded.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The configuration file or its `.old` backup cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    Write {
        /// The file that cannot be written.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}

impl Config {
    /// Applies `change` to the configuration file, and logs it as `what`. All other settings keep their values, but their
    /// order and comments are regenerated. The previous file is kept with the suffix `.old`.
    ///
    /// # Errors
    /// The file cannot be read or written; then it is unchanged.
    pub fn rewrite(base: &Path, what: &str, change: impl FnOnce(&mut Self)) -> Result<(), RewriteError> {
        let file = LockedConfig::open(base)?;
        let LockedConfig { path, format, text, .. } = &file;
        let loaded = Self::from_layers(text, path, *format, &Environment::default())?;
        let mut config = loaded.config;
        change(&mut config);
        let new = match format {
            ConfigFormat::Toml => config.to_toml(),
            ConfigFormat::Json => {
                // Go IPFS Cluster needs a section for one of its datastores. Name the same datastore as the old file
                // did, or else the default.
                config.to_json(loaded.go_stores.first().unwrap_or(&GO_STORES[0]))
            }
        };
        file.write(&new)?;
        tracing::info!(target: "config", "changed {what} in {}", path.display());
        Ok(())
    }
}

/// The configuration file of a folder, which no other command changes while this lives.
pub(crate) struct LockedConfig {
    pub(crate) path: PathBuf,
    pub(crate) format: ConfigFormat,
    pub(crate) text: Zeroizing<String>,
    file: EditedFile,
}

impl LockedConfig {
    pub(crate) fn open(base: &Path) -> Result<Self, ConfigError> {
        let (path, format) = Config::file(base)?;
        let file =
            EditedFile::lock(&path).map_err(|source| ConfigError::Read { path: path.clone(), source })?;
        Ok(Self { text: Config::read(&path)?, path, format, file })
    }

    /// Writes `text`, and keeps a copy of the file as it was.
    pub(crate) fn write(&self, text: &str) -> Result<(), RewriteError> {
        let failed = |source| RewriteError::Write { path: self.path.clone(), source };
        keep_copy_if_changed(self.file.path(), text.as_bytes()).map_err(failed)?;
        self.file.write(text.as_bytes()).map_err(failed)?;
        // A copy that stays does no harm, and the change is made.
        _ = prune_copies(self.file.path(), |copy| self.secret_in(copy));
        Ok(())
    }

    /// Returns what a copy says about the cluster secret, which decrypts backups.
    fn secret_in(&self, copy: &Path) -> Option<Vec<serde_json::Value>> {
        let entries = read_entries(&Config::read(copy).ok()?, "", self.format).ok()?;
        let of_secret = entries.into_iter().filter(|entry| entry.path.starts_with("cluster.secret"));
        Some(of_secret.map(|entry| entry.value).collect())
    }
}
