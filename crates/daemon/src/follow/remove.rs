//! `<name> remove`: removes the folder of a follower that does not run.

use super::{FollowError, Follower};
use crate::init::confirm_on_terminal;
use std::fs;

/// The outcome of `remove`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoveAnswer {
    /// The folder was removed.
    Removed,
    /// The user answered no.
    Kept,
}

/// Removes the folder with identity, configuration and pinset. The IPFS daemon keeps its pins.
///
/// # Errors
/// The follower is not initialised or is running, the confirmation prompt gets no answer, or a file cannot be removed.
pub fn remove(follower: &Follower, force: bool) -> Result<RemoveAnswer, FollowError> {
    follower.check_initialized()?;
    let base = follower.base();
    let _lock = follower.lock()?;
    let question = format!(
        "The follower peer for \"{}\" will be removed with its identity: everything in {}. What it pinned in IPFS stays \
         pinned. Continue? [y/n]:",
        follower.name(),
        base.display()
    );
    if !force && !confirm_on_terminal(&question)? {
        return Ok(RemoveAnswer::Kept);
    }
    fs::remove_dir_all(base).map_err(|source| FollowError::Folder { path: base.to_owned(), source })?;
    Ok(RemoveAnswer::Removed)
}
