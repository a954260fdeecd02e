//! Reads, sets and unsets single keys of a peer's configuration (reference/cluster-service.md#config).

use crate::{
    Config, ConfigError, Environment, Mistake, edit,
    format::ConfigFormat,
    kind::Kind,
    loading::{Role, read_entries},
    rewrite::{LockedConfig, RewriteError},
    source::{self, Lookup},
    suggestion,
    table::{self, Key, SECTIONS},
    toml_writer::show,
    variable,
};
use cluster_core::go_duration;
use serde_json::Value;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Why a key cannot be read or changed. No message has a secret in it.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The key or its value is wrong.
    #[error("{key}: {problem}")]
    Refused {
        /// The key's path, or what was given for it.
        key: String,
        /// What is wrong, and what to do.
        problem: String,
    },
    /// The configuration cannot be read, or would be invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The file cannot be written, and is unchanged.
    #[error(transparent)]
    Write(#[from] RewriteError),
}

fn refused(key: &str, problem: impl Into<String>) -> KeyError {
    KeyError::Refused { key: key.to_owned(), problem: problem.into() }
}

/// Finds a key by its path, or by an end of that which no other key has.
fn find(name: &str) -> Result<&'static Key, KeyError> {
    let end = format!(".{name}");
    // Only the sections of the APIs repeat keys of `cluster`.
    if let Some(key) = table::find(name).or_else(|| table::find(&format!("cluster{end}"))) {
        return Ok(key);
    }
    match Vec::from_iter(table::keys().filter(|key| key.path.ends_with(&end)))[..] {
        [key] => Ok(key),
        [] => {
            let closest = |path: &str| suggestion::closest(path).filter(|path| table::find(path).is_some());
            let similar = closest(&format!("cluster{end}")).filter(|_| !name.contains('.'));
            let similar = similar.or_else(|| closest(name));
            let advice =
                similar.map_or("`config check` lists all".to_owned(), |path| format!("did you mean {path}?"));
            Err(refused(name, format!("unknown key; {advice}")))
        }
        ref several => {
            let paths = Vec::from_iter(several.iter().map(|key| key.path.as_str()));
            Err(refused(name, format!("give one of {}", paths.join(", "))))
        }
    }
}

/// Returns whether the value of a key must stay out of the arguments of a process.
pub fn is_secret_key(name: &str) -> bool {
    find(name).is_ok_and(|key| key.kind.is_secret())
}

impl Config {
    /// Returns the value that the peer in `base` uses for a key: a text as it is, and anything else as in TOML.
    ///
    /// # Errors
    /// The key is unknown or a secret, its section is not there, or the configuration is invalid.
    pub fn value_of(base: &Path, name: &str, environment: &Environment) -> Result<String, KeyError> {
        let path = &find(name)?.path;
        if is_secret_key(path) {
            return Err(refused(
                path,
                "secrets are not printed. `cluster-ctl secret export` saves the cluster secret",
            ));
        }
        let (loaded, _) = Self::load_layers(base, environment, Role::Peer, Lookup::UrlFirst, None)?;
        let key = loaded
            .config
            .sections()
            .into_iter()
            .flat_map(|section| section.keys)
            .find(|key| key.path == *path);
        let key = key.ok_or_else(|| refused(path, "its section is not there, so that part does not run"))?;
        let value = loaded.shared_value(&key).unwrap_or(key.value);
        Ok(value.as_str().map_or_else(|| show(&value, key.kind), str::to_owned))
    }
}

/// What [`KeyChange::apply`] has done.
#[derive(Debug)]
pub struct KeyChange {
    /// The file.
    pub path: PathBuf,
    /// Whether it differs from before.
    pub has_changed: bool,
    /// What overrides the new values, and what else the operator should know.
    pub warnings: Vec<String>,
}

