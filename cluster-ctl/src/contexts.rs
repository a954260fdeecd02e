//! The file of contexts: named hosts with their credentials (reference/cluster-ctl.md#contexts).

use crate::platform;
use crate::{failure::Failure, hidden_text::HiddenText};
use cluster_client::api_types::core::text;
use cluster_runtime::{EditedFile, NewFile, PRIVATE, keep_folder_private, make_private_folder, toml_text};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    env,
    fmt::Display,
    io,
    ops::Not,
    path::{Path, PathBuf},
};
use toml::{Table, Value};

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
        Ok(read(&path)?.1)
    }

    /// Applies `change` to the file. No copy is kept, because a removed password is to be gone.
    pub(crate) fn update(mut change: impl FnMut(&mut Self) -> Result<(), Failure>) -> Result<(), Failure> {
        let path = path().ok_or_else(|| {
            Failure::client("storing contexts", format!("set {} or XDG_CONFIG_HOME", platform::HOME_VARIABLE))
        })?;
        let failed = |problem: &dyn Display| {
            Failure::client("storing contexts", format!("{}: {problem}", path.display()))
        };
        // A change that is refused makes no file.
        if !path.exists() {
            change(&mut Self::default())?;
        }
        let file = create(&path).and_then(|()| EditedFile::lock(&path)).map_err(|error| failed(&error))?;
        let (text, mut contexts) = read(&path)?;
        let old = Table::try_from(&contexts).map_err(|error| failed(&error))?;
        change(&mut contexts)?;
        let new = Table::try_from(&contexts).map_err(|error| failed(&error))?;
        let text = edited(text, &[], &old, &new).ok_or_else(|| failed(&"it cannot be edited"))?;
        file.write(text.as_bytes()).map_err(|error| failed(&error))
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

/// Returns the text of the file, and what it says.
fn read(path: &Path) -> Result<(String, Contexts), Failure> {
    let failed =
        |problem: &dyn Display| Failure::client("reading contexts", format!("{}: {problem}", path.display()));
    let text = text::read(path).map_err(|error| failed(&error))?;
    // The parser's message quotes the line, which may have a password.
    let contexts = toml::from_str(&text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        failed(&format!("line {} is not valid, or has an unknown key", before.matches('\n').count() + 1))
    })?;
    Ok((text, contexts))
}

/// Makes an empty file, unless there is one.
fn create(path: &Path) -> io::Result<()> {
    let folder = path.parent().unwrap_or(path);
    make_private_folder(folder)?;
    keep_folder_private(folder);
    if path.exists() {
        return Ok(());
    }
    match NewFile::beside(path, PRIVATE)?.create() {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// Changes the keys of `text` in which the table at `path` differs from `old` to `new`.
fn edited(mut text: String, path: &[&str], old: &Table, new: &Table) -> Option<String> {
    let empty = Table::new();
    let added = new.keys().filter(|key| !old.contains_key(*key));
    for key in old.keys().chain(added) {
        let path = [path, &[key.as_str()]].concat();
        let old_table = old.get(key).and_then(Value::as_table);
        text = match new.get(key) {
            same if same == old.get(key) => text,
            Some(Value::Table(table)) => edited(text, &path, old_table.unwrap_or(&empty), table)?,
            Some(value) => toml_text::set(&text, &path, &value.to_string())?,
            None => toml_text::remove(&edited(text, &path, old_table.unwrap_or(&empty), &empty)?, &path)?,
        };
    }
    Some(text)
}
