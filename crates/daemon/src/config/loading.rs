//! Loads the configuration of a folder from its file, or from the URL that the file names as its `source`. Environment
//! variables override it.

use super::{
    consensus::{ConsensusConfig, ConsensusKind},
    document::Document,
    environment::Environment,
    error::ConfigError,
    file::ConfigFiles,
    format::ConfigFormat,
    given_addresses::GivenAddresses,
    json_text,
    mistake::{Mistake, Origin, Problem},
    node::Node,
    sections::Config,
    source::{self, Lookup, SourceError, SourceUrl},
    toml_text,
};
use cluster_core::text;
use std::{
    collections::BTreeMap,
    mem,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// A loaded configuration, with the warnings and other details collected while parsing it.
pub(super) struct Loaded {
    pub(super) config: Config,
    /// Unknown keys, which are ignored.
    pub(super) warnings: Vec<Mistake>,
    /// Where each key was set. Keys missing from the map have their default values.
    pub(super) origins: BTreeMap<String, Origin>,
    /// Names of the Go IPFS Cluster datastores (such as `pebble`) that have a non-empty section in the file.
    pub(super) go_stores: Vec<&'static str>,
}

/// The kind of peer that the configuration is loaded for.
#[derive(Debug, Clone, Copy)]
pub(super) enum Role<'a> {
    /// An ordinary peer.
    Peer,
    /// A follower, whose API listens on a Unix socket.
    Follower {
        /// Path of the socket.
        socket: &'a str,
    },
}

impl Config {
    /// Loads the configuration of a base folder from its file, or from the URL that the file names as its `source`.
    /// Environment variables override it. Paths in it are relative to the folder. Unknown keys of a `service.json` are
    /// logged.
    ///
    /// # Errors
    /// The folder does not have exactly one configuration file, the file is unreadable, the URL cannot be fetched and
    /// has no cached copy, or some settings are invalid. All invalid settings are reported together.
    pub fn load(base: &Path, environment: &Environment) -> Result<Self, ConfigError> {
        Self::load_for(base, environment, Role::Peer, Lookup::UrlFirst)
    }

    /// Loads the configuration of a follower, whose REST API listens on the socket at `socket` (an absolute path)
    /// unless the environment says otherwise (reference/cluster-follow.md#run).
    ///
    /// # Errors
    /// As [`Config::load`].
    pub(crate) fn load_follower(
        base: &Path,
        socket: &str,
        environment: &Environment,
        lookup: Lookup,
    ) -> Result<Self, ConfigError> {
        Self::load_for(base, environment, Role::Follower { socket }, lookup)
    }

    fn load_for(
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
        lookup: Lookup,
    ) -> Result<Self, ConfigError> {
        let (loaded, place) = Self::load_layers(base, environment, role, lookup)?;
        Ok(loaded.log_warnings(&place))
    }

    /// Loads the configuration file, following its `source` URL if it has one. Also returns the path or URL that the
    /// settings came from.
    pub(super) fn load_layers(
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
        lookup: Lookup,
    ) -> Result<(Loaded, String), ConfigError> {
        let (path, format) = Self::file(base)?;
        let place = path.display().to_string();
        let root = read_root(&Self::read(&path)?, &place, format)?;
        match source::find(&root) {
            None => Ok((Self::from_root(&root, &place, format, base, environment, role)?, place)),
            Some(Err(mistake)) => Err(ConfigError::Mistakes { place, mistakes: vec![mistake] }),
            Some(Ok((_, others))) if !others.is_empty() && format == ConfigFormat::Toml => {
                Err(ConfigError::Mistakes { place, mistakes: others })
            }
            Some(Ok((url, others))) => {
                log_mistakes(&others, &place);
                Self::load_sourced(url, base, environment, role, lookup)
            }
        }
    }

    fn load_sourced(
        url: SourceUrl,
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
        lookup: Lookup,
    ) -> Result<(Loaded, String), ConfigError> {
        let (text, sourced) = source::read(url, base, lookup)?;
        let (place, format) = (sourced.url.to_string(), ConfigFormat::of_text(&text));
        let root = read_root(&text, &place, format)?;
        let mut loaded = Self::from_root(&root, &place, format, base, environment, role)?;
        source::keep(&text, &sourced, base);
        loaded.config.sourced = Some(sourced);
        Ok((loaded, place))
    }

    /// Returns the path of a folder's configuration, and its format.
    ///
    /// Fails if the folder has no configuration, or two.
    pub(crate) fn file(base: &Path) -> Result<(PathBuf, ConfigFormat), ConfigError> {
        let files = ConfigFiles::of(base);
        let format = files.existing()?;
        Ok((files.path(format).to_owned(), format))
    }

    /// Reads the text of a file.
    pub(super) fn read(path: &Path) -> Result<Zeroizing<String>, ConfigError> {
        let bytes = std::fs::read(path).map(Zeroizing::new);
        let bytes = bytes.map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let text = text::decode(&bytes).map_err(|why| ConfigError::Text { path: path.to_owned(), why })?;
        Ok(Zeroizing::new(text.into_owned()))
    }

