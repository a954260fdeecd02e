//! Converts a configuration from TOML to JSON and back.

use crate::{
    environment::Environment,
    error::ConfigError,
    format::ConfigFormat,
    go_stores::GO_STORES,
    sections::Config,
    table::{self, Section},
};
use std::path::PathBuf;
use zeroize::Zeroizing;

/// A request to convert a configuration file between TOML and JSON.
#[derive(Debug, Clone)]
pub struct Conversion {
    /// The file to read; its name ends in `.toml` or `.json`.
    pub file: PathBuf,
    /// The Go datastore, such as `pebble`, to write a section for in JSON output. Go IPFS Cluster requires such a
    /// section.
    pub datastore: String,
}

/// The result of a conversion.
pub struct Converted {
    /// The content of the converted file, including secrets.
    pub text: Zeroizing<String>,
    /// Format of the text.
    pub format: ConfigFormat,
    /// One message for each part of the input that was omitted because the target format cannot express it.
    pub left_out: Vec<String>,
}

impl std::fmt::Debug for Converted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Converted").field("format", &self.format).finish_non_exhaustive()
    }
}

/// Failure to convert a configuration. The messages contain no secrets.
#[derive(Debug, thiserror::Error)]
pub enum ConvertError {
    /// The input configuration cannot be loaded.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The name of the file ends neither in `.toml` nor in `.json`.
    #[error(
        "cannot determine the format of {}: the file name must end in .toml or .json", path.display()
    )]
    Notation {
        /// The file.
        path: PathBuf,
    },
    /// The requested datastore is not one that Go IPFS Cluster supports.
    #[error("{found:?} is not a datastore of Go IPFS Cluster; choose pebble, badger3, badger or leveldb")]
    Datastore {
        /// The name that was given.
        found: String,
    },
    /// Some settings cannot be expressed in the target format.
    #[error(
        "cannot convert to {}: that format does not support the values of these settings: {}; nothing was \
         written. Change the values, or keep the current format",
        format.file_name(), keys.join(", ")
    )]
    Lost {
        /// Paths of the settings, such as `cluster.secret`.
        keys: Vec<String>,
        /// The format to which the file was to be converted.
        format: ConfigFormat,
    },
    /// The output file already exists.
    #[error("{} already exists: use --force to overwrite it", path.display())]
    Exists {
        /// The file that exists already.
        path: PathBuf,
    },
    /// The new file cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    Write {
        /// The file that cannot be written.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
}

impl Conversion {
    /// Converts the file from TOML to JSON or vice versa, ignoring environment variables. Verifies the output by
    /// parsing it again and comparing every setting with the original.
    ///
    /// # Errors
    /// The file is invalid, or has settings that the target format cannot express.
    pub fn run(&self) -> Result<Converted, ConvertError> {
        if !GO_STORES.contains(&self.datastore.as_str()) {
            return Err(ConvertError::Datastore { found: self.datastore.clone() });
        }
        let path = &self.file;
        let format = match path.extension().and_then(|extension| extension.to_str()) {
            Some("toml") => ConfigFormat::Toml,
            Some("json") => ConfigFormat::Json,
            _ => return Err(ConvertError::Notation { path: path.clone() }),
        };
        let nothing = Environment::default();
        let loaded = Config::from_layers(&Config::read(path)?, path, format, &nothing)?;
        let config = loaded.config;
        let (text, format) = match format {
            ConfigFormat::Toml => (config.to_json(&self.datastore), ConfigFormat::Json),
            ConfigFormat::Json => (config.to_toml(), ConfigFormat::Toml),
        };
        let (again, _) = Config::from_text(&text, path, format, &nothing)?;
        let keys = config.differences(&again);
        if !keys.is_empty() {
            return Err(ConvertError::Lost { keys, format });
        }
        let unknown = loaded.warnings.iter().map(ToString::to_string);
        let of_go = loaded.go_stores.iter().map(|store| {
            format!(
                "datastore.{store}: this section is for a datastore of Go IPFS Cluster and has no place in a service.toml"
            )
        });
        Ok(Converted { text, format, left_out: unknown.chain(of_go).collect() })
    }
}

impl Config {
    /// Lists the keys and sections in which two configurations differ.
    pub fn differences(&self, other: &Self) -> Vec<String> {
        let one = self.sections();
        let other = other.sections();
        let has = |sections: &[Section], path: &str| sections.iter().any(|section| section.path == path);
        let value = |sections: &[Section], path: &str| {
            let mut keys = sections.iter().flat_map(|section| &section.keys);
            keys.find(|key| key.path == path).map(|key| key.value.clone()).unwrap_or_default()
        };
        let sections = table::SECTIONS.iter().map(|section| section.path.as_str());
        let sections = sections.filter(|path| has(&one, path) != has(&other, path)).map(str::to_owned);
        let keys = table::keys().map(|key| &key.path);
        let keys = keys.filter(|path| value(&one, path) != value(&other, path)).cloned();
        sections.chain(keys).collect()
    }
}
