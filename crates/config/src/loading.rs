//! Loads the configuration of a folder from its file, or from the URL that the file names as its `source`. Environment
//! variables override it.

use crate::{
    document::Document,
    environment::Environment,
    error::ConfigError,
    file::ConfigFiles,
    format::ConfigFormat,
    mistake::{Mistake, Origin, wrong},
    sections::Config,
    source::{self, Lookup, ReadPublicFile, SourceError},
    source_url::SourceUrl,
    syntax::{self, Entry},
};
use cluster_core::text;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// If a follower's folder has this file, the follower has an embedded node with the settings in it.
pub const FOLLOWER_NODE: &str = "node.toml";
/// The volunteer's own settings of the section `cluster`. They override the published ones.
pub const FOLLOWER_SETTINGS: &str = "follower.toml";

/// A loaded configuration, with the warnings and other details collected while parsing it.
pub(crate) struct Loaded {
    pub(crate) config: Config,
    /// Unknown keys, which are ignored.
    pub(crate) warnings: Vec<Mistake>,
    /// Where each key was set. Keys missing from the map have their default values.
    pub(crate) origins: BTreeMap<String, Origin>,
    /// Names of the Go IPFS Cluster datastores (such as `pebble`) that have a non-empty section in the file.
    pub(crate) go_stores: Vec<&'static str>,
}

