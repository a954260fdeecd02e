//! `<name> init <url>` (reference/cluster-follow.md#init).

use super::{FollowError, Follower, gateway};
use cluster_config::{
    ALL_IS_PUBLIC, ConfigFormat, Environment, FOLLOWER_NODE, Identity, IpfsKind, source_text,
};
use cluster_runtime::{PRIVATE, make_private_folder, replace_file, say, sync_parent};
use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::Path,
};

/// The arguments of `cluster-follow <name> init`.
#[derive(Debug, Clone)]
pub struct InitFollower {
    /// The URL of the configuration, or an IPNS name or IPFS path to fetch through `gateway`.
    pub url: Option<String>,
    /// URL of the IPFS gateway that resolves names (`--gateway`). Without it, a public node does, or the local gateway.
    pub gateway: Option<String>,
    /// Format of the configuration file to write.
    pub format: ConfigFormat,
    /// What holds the content (`--ipfs`).
    pub ipfs: IpfsKind,
    /// Whether the embedded node joins the public IPFS network (`--public`).
    pub public: bool,
}

/// Atomically creates a follower's folder, and prints the result to standard output. Does not fetch the configuration
/// yet.
///
/// # Errors
/// The folder exists, the URL is not valid, or the folder cannot be written.
pub fn init(
    follower: &Follower,
    options: &InitFollower,
    environment: &Environment,
) -> Result<(), FollowError> {
    if options.public && options.ipfs != IpfsKind::Embedded {
        return Err(FollowError::PublicKubo);
    }
    let gateway = options.gateway.as_deref().or((!options.public).then_some(""));
    let place = gateway::resolve(options.url.as_deref().unwrap_or_default(), gateway)?;
    let base = follower.base();
    if fs::symlink_metadata(base).is_ok() {
        return Err(FollowError::Exists { path: base.to_owned() });
    }
    let identity = Identity::for_new_peer(environment)?;
    let file = options.format.file_name();
    let mut files = vec![(file, source_text(&place.url, options.format).to_string())];
    if options.ipfs == IpfsKind::Embedded {
        files.push((FOLLOWER_NODE, format!("[ipfs_connector.embedded]\npublic = {}\n", options.public)));
    }
    make(base, &identity, &files)?;
    if place.by_gateway {
        say!("This is not an HTTP URL, so it is taken for a name in IPFS:");
        say!("The settings of this peer will be fetched from");
        say!("  {}", place.url);
        say!("at every start. To use another gateway, set --gateway or IPFS_GATEWAY.");
    }
    let (name, program) = (follower.name(), follower.program);
    say!("Identity written to {}.", Identity::path(base).display());
    say!("Configuration written to {}.", base.join(file).display());
    say!("Cluster \"{name}\" follower peer initialized.\n");
    say!("Start it with: {program} \"{name}\" run");
    match (options.ipfs, options.public) {
        (IpfsKind::Kubo, _) => say!("An IPFS daemon must run on this machine for that."),
        (IpfsKind::Embedded, true) => say!("Note: {ALL_IS_PUBLIC}."),
        (IpfsKind::Embedded, false) => {
            say!("Without --public, it gets content only from ipfs-cluster-rs peers.")
        }
    }
    Ok(())
}

/// Creates the follower's folder atomically: writes the identity and configuration to a temporary folder, then renames
/// that folder to `base`.
fn make(base: &Path, identity: &Identity, files: &[(&str, String)]) -> Result<(), FollowError> {
    let failed = |source: io::Error| FollowError::Folder { path: base.to_owned(), source };
    let parent = base.parent().unwrap_or(Path::new("/"));
    make_private_folder(parent).map_err(failed)?;
    let private = Permissions::from_mode(0o700);
    let new = tempfile::Builder::new().prefix(".new-").permissions(private).tempdir_in(parent);
    let new = new.map_err(failed)?;
    identity.save(new.path())?;
    for (file, text) in files {
        replace_file(&new.path().join(file), PRIVATE, text.as_bytes()).map_err(failed)?;
    }
    fs::rename(new.path(), base).map_err(failed)?;
    // Dropping `new` would try to remove the folder under its temporary name, which no longer exists.
    let _ = new.keep();
    sync_parent(base).map_err(failed)
}
