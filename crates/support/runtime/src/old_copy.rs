//! Keeps a private copy of a configuration, identity or secret before it is overwritten or deleted
//! (reference/cluster-service.md#copies-of-overwritten-files).

use crate::{PRIVATE, replace_file};
use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

/// The names of the files that hold the settings and the keys of a peer or a follower.
pub const PEER_FILES: [&str; 11] = [
    "credentials",
    "follower.toml",
    "identity.json",
    "keyring.json",
    "node.toml",
    "peerstore",
    "public-identity.key",
    "service.json",
    "service.toml",
    "source-copy.json",
    "trust.json",
];

/// So many numbered copies of an edited file are kept.
const KEPT_COPIES: usize = 4;

/// Copies `file` durably to `<place>.old`, and returns that path, or `None` if there is nothing to lose. An earlier copy
/// gets a number. Only [`prune_copies`] deletes any, because the oldest may have the only key of a backup.
///
/// # Errors
/// The file cannot be read or copied. Then the caller must leave it alone.
pub fn keep_copy(file: &Path, place: &Path) -> io::Result<Option<PathBuf>> {
    if !file.metadata().is_ok_and(|found| found.is_file() && found.len() > 0) {
        return Ok(None);
    }
    let copy = place.with_added_extension("old");
    match fs::read(file)
        .and_then(|content| rotate(&copy).and_then(|()| replace_file(&copy, PRIVATE, &content)))
    {
        Ok(()) => Ok(Some(copy)),
        Err(error) => {
            Err(io::Error::new(error.kind(), format!("cannot keep a copy in {}: {error}", copy.display())))
        }
    }
}

/// Gives `copy` the first free number, unless a numbered copy has the same content.
fn rotate(copy: &Path) -> io::Result<()> {
    if !copy.try_exists()? {
        return Ok(());
    }
    let content = fs::read(copy).ok();
    let fits = |path: &PathBuf| !path.exists() || (content.is_some() && fs::read(path).ok() == content);
    let numbered = (1..u32::MAX).map(|number| copy.with_added_extension(number.to_string())).find(fits);
    fs::rename(copy, numbered.ok_or(io::ErrorKind::StorageFull)?)
}

/// Deletes the numbered copies of `file` beyond the newest [`KEPT_COPIES`], except the newest one with each secret.
///
/// # Errors
/// The folder cannot be read, or a copy cannot be deleted.
pub fn prune_copies<S: PartialEq>(file: &Path, secret_in: impl Fn(&Path) -> Option<S>) -> io::Result<()> {
    let unnumbered = file.with_added_extension("old");
    let mut copies = Vec::new();
    for entry in fs::read_dir(file.parent().unwrap_or(file))? {
        let path = entry?.path();
        let number = path.extension().and_then(|number| number.to_str()?.parse::<u32>().ok());
        if number.is_some() && path.with_extension("") == unnumbered {
            copies.push((path.metadata()?.modified()?, path));
        }
    }
    copies.sort();
    let mut kept_secrets = Vec::new();
    for (newer, (_, copy)) in copies.iter().rev().enumerate() {
        match secret_in(copy) {
            Some(secret) if newer >= KEPT_COPIES && kept_secrets.contains(&secret) => fs::remove_file(copy)?,
            // Nobody can tell what an unreadable copy has.
            secret => kept_secrets.extend(secret),
        }
    }
    Ok(())
}

/// Keeps a copy beside `file` unless it has the content `new`, and says so on standard error.
///
/// # Errors
/// As [`keep_copy`].
pub fn keep_copy_if_changed(file: &Path, new: &[u8]) -> io::Result<()> {
    // Reading a pipe would block.
    if file.is_file()
        && !fs::read(file).is_ok_and(|old| old == new)
        && let Some(copy) = keep_copy(file, file)?
    {
        _ = writeln!(io::stderr(), "the previous {} is kept in {}", file.display(), copy.display());
    }
    Ok(())
}

/// Replaces `file` atomically, after [`keep_copy_if_changed`].
///
/// # Errors
/// The copy or the file cannot be written. Then the file is unchanged.
pub fn replace_keeping_copy(file: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    keep_copy_if_changed(file, content).and_then(|()| replace_file(file, mode, content))
}
