//! A snapshot of the environment variables. It is passed around explicitly, so that tests can substitute their own.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    fs,
    path::PathBuf,
};

/// A snapshot of environment variables. Holds secrets, hence no `Debug`.
#[derive(Clone, Default)]
pub struct Environment(BTreeMap<OsString, OsString>);

impl Environment {
    /// Captures the environment of the current process.
    pub fn process() -> Self {
        Self(std::env::vars_os().collect())
    }

    /// Creates an environment from `(name, value)` pairs.
    pub fn of<K: Into<OsString>, V: Into<OsString>>(pairs: impl IntoIterator<Item = (K, V)>) -> Self {
        Self(pairs.into_iter().map(|(k, v)| (k.into(), v.into())).collect())
    }

    /// Adds those of `pairs` whose names are not set.
    #[must_use]
    pub fn or<'a>(self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        Self(Self::of(pairs).0.into_iter().chain(self.0).collect())
    }

    /// Sets the variables in `pairs`.
    #[must_use]
    pub fn with<'a>(self, pairs: impl IntoIterator<Item = (&'a str, String)>) -> Self {
        Self(self.0.into_iter().chain(Self::of(pairs).0).collect())
    }

    /// Removes the variables with these `names`.
    pub(crate) fn without<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> Self {
        names.into_iter().for_each(|name| drop(self.0.remove(OsStr::new(name))));
        self
    }

    /// Returns the value of the variable `name`, even if it is empty.
    pub fn get(&self, name: &str) -> Option<&OsStr> {
        self.0.get(OsStr::new(name)).map(OsString::as_os_str)
    }

    /// Returns the value of the variable `name`, or `None` if it is unset or empty.
    pub fn non_empty(&self, name: &str) -> Option<&OsStr> {
        self.get(name).filter(|value| !value.is_empty())
    }

    /// Returns the value of the variable `name`, or `None` if it is unset, empty or not valid Unicode.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.non_empty(name).and_then(OsStr::to_str)
    }
}

/// The configuration folder cannot be determined: no flag or environment variable sets it, and the user has no home
/// folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("cannot find your home folder: give the configuration folder with --config")]
pub struct NoHome;

/// Returns the configuration folder. In order of precedence, this is `given`, `$IPFS_CLUSTER_PATH`, or the subfolder of
/// the user's home named by `usual`.
///
/// # Errors
/// There is no home folder.
pub fn program_folder(
    given: Option<PathBuf>,
    usual: &str,
    environment: &Environment,
) -> Result<PathBuf, NoHome> {
    let named = || environment.non_empty("IPFS_CLUSTER_PATH").map(PathBuf::from);
    let at_home = || user_home(environment).map(|home| home.join(usual));
    given.or_else(named).or_else(at_home).ok_or(NoHome)
}

/// Returns the user's home folder from `HOME`, falling back to the passwd database.
pub(crate) fn user_home(environment: &Environment) -> Option<PathBuf> {
    if let Some(home) = environment.non_empty("HOME") {
        return Some(PathBuf::from(home));
    }
    let user = rustix::process::getuid().as_raw().to_string();
    let users = fs::read_to_string("/etc/passwd").ok()?;
    let mut fields = users.lines().map(|line| line.split(':').collect::<Vec<_>>());
    let home = fields.find(|fields| fields.get(2) == Some(&user.as_str()))?;
    home.get(5).filter(|home| !home.is_empty()).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_comes_before_the_variable_and_that_before_the_home_folder() {
        let home = Environment::of([("HOME", "/h")]);
        assert_eq!(program_folder(None, ".usual", &home), Ok(PathBuf::from("/h/.usual")));
        for (path, expected) in [("/v", "/v"), ("", "/h/.usual")] {
            let environment = Environment::of([("HOME", "/h"), ("IPFS_CLUSTER_PATH", path)]);
            assert_eq!(program_folder(None, ".usual", &environment), Ok(PathBuf::from(expected)));
            assert_eq!(program_folder(Some("/f".into()), ".usual", &environment), Ok(PathBuf::from("/f")));
        }
    }

    #[test]
    fn an_empty_home_falls_back_to_the_user_database() {
        assert_eq!(user_home(&Environment::of([("HOME", "/h")])), Some(PathBuf::from("/h")));
        let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
        let fallback = user_home(&Environment::of([("HOME", "")]));
        assert!(fallback.is_none_or(|home| users.contains(&format!(":{}:", home.display()))));
    }
}
