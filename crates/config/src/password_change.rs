//! Gives the APIs of an existing configuration other users, and changes nothing else (reference/access.md#passwords).

use crate::{
    Config, ConfigError, Environment, Origin, edit,
    loading::read_entries,
    passwords::parse_users,
    rewrite::{LockedConfig, RewriteError},
    source,
};
use serde_json::json;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

const APIS: [&str; 3] = ["api.restapi", "api.pinsvcapi", "api.ipfsproxy"];
const KEY: &str = "basic_auth_credentials";

/// Why the passwords cannot be changed. No message has one in it.
#[derive(Debug, thiserror::Error)]
pub enum PasswordError {
    /// The new users are malformed.
    #[error("{0}")]
    Users(String),
    /// The configuration has other mistakes.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The file cannot be written.
    #[error(transparent)]
    Write(#[from] RewriteError),
    /// The file has only a `source`.
    #[error("this peer takes its settings from a URL, so its own file cannot hold a password")]
    Sourced,
    /// The file has no API, or writes one in a way that cannot be edited.
    #[error("{} has no table of an API that could take it", .0.display())]
    NoApi(PathBuf),
}

/// A configuration file with new passwords, which is valid and not yet written.
pub struct PasswordChange {
    /// The file.
    pub path: PathBuf,
    /// The settings that will be in effect.
    pub config: Config,
    /// The environment variables that override the new passwords.
    pub overridden_by: Vec<String>,
    /// Whether environment variables differ from the file in other settings.
    pub has_other_overrides: bool,
    text: Zeroizing<String>,
    file: LockedConfig,
}

impl PasswordChange {
    /// Prepares the change for the peer in `base`. `users` has the form of a `basic_auth_credentials_file`.
    ///
    /// # Errors
    /// The result would not be valid. The old passwords need not be: their file may be lost.
    pub fn prepare(base: &Path, users: &str, environment: &Environment) -> Result<Self, PasswordError> {
        let users = json!(parse_users(users).map_err(PasswordError::Users)?);
        let file = LockedConfig::open(base)?;
        let path = file.path.clone();
        let format = file.format;
        let mut text = file.text.clone();
        let entries = read_entries(&text, &path.display().to_string(), format)?;
        if source::find(&entries).is_some() {
            return Err(PasswordError::Sourced);
        }
        let has = |path: &str| entries.iter().any(|entry| entry.path == path);
        if !APIS.into_iter().any(has) {
            return Err(PasswordError::NoApi(path));
        }
        for api in APIS.into_iter().filter(|api| has(api)) {
            // A key and its `_file` variant exclude each other.
            let unset = Some((format!("{api}.{KEY}_file"), json!(""))).filter(|(key, _)| has(key));
            for (key, value) in unset.into_iter().chain([(format!("{api}.{KEY}"), users.clone())]) {
                text = Zeroizing::new(
                    edit::set(&text, format, &key, &value)
                        .ok_or_else(|| PasswordError::NoApi(path.clone()))?,
                );
            }
        }
        let loaded = Config::from_layers(&text, &path, format, environment)?;
        let has_other_overrides = !Config::from_layers(&text, &path, format, &Environment::default())
            .is_ok_and(|file| file.config.differences(&loaded.config).iter().all(|key| key.contains(KEY)));
        let overridden_by = loaded.origins.into_iter().filter_map(|(key, origin)| match origin {
            Origin::Variable(name) if key.contains(KEY) => Some(name),
            _ => None,
        });
        Ok(Self {
            path,
            config: loaded.config,
            overridden_by: overridden_by.collect(),
            has_other_overrides,
            text,
            file,
        })
    }

    /// Writes the file, and keeps a copy.
    ///
    /// # Errors
    /// When the disk fails. Then the file is unchanged.
    pub fn write(&self) -> Result<(), PasswordError> {
        Ok(self.file.write(&self.text)?)
    }
}
