//! The `init` command.

use super::{CommandError, Prepared};
use crate::init::{InitOptions, init};
use cluster_admin as state;
use cluster_config::Environment;

pub(super) fn run(options: &InitOptions, environment: &Environment) -> Result<(), CommandError> {
    let written = init(options, environment).map_err(CommandError::Init)?;
    if let Some((mut config, identity, lock)) = written {
        state::use_substitutes(&options.base, &mut config);
        let prepared = Prepared { base: options.base.clone(), config, identity, lock };
        // After the configuration was written: a crash between the two steps then leads to an error that names the remedy.
        if let Err(error) = state::adapt_to_configuration(&prepared, options.join.is_some()) {
            eprintln!("warning: the peer cannot use its existing state: {error}");
        }
    }
    Ok(())
}
