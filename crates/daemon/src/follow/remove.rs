//! `cluster-follow <name> remove`: deletes a stopped follower's folder.

use super::{FollowError, Follower};
use crate::init::confirm_on_terminal;
use cluster_runtime::{PEER_FILES, keep_copy, make_private_folder};
use std::fs;

/// The outcome of `remove`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoveAnswer {
    /// The folder was removed.
    Removed,
    /// The user declined the confirmation prompt.
    Kept,
}

/// Deletes the follower's folder, including its identity, configuration and pinset. Nothing is unpinned from IPFS.
/// Copies of the identity and the configuration stay beside the folder.
///
/// # Errors
/// The follower is not initialised or is running, the confirmation prompt gets no answer, or a file cannot be removed.
pub fn remove(follower: &Follower, force: bool) -> Result<RemoveAnswer, FollowError> {
    follower.check_initialized()?;
    let base = follower.base();
    let _lock = follower.lock()?;
    let question = format!(
        "The follower peer for \"{}\" will be removed with its identity: everything in {}. {} Continue? [y/n]:",
        follower.name(),
        base.display(),
        if follower.has_node() {
            "That includes the content there. Content on other disks stays."
        } else {
            "What it pinned in IPFS stays pinned."
        }
    );
    if !force && !confirm_on_terminal(&question)? {
        return Ok(RemoveAnswer::Kept);
    }
    // No follower's name begins with a dot.
    let kept = base.with_file_name(".removed").join(follower.name());
    let keep = |name: &str| keep_copy(&base.join(name), &kept.join(name)).map(drop);
    match make_private_folder(&kept).and_then(|()| PEER_FILES.into_iter().try_for_each(keep)) {
        Ok(()) => eprintln!("its identity and configuration are kept in {}", kept.display()),
        // A full disk is a common reason to remove a follower.
        Err(error) => {
            eprintln!("warning: its identity and configuration are removed without a copy: {error}")
        }
    }
    fs::remove_dir_all(base).map_err(|source| FollowError::Folder { path: base.to_owned(), source })?;
    Ok(RemoveAnswer::Removed)
}
