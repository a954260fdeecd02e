//! `run --init` for a follower that may exist already (reference/cluster-follow.md#a-new-invitation).

use super::{
    FollowError, Follower, InitFollower, find_all,
    init::{create, invitation_in, update},
};
use crate::init::join;
use cluster_config::{
    Config, ConfigFormat, Environment, Identity, KeyringFile, Lookup, TrustFiles, source_text,
};
use cluster_core::{
    invitation::Invitation,
    keyring::{KeyringRecord, KeyringStorage},
};
use cluster_runtime::{PRIVATE, replace_keeping_copy, say};
use multiaddr::Multiaddr;
use std::{fs, io, path::Path};

/// Creates the follower, or brings it up to date with `--init` and the other flags. Returns the follower to run, which for a
/// token with a new secret may be an earlier one.
///
/// # Errors
/// If the token or the URL is not valid, or is of another host, or the folder cannot be written.
pub fn init_or_renew(
    follower: &Follower,
    options: &InitFollower,
    environment: &Environment,
) -> Result<Follower, FollowError> {
    let Some(source) = &options.url else { return update(follower, options).map(|()| follower.clone()) };
    let invitation = invitation_in(source)?;
    let earlier =
        invitation.as_ref().and_then(|invitation| earlier_follower(follower, invitation, environment));
    let follower = earlier.unwrap_or_else(|| follower.clone());
    if follower.check_initialized().is_err() {
        return create(&follower, options, invitation, environment).map(|()| follower);
    }
    if is_failed_attempt(&follower, options, invitation.as_ref(), environment) {
        say!("The follower peer for \"{}\" has never started: initializing it anew.", follower.name());
        let lock = follower.lock()?;
        fs::remove_dir_all(follower.base()).map_err(cannot_write(follower.base()))?;
        drop(lock);
        return create(&follower, options, invitation, environment).map(|()| follower);
    }
    if !invitation.map_or(Ok(false), |invitation| renew(&follower, invitation, environment))? {
        say!("The follower peer for \"{}\" is already initialized: ignoring --init.", follower.name());
    }
    update(&follower, options).map(|()| follower)
}

fn cannot_write(path: &Path) -> impl FnOnce(io::Error) -> FollowError {
    |source| FollowError::Folder { path: path.to_owned(), source }
}

/// Returns the configuration of a follower that was made from a token. It needs no network.
fn invited_config(follower: &Follower, environment: &Environment) -> Option<Config> {
    let text = fs::read_to_string(follower.base().join(ConfigFormat::Json.file_name())).ok()?;
    let has_source = serde_json::from_str::<serde_json::Value>(&text).ok()?.get("source").is_some();
    (!has_source).then(|| follower.load(environment, Lookup::CopyFirst).ok())?
}

fn trusts_inviter(
    follower: &Follower,
    config: &Config,
    invitation: &Invitation,
    environment: &Environment,
) -> Result<bool, FollowError> {
    let id = Identity::load(follower.base(), environment)?.id();
    Ok(TrustFiles::of(follower.base()).open(id, config, &[])?.is_trusted(&invitation.peer))
}

/// The name in the line of `followers open` changes with the secret, but the content must not be fetched a second time.
fn earlier_follower(
    follower: &Follower,
    invitation: &Invitation,
    environment: &Environment,
) -> Option<Follower> {
    let folder = follower.base().parent()?;
    (follower.name() == invitation.suggested_name() && follower.check_initialized().is_err()).then_some(())?;
    let names = find_all(folder).ok()?.into_iter();
    let earlier =
        names.filter_map(|name| Follower::new(follower.program(), folder, &name).ok()).find(|earlier| {
            let config = invited_config(earlier, environment);
            config.is_some_and(|config| {
                matches!(trusts_inviter(earlier, &config, invitation, environment), Ok(true))
            })
        })?;
    say!("This machine follows that host as \"{}\" already: going on under that name.", earlier.name());
    Some(earlier)
}

/// Returns whether the folder was made for another URL or token, and has never had a store.
fn is_failed_attempt(
    follower: &Follower,
    options: &InitFollower,
    invitation: Option<&Invitation>,
    environment: &Environment,
) -> bool {
    let is_same = || match invitation {
        Some(invitation) => invited_config(follower, environment)
            .is_some_and(|config| config.cluster.secret == invitation.secret),
        // What is no URL cannot replace the folder.
        None => options.locate(options.url.as_deref().unwrap_or_default()).ok().is_none_or(|place| {
            [ConfigFormat::Json, ConfigFormat::Toml].into_iter().any(|format| {
                fs::read_to_string(follower.base().join(format.file_name()))
                    .is_ok_and(|text| text == *source_text(&place.url, format))
            })
        }),
    };
    // Each start, also that of a Go follower, leaves a folder with its store.
    let has_folder = |entries: fs::ReadDir| entries.flatten().any(|entry| entry.path().is_dir());
    fs::read_dir(follower.base()).is_ok_and(|entries| !has_folder(entries)) && !is_same()
}

/// Takes the present addresses and the secret from a token of a trusted peer. Returns whether it has anything new.
fn renew(
    follower: &Follower,
    invitation: Invitation,
    environment: &Environment,
) -> Result<bool, FollowError> {
    let Some(config) = invited_config(follower, environment) else { return Ok(false) };
    let keyring = KeyringFile::of(follower.base());
    let mut secrets = keyring.read()?.secrets;
    if let Some(configured) = config.cluster.secret.clone().filter(|configured| !secrets.contains(configured))
    {
        secrets.insert(0, configured);
    }
    let is_new_secret = invitation.secret.as_ref().is_some_and(|secret| !secrets.contains(secret));
    let is_known = |address: &Multiaddr| {
        address.clone().with_p2p(invitation.peer).is_ok_and(|it| config.cluster.peer_addresses.contains(&it))
    };
    // A start script may still have the first token.
    let has_new_addresses =
        invitation.secret.as_ref() == secrets.first() && !invitation.addresses.iter().all(is_known);
    // Whoever has the secret can make a token. Only the visit below proves that it is from that peer.
    match trusts_inviter(follower, &config, &invitation, environment)? {
        true if is_new_secret || has_new_addresses => {}
        false if is_new_secret => {
            let program = follower.program();
            let name = follower.name().to_owned();
            return Err(FollowError::OtherHost { program, name, peer: invitation.peer.into() });
        }
        _ => return Ok(false),
    }

    let secret = invitation.secret.clone();
    let path = follower.base().join(ConfigFormat::Json.file_name());
    let text = match join::follow(invitation, Identity::load(follower.base(), environment)?.id()) {
        Err(error) if !is_new_secret => {
            eprintln!("{error}");
            return Ok(false);
        }
        text => text?,
    };
    replace_keeping_copy(&path, PRIVATE, text.as_bytes()).map_err(cannot_write(&path))?;
    if is_new_secret {
        let record = KeyringRecord { secrets: secret.into_iter().chain(secrets).collect(), rotation: None };
        keyring.save(&record).map_err(cannot_write(follower.base()))?;
    }
    let news = if is_new_secret { "a new secret" } else { "new addresses" };
    say!("The token has {news} of the host: wrote {}. The content stays.", path.display());
    Ok(true)
}
