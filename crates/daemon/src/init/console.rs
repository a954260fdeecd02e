//! Gives the APIs a password where `init` must not leave them open: with `--console` (reference/https.md#the-console), and in a
//! cluster that has passwords (reference/access.md#invitations).

use super::{InitError, write};
use cluster_config::Config;
use cluster_core::text;
use std::path::Path;
use zeroize::Zeroizing;

/// Where the operator finds the password. The peer has it in its configuration.
const FILE: &str = "credentials";

/// Gives each open API the users of the others, those of the peer that has `invited` this one, the earlier ones, or a new one.
/// Returns whether they come from the [`FILE`], or are new.
fn protect(config: &mut Config, base: &Path, invited: Option<Zeroizing<String>>) -> Result<bool, InitError> {
    let known = config.users().or(invited);
    let is_own = known.is_none();
    let earlier = || text::read(&base.join(FILE)).ok();
    let users = known.unwrap_or_else(|| {
        earlier().unwrap_or_else(|| format!("admin:{:032x}", rand::random::<u128>())).into()
    });
    config.protect_open_apis(&users).map_err(InitError::Credentials)?;
    Ok(is_own)
}

/// Protects a peer that joins a cluster with passwords. `invited` are its users, unless the inviting peer has withheld them.
pub(super) fn protect_invited(
    config: &mut Config,
    base: &Path,
    invited: Option<Zeroizing<String>>,
) -> Result<(), InitError> {
    if config.apis_with_password(false).is_empty() {
        return Ok(());
    }
    let has_own_users = config.users().is_some();
    if protect(config, base, invited)? {
        write_file(config, base)?;
        eprintln!(
            "the cluster has passwords, so this peer has one too. It is in {}.",
            base.join(FILE).display()
        );
    } else if !has_own_users {
        eprintln!("the APIs of this peer have the users and passwords of the inviting peer.");
    }
    Ok(())
}

pub(super) fn open(
    config: &mut Config,
    base: &Path,
    invited: Option<Zeroizing<String>>,
) -> Result<(), InitError> {
    config.open_console();
    let url = config.api_url("restapi").ok_or(InitError::ConsoleWithoutDomain)?;
    let path = base.join(FILE);
    protect(config, base, invited)?;
    write_file(config, base)?;
    eprintln!(
        "the console will be at {url}/ui/. Open the ports of the three APIs: by default 9094, 9095 and 9097."
    );
    eprintln!(
        "user and password are in {0}. For cluster-ctl: export CLUSTER_CREDENTIALS=$(cat {0})",
        path.display()
    );
    Ok(())
}

/// Brings the file of a console up to date, unless the new `users` were read from it.
pub(super) fn update_file(config: &Config, base: &Path, users: &str) -> Result<(), InitError> {
    let is_outdated = text::read(&base.join(FILE)).is_ok_and(|old| old != users);
    if is_outdated && config.has_https("restapi") { write_file(config, base) } else { Ok(()) }
}

fn write_file(config: &Config, base: &Path) -> Result<(), InitError> {
    let first =
        config.restapi.as_ref().and_then(|api| api.basic_auth_credentials.as_ref()?.first_key_value());
    let Some((user, password)) = first else { return Ok(()) };
    write(base.join(FILE), Zeroizing::new(format!("{user}:{}\n", password.expose())).as_bytes())
}
