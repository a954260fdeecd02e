//! Reads a secret from a separate file.

use crate::{mistake::wrong, secret_text::SecretText};
use cluster_core::{
    pasted::unquoted,
    text::{self, NotText},
};
use std::{collections::BTreeMap, fs::File, io::Read, os::unix::fs::PermissionsExt, path::Path};
use zeroize::Zeroizing;

/// Maximum size of a secret file, in bytes. A larger file was almost certainly named by mistake.
const LARGEST: u64 = 64 * 1024;

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SecretFileError {
    /// The file cannot be read.
    #[error("cannot read the file: {0}")]
    Read(#[from] std::io::Error),
    /// The file's permissions give other users access.
    #[error("other users have access to the file, as its mode is {mode:04o}: run chmod 0600 on it")]
    Open {
        /// Permission bits.
        mode: u32,
    },
    /// The file is not text.
    #[error("cannot read the file as text: {0}")]
    Text(#[from] NotText),
    /// The file is empty.
    #[error("the file is empty")]
    Empty,
    /// The file is too large to be a secret.
    #[error("the file is larger than the limit of {LARGEST} bytes")]
    Large,
}

/// Reads the secret, stripping the trailing newline. Rejects an empty file, because an empty secret is treated as unset
/// and would open the network or the API to everyone.
pub(crate) fn read(path: &Path) -> Result<Zeroizing<String>, SecretFileError> {
    let file = File::open(path)?;
    let mode = file.metadata()?.permissions().mode() & 0o777;
    if mode & 0o077 != 0 {
        return Err(SecretFileError::Open { mode });
    }
    let mut bytes = Zeroizing::new(Vec::new());
    if file.take(LARGEST + 1).read_to_end(&mut bytes)? as u64 > LARGEST {
        return Err(SecretFileError::Large);
    }
    let mut text = Zeroizing::new(text::decode(&bytes)?);
    while text.ends_with(['\n', '\r']) {
        text.pop();
    }
    if text.trim().is_empty() {
        return Err(SecretFileError::Empty);
    }
    Ok(text)
}

/// Parses a file of passwords: either `user:password` lines, or a JSON object as in `service.json`. Errors never quote
/// `text`.
pub(crate) fn passwords(text: &str) -> Result<BTreeMap<String, SecretText>, String> {
    let expected = "lines of user:password without quotes, or JSON such as {\"user\": \"password\"}";
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).map_err(|error| {
            wrong(format!("no valid JSON table of texts, on its line {}", error.line()), expected)
        });
    }
    let user = |(number, line)| match pair(line) {
        Some((user, password)) => Ok((user.to_owned(), SecretText::new(password))),
        None => Err(wrong(format!("no user:password on its line {}", number + 1), expected)),
    };
    password_lines(text).map(user).collect()
}

/// Returns the lines that are neither blank nor comments, with their numbers from 0.
pub(crate) fn password_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.lines().flat_map(|line| line.split('\r')).enumerate();
    lines.filter(|(_, line)| !line.trim().is_empty() && !line.trim_start().starts_with('#'))
}

/// Splits `name:value`. Returns `None` if there is no colon, or if either side is quoted, since it is unclear whether
/// the quotes are meant literally.
pub(crate) fn pair(text: &str) -> Option<(&str, &str)> {
    text.split_once(':').filter(|(name, value)| unquoted(name).is_none() && unquoted(value).is_none())
}
