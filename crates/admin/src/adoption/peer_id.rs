//! Kubo's key as that of the public host. The peer's ID in the cluster stays.

use super::{
    error::{AdoptError, if_there},
    folder::KuboFolder,
};
use cluster_config::EmbeddedConfig;
use cluster_core::{Keypair, naming::Secret};
use cluster_ipns::key_file;
use cluster_runtime::{PRIVATE, replace_file, say};
use std::{fs, path::Path};

const FILE: &str = "public-identity.key";

/// Reads the key that `ipfs adopt --peer-id` has left in a peer's folder.
///
/// # Errors
/// If there is one, but it cannot be read.
pub fn adopted_key(base: &Path) -> Result<Option<Keypair>, AdoptError> {
    let path = base.join(FILE);
    let key = if_there(&path, fs::read(&path))?.map(|file| key_file::keypair(&Secret(file)));
    key.transpose().map_err(|_| AdoptError::Unreadable(path, "private key"))
}

pub(super) fn check(base: &Path, node: &EmbeddedConfig, kubo: &KuboFolder) -> Result<(), AdoptError> {
    match adopted_key(base)? {
        _ if !node.public => Err(AdoptError::NotPublic),
        Some(key) if key.public().to_peer_id() != kubo.id => Err(AdoptError::OtherId(base.join(FILE))),
        _ => Ok(()),
    }
}

pub(super) fn take(base: &Path, kubo: &KuboFolder, secret: &Secret) -> Result<(), AdoptError> {
    let path = base.join(FILE);
    replace_file(&path, PRIVATE, &secret.0).map_err(AdoptError::at(&path))?;
    say!("from its next start, this peer is {} on the public network. Stop Kubo before that.", kubo.id);
    Ok(())
}
