//! `init --console`: serves the web page and the APIs over HTTPS, with a password (reference/https.md#the-console).

use super::{InitError, write};
use cluster_config::Config;
use std::{fs, path::Path};
use zeroize::Zeroizing;

/// Where the operator finds the password. The peer has it in its configuration.
const FILE: &str = "credentials";

/// Without a password of the user's, the peer takes those of the peer that has `invited` it, its earlier one, or a new one.
pub(super) fn open(
    config: &mut Config,
    base: &Path,
    invited: Option<Zeroizing<String>>,
) -> Result<(), InitError> {
    config.open_console();
    let (url, path) = (config.api_url("restapi").ok_or(InitError::ConsoleWithoutDomain)?, base.join(FILE));
    let users = |config: &Config| config.restapi.as_ref().and_then(|api| api.basic_auth_credentials.clone());
    if !config.apis_with_password(false).is_empty() {
        let text =
            users(config).and_then(|own| serde_json::to_string(&own).ok()).map(Zeroizing::new).or(invited);
        let text = text.unwrap_or_else(|| {
            fs::read_to_string(&path)
                .unwrap_or_else(|_| format!("admin:{:032x}", rand::random::<u128>()))
                .into()
        });
        config.protect_apis(&text).map_err(InitError::Credentials)?;
    }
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
    let is_outdated = fs::read_to_string(base.join(FILE)).is_ok_and(|old| old != users);
    if is_outdated && config.has_https("restapi") { write_file(config, base) } else { Ok(()) }
}

fn write_file(config: &Config, base: &Path) -> Result<(), InitError> {
    let first =
        config.restapi.as_ref().and_then(|api| api.basic_auth_credentials.as_ref()?.first_key_value());
    let Some((user, password)) = first else { return Ok(()) };
    write(base.join(FILE), Zeroizing::new(format!("{user}:{}\n", password.expose())).as_bytes())
}