/// The kind of peer that the configuration is loaded for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Role<'a> {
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
        let (loaded, place) = Self::load_layers(base, environment, Role::Peer, Lookup::UrlFirst, None)?;
        Ok(loaded.log_warnings(&place))
    }

    /// Loads the configuration of a follower, whose REST API listens on the socket at `socket` (an absolute path)
    /// unless the environment says otherwise (reference/cluster-follow.md#run).
    ///
    /// # Errors
    /// As [`Config::load`].
    pub fn load_follower(
        base: &Path,
        socket: &str,
        environment: &Environment,
        lookup: Lookup,
        read_public: ReadPublicFile,
    ) -> Result<Self, ConfigError> {
        let (loaded, place) =
            Self::load_layers(base, environment, Role::Follower { socket }, lookup, Some(read_public))?;
        Ok(loaded.log_warnings(&place))
    }

    /// Loads the configuration file, following its `source` URL if it has one. Also returns the path or URL that the
    /// settings came from.
    pub(crate) fn load_layers(
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
        lookup: Lookup,
        read_public: Option<ReadPublicFile>,
    ) -> Result<(Loaded, String), ConfigError> {
        let (path, format) = Self::file(base)?;
        let place = path.display().to_string();
        let entries = read_entries(&Self::read(&path)?, &place, format)?;
        match source::find(&entries) {
            None => Ok((Self::from_entries(&entries, &place, format, base, environment, role)?, place)),
            Some(Err(mistake)) => Err(ConfigError::Mistakes { place, mistakes: vec![mistake] }),
            Some(Ok((_, others))) if !others.is_empty() && format == ConfigFormat::Toml => {
                Err(ConfigError::Mistakes { place, mistakes: others })
            }
            Some(Ok((url, others))) => {
                log_mistakes(&others, &place);
                Self::load_sourced(url, base, environment, role, lookup, read_public)
            }
        }
    }

    fn load_sourced(
        url: SourceUrl,
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
        lookup: Lookup,
        read_public: Option<ReadPublicFile>,
    ) -> Result<(Loaded, String), ConfigError> {
        let own = match role {
            Role::Follower { socket } if url.in_ipfs().is_some() => {
                Some(Self::initial_follower(base, socket, environment)?)
            }
            _ => None,
        };
        let (text, sourced) = source::read(url, base, own.as_ref().zip(read_public), lookup)?;
        let place = sourced.url.to_string();
        let format = ConfigFormat::of_text(&text);
        let entries = read_entries(&text, &place, format)?;
        let mut loaded = Self::from_entries(&entries, &place, format, base, environment, role)?;
        source::keep(&text, &sourced, base);
        loaded.config.sourced = Some(sourced);
        Ok((loaded, place))
    }

    /// Returns the path of a folder's configuration, and its format.
    ///
    /// Fails if the folder has no configuration, or two.
    pub fn file(base: &Path) -> Result<(PathBuf, ConfigFormat), ConfigError> {
        let files = ConfigFiles::of(base);
        let format = files.existing()?;
        Ok((files.path(format).to_owned(), format))
    }

    /// Returns the settings in the file of `base` alone, without variables and without fetching a URL, if they are valid.
    pub fn stored(base: &Path) -> Option<Self> {
        let (path, format) = Self::file(base).ok()?;
        Some(Self::from_layers(&Self::read(&path).ok()?, &path, format, &Environment::default()).ok()?.config)
    }

    /// Reads the text of a file.
    pub(crate) fn read(path: &Path) -> Result<Zeroizing<String>, ConfigError> {
        let bytes = std::fs::read(path).map(Zeroizing::new);
        let bytes = bytes.map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let text = text::decode(&bytes).map_err(|why| ConfigError::Text { path: path.to_owned(), why })?;
        Ok(Zeroizing::new(text))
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
    pub(crate) fn from_layers(
        text: &str,
        path: &Path,
        format: ConfigFormat,
        environment: &Environment,
    ) -> Result<Loaded, ConfigError> {
        let place = path.display().to_string();
        let entries = read_entries(text, &place, format)?;
        let base = path.parent().unwrap_or(Path::new("."));
        Self::from_entries(&entries, &place, format, base, environment, Role::Peer)
    }

    /// Gives `document` the API, the node and the own settings of the follower in `base`.
    pub(crate) fn become_follower(
        document: &mut Document,
        base: &Path,
        socket: &str,
    ) -> Result<(), ConfigError> {
        document.become_follower(socket);
        for (file, section) in [(FOLLOWER_NODE, "ipfs_connector.embedded"), (FOLLOWER_SETTINGS, "cluster")] {
            let path = base.join(file);
            if path.exists() {
                let place = path.display().to_string();
                let entries = read_entries(&Self::read(&path)?, &place, ConfigFormat::Toml)?;
                document
                    .take_section_from(&entries, section)
                    .map_err(|mistakes| ConfigError::Mistakes { place, mistakes })?;
            }
        }
        Ok(())
    }

    /// Returns the most bytes of content that this peer keeps, if it is a follower with a limit.
    pub fn follower_limit(&self) -> Option<u64> {
        let is_follower = self.cluster.follower_mode && self.consensus.crdt().is_some();
        Some(self.cluster.follower_storage_max.bytes()).filter(|bytes| is_follower && *bytes > 0)
    }

    fn from_entries(
        entries: &[Entry],
        place: &str,
        format: ConfigFormat,
        base: &Path,
        environment: &Environment,
        role: Role<'_>,
    ) -> Result<Loaded, ConfigError> {
        if source::find(entries).is_some() {
            return Err(SourceError::Nested { place: place.to_owned() }.into());
        }
        let mut document = Document::of_file(entries, format);
        if let Role::Follower { socket } = role {
            Self::become_follower(&mut document, base, socket)?;
        }
        document.overlay(environment);
        let refuse = |mistakes| ConfigError::Mistakes { place: place.to_owned(), mistakes };
        let mut config = document.check(base).map_err(refuse)?;
        if let Role::Follower { .. } = role {
            // Raft replicates the pinset only to members, and a follower is not a member.
            if config.consensus.raft().is_some() {
                let problem = wrong("raft consensus", "[consensus.crdt], the only one that can be followed");
                return Err(refuse(vec![Mistake::new("consensus", problem, Origin::Default)]));
            }
            // Force these settings for a follower, overriding the file and environment variables.
            config.cluster.follower_mode = true;
            config.metrics.enable_stats = false;
            config.tracing.enable_tracing = false;
        }
        let Document { values, warnings, go_folders, go_stores, .. } = document;
        let origins: BTreeMap<_, _> = values.into_iter().map(|(path, (_, origin))| (path, origin)).collect();
        for (path, origin) in origins.iter().filter(|(path, _)| path.ends_with("listen_multiaddress")) {
            if let Origin::Variable(name) = origin {
                config.listen_variables.insert(path.clone(), name.clone());
            }
        }
        let raft = config.consensus.raft().map(|raft| PathBuf::from(&raft.data_folder));
        let raft = raft.filter(|folder| !folder.as_os_str().is_empty());
        config.go_stores = go_folders.into_values().chain(raft).collect();
        config.format = format;
        config.cluster_settings = crate::cluster_settings::read(base);
        config.fixed_links = environment.text("IPFS_NS_MAP").unwrap_or_default().to_owned();
        Ok(Loaded { config, warnings, origins, go_stores })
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

pub(crate) fn read_entries(text: &str, place: &str, format: ConfigFormat) -> Result<Vec<Entry>, ConfigError> {
    syntax::read(text, format).map_err(|mistakes| ConfigError::Syntax {
        place: place.to_owned(),
        format,
        mistakes,
    })
}

/// Logs a warning for each ignored configuration key.
fn log_mistakes(warnings: &[Mistake], place: &str) {
    for warning in warnings {
        tracing::warn!(target: "config", "ignoring a setting in {place}: {warning}");
    }
}