impl KeyChange {
    /// Sets each key to its value, which is written as in a variable, or removes it for `None`. The previous file is kept.
    ///
    /// # Errors
    /// A key or value is wrong, or the change would cause a mistake. Then nothing is written. Mistakes that other keys have
    /// already are only warned of, so that they can be fixed one by one.
    pub fn apply(
        base: &Path,
        changes: &[(&str, Option<&str>)],
        environment: &Environment,
    ) -> Result<Self, KeyError> {
        let file = LockedConfig::open(base)?;
        let path = file.path.clone();
        let format = file.format;
        let old = file.text.clone();
        let place = path.display().to_string();
        if source::find(&read_entries(&old, &place, format)?).is_some() {
            return Err(refused("source", "this peer takes its settings from a URL: change them there"));
        }
        let mut text = old.clone();
        let mut keys = Vec::new();
        let mut warnings = Vec::new();
        for (name, value) in changes {
            let key = find(name)?;
            let entries = read_entries(&text, &place, format)?;
            let has = |path: &str| entries.iter().any(|entry| entry.path == path);
            let edited = match value {
                None if !has(&key.path) => Some(text.to_string()),
                None if key.path == "cluster.secret" => {
                    return Err(refused(
                        &key.path,
                        "without it, anybody could connect to this peer. `cluster-ctl secret rotate` replaces it",
                    ));
                }
                None => edit::remove(&text, format, &key.path),
                Some(value) => {
                    warnings.extend(check_section(key, has)?);
                    edit::set(&text, format, &key.path, &parse(key, value, format)?)
                }
            };
            text = Zeroizing::new(
                edited.ok_or_else(|| refused(&key.path, "its section is no table in the file"))?,
            );
            keys.push(key);
        }

        // A variable would hide an invalid value.
        let unshadowed = environment.clone().without(keys.iter().map(|key| key.variable.as_str()));
        let mistakes_of = |text: &str| match Config::from_layers(text, &path, format, &unshadowed) {
            Err(ConfigError::Mistakes { mistakes, .. }) => Ok(mistakes),
            loaded => loaded.map(|_| Vec::new()),
        };
        let earlier = mistakes_of(&old)?;
        let is_caused = |mistake: &Mistake| {
            keys.iter().any(|key| key.path == mistake.key)
                || !earlier.iter().any(|old| (&old.key, &old.problem) == (&mistake.key, &mistake.problem))
        };
        let (mut caused, left): (Vec<_>, Vec<_>) = mistakes_of(&text)?.into_iter().partition(is_caused);
        if !caused.is_empty() {
            // The lines are those of a file that is not written.
            caused.iter_mut().for_each(|mistake| mistake.origin = crate::Origin::Default);
            return Err(
                ConfigError::Mistakes { place: "the new settings".to_owned(), mistakes: caused }.into()
            );
        }
        warnings.extend(
            left.iter().map(|mistake| format!("another mistake keeps the peer from starting: {mistake}")),
        );
        if let Ok(loaded) = Config::from_layers(&text, &path, format, environment) {
            warnings.extend(loaded.config.open_apis().iter().map(|open| format!("the peer will be {open}")));
        }
        let shared = crate::cluster_settings::read(base).values();
        for key in keys {
            if shared.iter().any(|(name, _)| key.path.strip_prefix("cluster.") == Some(name)) {
                warnings
                    .push(format!("{} is overridden for all peers: see `cluster-ctl config get`", key.path));
            } else if environment.get(&key.variable).is_some() {
                warnings.push(format!("{} is overridden by the variable {}", key.path, key.variable));
            }
        }
        let has_changed = *text != *old;
        if has_changed {
            file.write(&text)?;
        }
        Ok(Self { path, has_changed, warnings })
    }
}

fn parse(key: &Key, text: &str, format: ConfigFormat) -> Result<Value, KeyError> {
    let value = variable::read(key.kind, text)
        .ok_or_else(|| refused(&key.path, format!("expected {}", variable::expected(key.kind))))?;
    // Go IPFS Cluster may read a `service.json` again, and knows no days.
    let for_go = (key.kind, format) == (Kind::Duration, ConfigFormat::Json);
    let duration = value.as_str().filter(|_| for_go).and_then(|text| go_duration::parse(text).ok());
    Ok(duration.map_or(value, |duration| go_duration::print(duration).into()))
}

/// A new optional section turns its part on. Returns a warning if that happens, and refuses it where data would be left behind.
fn check_section(key: &Key, has: impl Fn(&str) -> bool) -> Result<Option<String>, KeyError> {
    let section = SECTIONS.iter().find(|section| section.keys.iter().any(|other| other.path == key.path));
    let Some(path) =
        section.filter(|section| section.optional && !has(&section.path)).map(|section| &*section.path)
    else {
        return Ok(None);
    };
    let remedy = match path {
        "datastore.fjall" if !has("datastore.sled") => return Ok(None),
        "consensus.crdt" | "consensus.raft" => "`state convert` changes the consensus",
        "ipfs_connector.embedded" => "`ipfs move --to embedded` moves the content into a node",
        "datastore.fjall" | "datastore.sled" => "the datastore is chosen by `init`",
        _ => return Ok(Some(format!("the section [{path}] is new, so that part will run"))),
    };
    Err(refused(&key.path, format!("this peer has no [{path}]; {remedy}")))
}
