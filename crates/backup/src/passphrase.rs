//! Gets the passphrase of a backup in the same way for both programs. It is never an argument, which other users could see.

use crate::{KeyError, keys::read_secret};
use age::secrecy::{ExposeSecret, SecretString};
use std::{
    io::{self, IsTerminal},
    path::Path,
};

const VARIABLE: &str = "CLUSTER_BACKUP_PASSPHRASE";

/// A passphrase that is not empty.
#[derive(Debug, Clone)]
pub struct Passphrase(pub(crate) SecretString);

impl Passphrase {
    /// Reads it from `file`, or else from the environment. Returns `None` if neither is given.
    ///
    /// # Errors
    /// The file cannot be read, or the passphrase is empty, as after a failed command substitution in a script.
    pub fn given(file: Option<&Path>) -> Result<Option<Self>, KeyError> {
        match file {
            Some(file) => Self::new(&read_secret(file)?).map(Some),
            None => std::env::var_os(VARIABLE)
                .map(|text| Self::new(text.to_str().unwrap_or_default()))
                .transpose(),
        }
    }

    /// Asks for it on the terminal.
    ///
    /// # Errors
    /// There is no terminal, or the answer is empty.
    pub fn ask() -> Result<Self, KeyError> {
        Self::prompt("Passphrase of the backup: ")
    }

    /// Asks twice, because a typo would make the backup useless.
    ///
    /// # Errors
    /// As [`Passphrase::ask`], or the answers differ.
    pub fn ask_new() -> Result<Self, KeyError> {
        let first = Self::ask()?;
        let second = Self::prompt("Repeat it: ")?;
        (first.0.expose_secret() == second.0.expose_secret()).then_some(first).ok_or(KeyError::Mismatch)
    }

    fn prompt(prompt: &str) -> Result<Self, KeyError> {
        if !io::stdin().is_terminal() {
            return Err(KeyError::Prompt(io::Error::other("there is no terminal")));
        }
        Self::new(&zeroize::Zeroizing::new(rpassword::prompt_password(prompt).map_err(KeyError::Prompt)?))
    }

    fn new(text: &str) -> Result<Self, KeyError> {
        match text.trim_end_matches(['\r', '\n']) {
            "" => Err(KeyError::Empty),
            text => Ok(Self(text.into())),
        }
    }
}
