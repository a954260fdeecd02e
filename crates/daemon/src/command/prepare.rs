//! Locks the base folder and loads its configuration and identity before a command runs.

use super::CommandError;
use cluster_config::{Config, ConfigFiles, Environment, ExecutionLock, Identity, Prepared};
use std::{fs, os::unix::fs::PermissionsExt, path::Path};

/// Takes the lock, then loads configuration and identity (reference/cluster-service.md#daemon).
///
/// # Errors
/// The folder is not initialised, the lock cannot be taken, or the configuration or the identity cannot be loaded.
pub fn prepare(base: &Path, environment: &Environment) -> Result<Prepared, CommandError> {
    // Look for the configuration file before taking the lock. If the folder was mistyped, the error then says that
    // it has no configuration, and no lock file is left in it.
    let files = ConfigFiles::of(base);
    let config_file = files.path(files.existing()?);
    let lock = ExecutionLock::acquire(base)?;
    let mut config = Config::load(base, environment)?;
    cluster_admin::use_substitutes(base, &mut config);
    let identity = Identity::load(base, environment)?;
    warn_if_readable(config_file);
    warn_if_readable(&Identity::path(base));
    Ok(Prepared { base: base.to_owned(), config, identity, lock })
}

/// Warns if other users can read a file that holds a secret. This is only a warning, because copying a file often
/// loosens its permissions.
fn warn_if_readable(path: &Path) {
    let mode = fs::metadata(path).map_or(0, |metadata| metadata.permissions().mode() & 0o777);
    if mode & 0o077 != 0 {
        let mode = format!("{mode:04o}");
        tracing::warn!(
            target: "config", path = %path.display(), mode,
            "a file that may contain secrets is readable by other users; run chmod 0600 on it"
        );
    }
}
