//! The `init` command.

use super::{CommandError, Prepared};
use crate::init::{InitOptions, init};
use cluster_admin as state;
use cluster_config::Environment;

pub(super) fn run(options: &InitOptions, environment: &Environment) -> Result<(), CommandError> {
    let written = init(options, environment).map_err(CommandError::Init)?;
    if let Some((config, identity, lock)) = written {
        move_state_aside(&Prepared { base: options.base.clone(), config, identity, lock });
    }
    Ok(())
}

/// Moves the stored state aside if it is incompatible with the new configuration, so that the peer can start. Call this
/// after writing the configuration: a crash between the two steps then leads to a clear mismatch error. In the opposite
/// order, the peer would start with no state, as if its pins were lost.
fn move_state_aside(prepared: &Prepared) {
    match state::make_way(prepared) {
        Ok(None) => {}
        Ok(Some(place)) => eprintln!(
            "the existing pinset was created with a different consensus or datastore setting, so it was moved to \
             {}. The peer will start with an empty pinset, and without tenants, tokens and names.",
            place.display()
        ),
        Err(error) => eprintln!("cannot move the existing state aside: {error}"),
    }
}
