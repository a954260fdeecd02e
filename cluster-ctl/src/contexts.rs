//! The file of contexts: named hosts with their credentials (reference/cluster-ctl.md#contexts).

use crate::platform;
use crate::{failure::Failure, hidden_text::HiddenText};
use cluster_client::api_types::core::text;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    env,
    fmt::Display,
    fs::{self, File},
    io::{self, Write},
    ops::Not,
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

/// The context that always exists, and has the default host.
pub(crate) const DEFAULT: &str = "default";

const DEFAULT_HOST: &str = "/ip4/127.0.0.1/tcp/9094";

/// How to reach a cluster. The fields are those of the global flags.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Context {
    pub(crate) host: String,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) https: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) no_check_certificate: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) force_http: bool,
    pub(crate) secret_file: Option<PathBuf>,
    pub(crate) basic_auth: Option<HiddenText>,
    pub(crate) token: Option<HiddenText>,
}

impl Context {
    pub(crate) fn at(host: &str) -> Self {
        Self { host: host.to_owned(), ..Self::default() }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Contexts {
    pub(crate) current: Option<String>,
    #[serde(default, rename = "contexts")]
    pub(crate) stored: BTreeMap<String, Context>,
}

impl Contexts {
    /// Without a file there are no contexts. That includes a home that cannot be entered, as after `sudo -u`. A file that
    /// cannot be read is an error, or a command would go to another cluster than the user thinks.
    pub(crate) fn load() -> Result<Self, Failure> {
        let Some(path) = path().filter(|path| path.symlink_metadata().is_ok()) else {
            return Ok(Self::default());
        };
        let failed = |problem: &dyn Display| {
            Failure::client("reading contexts", format!("{}: {problem}", path.display()))
        };
        let bytes = fs::read(&path).map_err(|error| failed(&error))?;
        let text = text::decode(&bytes).map_err(|error| failed(&error))?;
        // The parser's message quotes the line, which may have a password.
        toml::from_str(&text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            failed(&format!("line {} is not valid, or has an unknown key", before.matches('\n').count() + 1))
        })
    }

    /// Applies `change` to the file, under a lock.
    pub(crate) fn update(change: impl FnOnce(&mut Self) -> Result<(), Failure>) -> Result<(), Failure> {
        let path = path().ok_or_else(|| {
            Failure::client("storing contexts", format!("set {} or XDG_CONFIG_HOME", platform::HOME_VARIABLE))
        })?;
        let failed =
            |error: io::Error| Failure::client("storing contexts", format!("{}: {error}", path.display()));
        let _lock = lock(&path).map_err(failed)?;
        let mut contexts = Self::load()?;
        change(&mut contexts)?;
        contexts.save(&path).map_err(failed)
    }

    fn save(&self, path: &Path) -> io::Result<()> {
        // A temporary file has mode 0600 from the start.
        let mut file = NamedTempFile::new_in(folder_of(path))?;
        file.write_all(toml::to_string(self).map_err(io::Error::other)?.as_bytes())?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        Ok(())
    }

    pub(crate) fn current(&self) -> &str {
        self.current.as_deref().unwrap_or(DEFAULT)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        [DEFAULT].into_iter().chain(self.stored.keys().map(String::as_str))
    }

    pub(crate) fn get(&self, name: &str) -> Result<Context, Failure> {
        let found =
            if name == DEFAULT { Some(Context::at(DEFAULT_HOST)) } else { self.stored.get(name).cloned() };
        found.ok_or_else(|| {
            let names = Vec::from_iter(self.names()).join(", ");
            Failure::client("selecting a context", format!("there is no context {name:?}, only: {names}"))
        })
    }
}

fn path() -> Option<PathBuf> {
    let named = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|folder| folder.is_absolute());
    let usual = || platform::config_folder().filter(|folder| folder.is_absolute());
    Some(named.or_else(usual)?.join("cluster-ctl").join("contexts.toml"))
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

fn lock(path: &Path) -> io::Result<File> {
    fs::create_dir_all(folder_of(path))?;
    let file = File::create(path.with_extension("lock"))?;
    file.lock()?;
    Ok(file)
}
