//! What becomes of the secret and the disks when `init` overwrites a configuration.

use super::{InitOptions, is_secret_given};
use cluster_config::{
    Config, ConsensusKind, DOMAINS_VARIABLE, DatastoreConfig, EmbeddedConfig, Environment, IpfsKind, NodeDisk,
};
use cluster_datastore::EngineKind;
use cluster_runtime::say;
use std::path::Path;

/// Precedes Go's question, which scripts wait for and which does not say what is at stake.
pub(super) fn announce(options: &InitOptions) {
    if options.credentials_file.is_some() {
        say!("To change only the password, give --credentials-file without other flags.");
    }
    say!(
        "All settings are written anew. That can replace the cluster secret, which is the key of backups. A copy of the file is kept."
    );
}

/// Lets the flags that decide where the pins and the content are default to what the peer has: `--ipfs` once its node has run,
/// and all of them with a password.
pub(super) fn with_its_kinds(options: &InitOptions) -> InitOptions {
    let mut options = options.clone();
    let old = Config::stored(&options.base).filter(|_| options.source_url.is_none());
    if old.is_some_and(|old| old.embedded.is_some_and(|node| has_run(&options.base, &node.folder))) {
        options.ipfs.get_or_insert(IpfsKind::Embedded);
    }
    if let Some(old) = options.credentials_file.as_ref().and_then(|_| Config::stored(&options.base)) {
        options.consensus.get_or_insert_with(|| old.consensus.name().to_owned());
        options.ipfs = options.ipfs.or(old.embedded.as_ref().map(|_| IpfsKind::Embedded));
        if old.datastore.engine == EngineKind::Sled {
            options.datastore.get_or_insert_with(|| "sled".to_owned());
        }
    }
    options
}

/// With a password, variables and flags apply on top of the present settings, unless they ask for another kind of peer.
pub(super) fn settings_to_keep(
    options: &InitOptions,
    kinds: (EngineKind, ConsensusKind),
    environment: &Environment,
) -> Option<Config> {
    options.credentials_file.as_ref().and_then(|_| Config::stored(&options.base))?;
    Config::load(&options.base, environment).ok().filter(|old| {
        (old.datastore.engine, old.consensus.kind()) == kinds
            && old.embedded.is_some() == (options.ipfs() == IpfsKind::Embedded)
            && (old.https.is_some() || environment.non_empty(DOMAINS_VARIABLE).is_none())
            && options.join.is_none()
    })
}

/// Returns whether a store or a node may have been in `folder`. One outside `base` may be on a disk that is not mounted now.
fn has_run(base: &Path, folder: &Path) -> bool {
    folder.is_absolute() || base.join(folder).exists()
}

/// Keeps the folders and disks that hold the peer's state and content, unless others are given. Without them, the peer
/// would start empty.
pub(super) fn keep_places(old: &Config, new: &mut Config, base: &Path) {
    if new.datastore.folder == DatastoreConfig::default().folder && has_run(base, &old.datastore.folder) {
        new.datastore.folder.clone_from(&old.datastore.folder);
    }
    let old_node = old.embedded.as_ref().filter(|node| has_run(base, &node.folder));
    let (Some(old_node), Some(new_node)) = (old_node, &mut new.embedded) else { return };
    if new_node.folder == EmbeddedConfig::default().folder {
        new_node.folder.clone_from(&old_node.folder);
    }
    if new_node.disks.is_empty() {
        new_node.disks.clone_from(&old_node.disks);
    }
}

/// Keeps the secret and the disks unless others are given: whoever sets a password does not mean to lose them.
pub(super) fn carry_over(old: &Config, new: &mut Config, options: &InitOptions, environment: &Environment) {
    if !options.custom_secret && !is_secret_given(new, environment) {
        new.cluster.secret.clone_from(&old.cluster.secret);
        new.cluster.secret_file.clone_from(&old.cluster.secret_file);
    }
    if let Some(node) = new.embedded.as_mut().filter(|node| node.disks.is_empty()) {
        node.disks = disks(old).to_vec();
    }
}

/// `old` is `None` if the overwritten file was not valid by itself.
pub(super) fn warn_of_changes(old: Option<&Config>, new: &Config, options: &InitOptions) {
    let Some(old) = old else {
        return eprintln!(
            "warning: no setting of the previous configuration was taken over. If it had a cluster secret or disks, they are only in the kept copy"
        );
    };
    let has_password =
        |config: &Config| config.restapi.as_ref().is_some_and(|api| api.basic_auth_credentials.is_some());
    if has_password(old) && !has_password(new) {
        eprintln!(
            "warning: the passwords of the APIs were removed. Set them with `init --credentials-file <file>`"
        );
    }
    let mut changed = old.differences(new);
    changed.retain(|key| !key.contains("basic_auth_credentials"));
    if options.credentials_file.is_some() && !changed.is_empty() {
        eprintln!("warning: besides the passwords, these settings have changed: {}", changed.join(", "));
    }
    if old.cluster.secret.is_some() && old.cluster.secret != new.cluster.secret {
        eprintln!(
            "warning: the cluster secret was replaced. Earlier backups, and peers that have not changed, still need the one in the kept copy"
        );
    }
    for disk in disks(old).iter().filter(|old| disks(new).iter().all(|new| new.folder != old.folder)) {
        eprintln!(
            "warning: the disk {} is no longer in the configuration. Its content is not deleted",
            disk.folder.display()
        );
    }
}

pub(super) fn disks(config: &Config) -> &[NodeDisk] {
    config.embedded.as_ref().map(|node| node.disks.as_slice()).unwrap_or_default()
}
