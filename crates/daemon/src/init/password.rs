//! `init --credentials-file` on a peer that exists (reference/access.md#passwords).

use super::{InitError, InitOptions, console, previous};
use cluster_config::{
    Config, ConfigError, DOMAINS_VARIABLE, Environment, Identity, IdentityError, IpfsKind, NodeDisk,
    PasswordChange, PasswordError,
};
use cluster_datastore::EngineKind;

/// Changes only the passwords, and returns `true`. Returns `false` if the peer is new, or the command asks for more.
/// It takes no lock: a running peer does not read the file again.
pub(super) fn set_alone(
    options: &InitOptions,
    engine: EngineKind,
    users: &str,
    environment: &Environment,
) -> Result<bool, InitError> {
    let base = &options.base;
    if options.join.is_some()
        || options.site.is_some()
        || options.custom_secret
        || options.random_ports
        || !options.peers.is_empty()
    {
        return Ok(false);
    }
    let change = match PasswordChange::prepare(base, users, environment) {
        Ok(change) => change,
        Err(PasswordError::Config(ConfigError::Missing { .. })) => return Ok(false),
        Err(_) if options.force => return Ok(false),
        Err(error) => return Err(InitError::Password(error)),
    };
    // Scripts use `init --force` to write their variables into the file.
    let adds_https = environment.non_empty(DOMAINS_VARIABLE).is_some() && change.config.https.is_none();
    if !flags_describe(options, engine, &change.config)
        || (options.force && (change.has_other_overrides || adds_https))
    {
        return Ok(false);
    }
    change.write().map_err(InitError::Password)?;
    eprintln!(
        "the users of the APIs were replaced in {}, and no other setting. They apply from the peer's next start.",
        change.path.display()
    );
    for variable in &change.overridden_by {
        eprintln!("warning: the variable {variable} overrides them");
    }
    console::update_file(&change.config, base, users)?;
    if let Err(IdentityError::Missing { path }) = Identity::load(base, environment) {
        Identity::for_new_peer(environment)?.save(base)?;
        eprintln!("new identity written to {}", path.display());
    }
    Ok(true)
}

/// Returns whether the flags only repeat what the peer is.
fn flags_describe(options: &InitOptions, engine: EngineKind, config: &Config) -> bool {
    let has_disk = |disk: &NodeDisk| {
        std::path::absolute(&disk.folder)
            .is_ok_and(|folder| previous::disks(config).contains(&NodeDisk { folder, ..disk.clone() }))
    };
    options.consensus.as_deref().is_none_or(|name| name == config.consensus.name())
        && options.ipfs.is_none_or(|kind| (kind == IpfsKind::Embedded) == config.embedded.is_some())
        && (options.datastore.is_none() || engine == config.datastore.engine)
        && (!options.public || config.embedded.as_ref().is_some_and(|node| node.public))
        && (!options.console || config.has_https("restapi"))
        && options
            .domains
            .iter()
            .all(|name| config.https.as_ref().is_some_and(|https| https.domains.contains(name)))
        && options.disks.iter().all(has_disk)
}
