//! `<name> init <url>` (reference/cluster-follow.md#init).

use super::{FollowError, Follower, Limits, gateway};
use crate::init::{JoinArgument, JoinError, join, kubo_hint};
use cluster_config::{
    ALL_IS_PUBLIC, ConfigFormat, Environment, FOLLOWER_NODE, FOLLOWER_SETTINGS, Identity, IpfsKind,
    source_text,
};
use cluster_core::invitation::{Invitation, WordError};
use cluster_runtime::{PRIVATE, make_private_folder, replace_keeping_copy, say, sync_parent};
use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::Path,
};

/// The arguments of `cluster-follow <name> init`.
#[derive(Clone)]
pub struct InitFollower {
    /// An invitation token, `-` or a file to read one from, the URL of the configuration, or an IPNS name or IPFS path to fetch through `gateway`.
    pub url: Option<String>,
    /// URL of the IPFS gateway that resolves names (`--gateway`). Without it, a public node does, or the local gateway.
    pub gateway: Option<String>,
    /// Format of the configuration file to write.
    pub format: ConfigFormat,
    /// What holds the content (`--ipfs`).
    pub ipfs: IpfsKind,
    /// Whether the embedded node joins the public IPFS network (`--public`).
    pub public: bool,
    /// What the volunteer gives.
    pub limits: Limits,
}

impl InitFollower {
    pub(super) fn locate(&self, source: &str) -> Result<gateway::ConfigLocation, FollowError> {
        gateway::resolve(source, self.gateway.as_deref().or((!self.public).then_some("")))
    }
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
    create(follower, options, invitation_in(options.url.as_deref().unwrap_or_default())?, environment)
}

/// Like [`init`], with the token in `options` already read: standard input gives it only once.
pub(super) fn create(
    follower: &Follower,
    options: &InitFollower,
    invitation: Option<Invitation>,
    environment: &Environment,
) -> Result<(), FollowError> {
    if options.public && options.ipfs != IpfsKind::Embedded {
        return Err(FollowError::PublicKubo);
    }
    let source = options.url.as_deref().unwrap_or_default();
    let place = invitation.is_none().then(|| options.locate(source)).transpose()?;
    let base = follower.base();
    // An empty folder may be left of a failed attempt.
    if fs::symlink_metadata(base).is_ok() && fs::remove_dir(base).is_err() {
        return Err(FollowError::Exists { path: base.to_owned() });
    }
    let identity = Identity::for_new_peer(environment)?;
    let mut files = Vec::from_iter(
        place
            .iter()
            .map(|place| (options.format.file_name(), source_text(&place.url, options.format).to_string())),
    );
    if let Some(invitation) = invitation {
        files.push((ConfigFormat::Json.file_name(), join::follow(invitation, identity.id())?.to_string()));
    }
    let file = files[0].0;
    files.extend(node_file(options).map(|text| (FOLLOWER_NODE, text)));
    files.push((FOLLOWER_SETTINGS, options.limits.write_into("[cluster]\nfollower_volunteer = true\n")));
    make(base, &identity, &files)?;
    if let Some(place) = place.filter(|place| place.by_gateway) {
        say!("This is not an HTTP URL, so it is taken for a name in IPFS:");
        say!("The settings of this peer will be fetched from");
        say!("  {}", place.url);
        say!("at every start. To use another gateway, set --gateway or IPFS_GATEWAY.");
    }
    let name = follower.name();
    let program = follower.program;
    say!("Identity written to {}.", Identity::path(base).display());
    say!("Configuration written to {}.", base.join(file).display());
    say!("Cluster \"{name}\" follower peer initialized.\n");
    say!("Start it with: {program} \"{name}\" run");
    match (options.ipfs, options.public) {
        (IpfsKind::Kubo, _) => {
            say!("An IPFS daemon must run on this machine for that.");
            note_on_kubo(options.limits);
            if let Ok(config) = follower.defaults(environment) {
                kubo_hint::print_if_absent(
                    &config.ipfshttp.node_multiaddress,
                    &format!("{program} \"{name}\" run --ipfs embedded"),
                );
            }
        }
        (IpfsKind::Embedded, true) => say!("Note: {ALL_IS_PUBLIC}."),
        (IpfsKind::Embedded, false) => {
            say!("Without --public, it gets content only from ipfs-cluster-rs peers.")
        }
    }
    Ok(())
}

