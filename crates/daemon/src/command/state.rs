//! Runs a `state` command, after locking the base folder and asking for confirmation if needed.

use super::{CommandError, prepare};
use crate::init::confirm_on_terminal;
use cluster_admin::{self as state, RaftCommand, StateCommand, StateError};
use cluster_config::{Config, Environment, Identity, IdentityError, LockCause, LockError};
use std::path::PathBuf;

/// The arguments of the `state` command.
#[derive(Debug, Clone)]
pub struct StateOptions {
    /// The folder that holds the peer's configuration, identity and state.
    pub base: PathBuf,
    /// The subcommand to run.
    pub command: StateCommand,
}

/// Confirmation prompts shown before the state is replaced or removed.
const IMPORT_QUESTION: &str = "The pinset (state) of this peer will be replaced. Continue? [y/n]:";
const RESTORE_QUESTION: &str = "The state of this peer will be replaced by the backup. Continue? [y/n]:";
const CONVERT_QUESTION: &str = "The state of this peer will be rebuilt for the other consensus, and its configuration changed. Continue? [y/n]:";
const RECOVER_QUESTION: &str = "This peer will go on WITHOUT the lost members. Changes that only they have are gone, \
     and a member that comes back must be cleaned (`state cleanup`) before it joins again. Never do this while a \
     majority is alive. Continue? [y/n]:";
const CLEANUP_QUESTION: &str = "The peer state will be removed.  Existing pins may be lost. Continue? [y/n]:";

pub(super) fn run(options: StateOptions, environment: &Environment) -> Result<(), CommandError> {
    let StateOptions { base, command } = options;
    let prepared = match prepare(&base, environment) {
        Err(CommandError::Identity(IdentityError::Missing { path }))
            if matches!(command, StateCommand::NewIdentity) =>
        {
            Identity::for_new_peer(environment)?.save(&base)?;
            eprintln!("new identity written to {}", path.display());
            prepare(&base, environment)?
        }
        Err(CommandError::Lock(lock @ LockError { cause: LockCause::Held, .. })) => {
            let StateCommand::Export(export @ state::StateExport { tables: None, .. }) = &command else {
                return Err(lock.into());
            };
            return match state::export_from_running(
                &base,
                &Config::load(&base, environment)?,
                export,
                environment,
            ) {
                Err(StateError::Online(why)) => Err(CommandError::LockedExport { lock, why }),
                exported => exported.map_err(|error| CommandError::State { doing: command.doing(), error }),
            };
        }
        other => other?,
    };
    let question = match &command {
        StateCommand::Import(import) if !import.force => Some(IMPORT_QUESTION),
        StateCommand::Restore(restore) if !restore.force => Some(RESTORE_QUESTION),
        StateCommand::Cleanup(cleanup) if !cleanup.force => Some(CLEANUP_QUESTION),
        StateCommand::Convert(convert) if !convert.force => Some(CONVERT_QUESTION),
        StateCommand::Raft(RaftCommand::RecoverFromLostMajority(recovery)) if !recovery.force => {
            Some(RECOVER_QUESTION)
        }
        _ => None,
    };
    if let Some(question) = question
        && !confirm_on_terminal(question)?
    {
        return Ok(());
    }
    if matches!(command, StateCommand::Crdt(_)) && prepared.config.consensus.crdt().is_none() {
        return Err(CommandError::NoCrdt);
    }
    let doing = command.doing();
    state::run(&prepared, command).map_err(|error| CommandError::State { doing, error })
}
