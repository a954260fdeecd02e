//! The configuration files of a base folder.

use crate::{error::ConfigError, format::ConfigFormat};
use std::path::{Path, PathBuf};

/// The paths of `service.toml` and `service.json` in a base folder. Only one of the two files may exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigFiles {
    toml: PathBuf,
    json: PathBuf,
}

impl ConfigFiles {
    /// Returns the paths of `service.toml` and `service.json` in `base`.
    pub fn of(base: &Path) -> Self {
        let file = |format: ConfigFormat| base.join(format.file_name());
        Self { toml: file(ConfigFormat::Toml), json: file(ConfigFormat::Json) }
    }

    /// Returns the path of the file for `format`, whether or not it exists.
    pub fn path(&self, format: ConfigFormat) -> &Path {
        match format {
            ConfigFormat::Toml => &self.toml,
            ConfigFormat::Json => &self.json,
        }
    }

    /// Returns the format of the configuration file that exists.
    ///
    /// # Errors
    /// Neither file exists, or both do.
    pub fn existing(&self) -> Result<ConfigFormat, ConfigError> {
        let Self { toml, json } = self.clone();
        match (toml.exists(), json.exists()) {
            (true, true) => Err(ConfigError::TwoFiles { toml, json }),
            (true, false) => Ok(ConfigFormat::Toml),
            (false, true) => Ok(ConfigFormat::Json),
            (false, false) => Err(ConfigError::Missing { toml, json }),
        }
    }

    /// Returns whether a file in `format` already exists, which `init` would overwrite.
    ///
    /// # Errors
    /// A file in the other format exists; a folder may have only one configuration file.
    pub fn may_overwrite(&self, format: ConfigFormat) -> Result<bool, ConfigError> {
        let wanted = self.path(format);
        let exists = self.path(format.other());
        match (wanted.exists(), exists.exists()) {
            (there, false) => Ok(there),
            (true, true) => Err(ConfigError::TwoFiles { toml: self.toml.clone(), json: self.json.clone() }),
            (false, true) => {
                Err(ConfigError::OtherFile { exists: exists.to_owned(), wanted: format.file_name() })
            }
        }
    }
}