/// Applies the flags of `run` to a follower that exists.
pub(super) fn update(follower: &Follower, options: &InitFollower) -> Result<(), FollowError> {
    follower.check_initialized()?;
    let base = follower.base();
    let has_limits = options.limits != Limits::default();
    let node = node_file(options).filter(|_| !follower.has_node());
    let _lock = (has_limits || node.is_some()).then(|| super::run::wait_for_lock(follower)).transpose()?;
    let failed = |source| FollowError::Folder { path: base.to_owned(), source };
    match node {
        // The pins in Kubo would stay there for good.
        Some(_) if base.join("store").exists() => {
            say!("This follower keeps its content in Kubo: ignoring --ipfs. To change that, remove it first.")
        }
        Some(text) => {
            replace_keeping_copy(&base.join(FOLLOWER_NODE), PRIVATE, text.as_bytes()).map_err(failed)?
        }
        None => {}
    }
    if has_limits {
        let path = base.join(FOLLOWER_SETTINGS);
        let old = if path.exists() { fs::read_to_string(&path).map_err(failed)? } else { String::new() };
        replace_keeping_copy(&path, PRIVATE, options.limits.write_into(&old).as_bytes()).map_err(failed)?;
        if !follower.has_node() {
            note_on_kubo(options.limits);
        }
    }
    Ok(())
}

fn node_file(options: &InitFollower) -> Option<String> {
    let cap = options
        .limits
        .bandwidth
        .filter(|_| options.public)
        .map(|rate| format!("public_upload_max = \"{rate}\"\n"));
    (options.ipfs == IpfsKind::Embedded).then(|| {
        format!("[ipfs_connector.embedded]\npublic = {}\n{}", options.public, cap.unwrap_or_default())
    })
}

fn note_on_kubo(limits: Limits) {
    if limits.bandwidth.is_some_and(|size| size.bytes() > 0) {
        say!(
            "Note: the cap does not cover what Kubo transfers by itself. With --ipfs embedded, it covers all content."
        );
    }
}

/// Nothing that looks like a token may be taken for a name, because a gateway would then get the cluster secret.
pub(super) fn invitation_in(source: &str) -> Result<Option<Invitation>, FollowError> {
    /// No label of a domain and no key is so long.
    const LONGEST_NAME: usize = 100;
    let is_read = source == "-" || Path::new(source).is_file();
    let read = if is_read {
        JoinArgument(source.to_owned()).read()
    } else {
        Invitation::read(source).map_err(Into::into)
    };
    let is_cut_off = source.len() > LONGEST_NAME && !source.contains(['/', '.']);
    let is_path =
        source.starts_with('.') || (is_read && [".json", ".toml"].iter().any(|end| source.ends_with(end)));
    match read {
        Err(JoinError::Word(WordError::NoInvitation)) if is_path => Err(FollowError::NoTokenFile),
        Ok(invitation) if invitation.pass.is_some() => Err(FollowError::MemberToken),
        Err(JoinError::Word(WordError::NoInvitation)) if source != "-" && !is_cut_off => Ok(None),
        read => Ok(Some(read?)),
    }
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
        replace_keeping_copy(&new.path().join(file), PRIVATE, text.as_bytes()).map_err(failed)?;
    }
    fs::rename(new.path(), base).map_err(failed)?;
    // Dropping `new` would try to remove the folder under its temporary name, which no longer exists.
    let _ = new.keep();
    sync_parent(base).map_err(failed)
}