    /// Parses `text`, the contents of the configuration file at `path`. Returns the configuration and a warning for
    /// each ignored unknown key. Paths of secret files are relative to the folder of `path`.
    ///
    /// # Errors
    /// Some settings in `text` or the environment are invalid (all are reported together), or `text` has a `source` URL
    /// instead of settings.
    pub fn from_text(
        text: &str,
        path: &Path,
        format: ConfigFormat,
        environment: &Environment,
    ) -> Result<(Self, Vec<Mistake>), ConfigError> {
        let loaded = Self::from_layers(text, path, format, environment)?;
        Ok((loaded.config, loaded.warnings))
    }

    /// Like [`Config::from_text`], but returns the whole `Loaded`, including the origin of each value.
    pub(super) fn from_layers(
        text: &str,
        path: &Path,
        format: ConfigFormat,
        environment: &Environment,
    ) -> Result<Loaded, ConfigError> {
        let place = path.display().to_string();
        let root = read_root(text, &place, format)?;
        let base = path.parent().unwrap_or(Path::new("."));
        Self::from_root(&root, &place, format, base, environment, Role::Peer)
    }

    fn from_root(
        root: &Node,
        place: &str,
        format: ConfigFormat,
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
    ) -> Result<Loaded, ConfigError> {
        if source::find(root).is_some() {
            return Err(SourceError::Nested { place: place.to_owned() }.into());
        }
        let mut document = Document::of_file(root, format);
        if let Role::Follower { socket } = role {
            document.become_follower(socket);
        }
        let missing =
            ![ConsensusKind::Crdt, ConsensusKind::Raft].iter().any(|kind| document.has(kind.section()));
        document.overlay(environment);
        let warnings = mem::take(&mut document.warnings);
        let (go_folders, go_stores) =
            (mem::take(&mut document.go_folders), mem::take(&mut document.go_stores));
        let origins = document.layers.origins();
        let mut result = document.check(base);
        if missing {
            result = Err(missing_consensus(result.err().unwrap_or_default()));
        }
        if let (Role::Follower { .. }, Ok(Self { consensus: ConsensusConfig::Raft(_), .. })) =
            (&role, &result)
        {
            result = Err(vec![cannot_be_followed()]);
        }
        match result {
            Ok(mut config) => {
                if let Role::Follower { .. } = role {
                    // Force these settings for a follower, overriding the file and environment variables.
                    config.cluster.follower_mode = true;
                    config.metrics.enable_stats = false;
                    config.tracing.enable_tracing = false;
                }
                let raft = config.consensus.raft().map(|raft| PathBuf::from(&raft.data_folder));
                let raft = raft.filter(|folder| !folder.as_os_str().is_empty());
                config.go_stores = go_folders.into_values().chain(raft).collect();
                config.given_addresses = GivenAddresses::among(&origins);
                config.format = format;
                Ok(Loaded { config, warnings, origins, go_stores })
            }
            Err(mistakes) => Err(ConfigError::Mistakes { place: place.to_owned(), mistakes }),
        }
    }
}

impl Loaded {
    /// Warns about unknown keys and keys that have no effect, then returns the configuration.
    fn log_warnings(self, place: &str) -> Config {
        log_mistakes(&self.warnings, place);
        for line in self.config.settings_without_effect() {
            tracing::info!(target: "config", "{line}");
        }
        self.config
    }
}

fn read_root(text: &str, place: &str, format: ConfigFormat) -> Result<Node, ConfigError> {
    let root = match format {
        ConfigFormat::Toml => toml_text::read(text),
        ConfigFormat::Json => json_text::read(text),
    };
    root.map_err(|mistakes| ConfigError::Syntax { place: place.to_owned(), format, mistakes })
}

/// Logs a warning for each ignored configuration key.
fn log_mistakes(warnings: &[Mistake], place: &str) {
    for warning in warnings {
        tracing::warn!(target: "config", "ignoring a setting in {place}: {warning}");
    }
}

/// Returns the error for trying to follow a Raft cluster. Raft replicates the pinset only to members, and a follower is
/// not a member.
fn cannot_be_followed() -> Mistake {
    let (found, expected) =
        ("raft consensus".to_owned(), "[consensus.crdt], the only one that can be followed".to_owned());
    Mistake {
        key: "consensus".to_owned(),
        problem: Problem::Value { found, expected },
        origin: Origin::Default,
    }
}

fn missing_consensus(mut mistakes: Vec<Mistake>) -> Vec<Mistake> {
    // Do not report the `consensus` section as missing if it was already reported as misspelt or invalid.
    if !mistakes.iter().any(|mistake| mistake.key.starts_with("consensus")) {
        let (found, expected) =
            ("no consensus section".to_owned(), "[consensus.crdt] or [consensus.raft]".to_owned());
        let problem = Problem::Value { found, expected };
        mistakes.push(Mistake { key: "consensus".to_owned(), problem, origin: Origin::Default });
    }
    mistakes
}
