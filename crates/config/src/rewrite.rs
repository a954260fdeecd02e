//! Changes the configuration file for a command that switches the consensus or moves the content.

use crate::{
    environment::Environment, error::ConfigError, format::ConfigFormat, go_stores::GO_STORES,
    sections::Config,
};
use cluster_runtime::{PRIVATE, replace_keeping_copy};
use std::{
    io,
    path::{Path, PathBuf},
};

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
        let (path, format) = Self::file(base)?;
        let (text, nothing) = (Self::read(&path)?, Environment::default());
        let loaded = Self::from_layers(&text, &path, format, &nothing)?;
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
        replace_config(&path, &new)?;
        tracing::info!(target: "config", "changed {what} in {}", path.display());
        Ok(())
    }
}

/// Replaces the file at `path`, or the target of the link that it is, and keeps a copy.
pub(crate) fn replace_config(path: &Path, text: &str) -> Result<(), RewriteError> {
    let written =
        path.canonicalize().and_then(|target| replace_keeping_copy(&target, PRIVATE, text.as_bytes()));
    written.map_err(|source| RewriteError::Write { path: path.to_owned(), source })
}
