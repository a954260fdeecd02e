//! The `ipfs` commands, which work on a peer's content (reference/embedded-node.md).

use super::{CommandError, NodeCommandError, prepare};
use cluster_admin as state;
use cluster_config::{Config, Environment, IpfsKind};
use std::path::{Path, PathBuf};

/// The subcommands of `ipfs`.
#[derive(Debug, Clone)]
pub enum IpfsCommand {
    /// Move the content of a stopped peer to Kubo or to the embedded node.
    Move {
        /// What holds it afterwards.
        to: IpfsKind,
        /// Go on although a private Kubo's content becomes public.
        allow_public: bool,
    },
    /// Writes the files by which programs find a Kubo, into this folder or the usual one.
    Link(Option<PathBuf>),
    /// Let a running peer take over what a running Kubo holds.
    Adopt(state::AdoptOptions),
    /// Copy the content of the embedded node to this new or empty folder. The peer may run.
    Backup(PathBuf),
    /// Check such a copy against the hashes of its blocks, and the pins of the peer.
    VerifyBackup(PathBuf),
    /// Let a stopped peer take the present pinset for complete.
    TrustPinset {
        /// Whether the embedded node gives up the pins that the pinset lacks.
        unpin_others: bool,
    },
}

pub(super) fn run(base: &Path, command: IpfsCommand, environment: &Environment) -> Result<(), CommandError> {
    match command {
        IpfsCommand::Link(folder) => {
            let folder = folder.unwrap_or_else(|| std::env::home_dir().unwrap_or_default().join(".ipfs"));
            state::link(&Config::load(base, environment)?, &folder)
                .map_err(|error| CommandError::Node { doing: "linking", error: error.into() })
        }
        IpfsCommand::Move { to, allow_public } => {
            Ok(state::move_content(&prepare(base, environment)?, to, allow_public, environment)?)
        }
        IpfsCommand::Adopt(options) => {
            Ok(state::adopt(base, &Config::load(base, environment)?, &options, environment)?)
        }
        IpfsCommand::Backup(folder) => {
            let mut config = Config::load(base, environment)?;
            state::use_substitutes(base, &mut config);
            back_up(base, &config, &folder, environment)
                .map_err(|error| CommandError::Node { doing: "backing up content", error })
        }
        IpfsCommand::VerifyBackup(folder) => verify_backup(base, &folder, environment)
            .map_err(|error| CommandError::Node { doing: "verifying the copy", error }),
        IpfsCommand::TrustPinset { unpin_others } => {
            let others = if unpin_others { state::OtherPins::Unpin } else { state::OtherPins::Keep };
            state::trust_pinset(&prepare(base, environment)?, others)
                .map_err(|error| CommandError::Node { doing: "trusting the pinset", error: error.into() })
        }
    }
}

fn back_up(
    base: &Path,
    config: &Config,
    folder: &Path,
    environment: &Environment,
) -> Result<(), NodeCommandError> {
    let embedded = config.embedded.as_ref().ok_or(NodeCommandError::HasKubo)?;
    let began = cluster_runtime::now();
    let bytes = cluster_blockstore::back_up(&base.join(&embedded.folder), folder)?;
    state::note_copy_time(folder, began);
    state::after_content_backup(config, environment, prepare(base, environment).ok().as_ref());
    tracing::info!(target: "service", bytes, "content backed up");
    Ok(())
}

/// Needs no peer, so that a copy can be checked where it is kept.
fn verify_backup(base: &Path, folder: &Path, environment: &Environment) -> Result<(), NodeCommandError> {
    let config = Config::load(base, environment).ok();
    // A running peer holds the lock.
    let stopped = config.as_ref().and_then(|_| prepare(base, environment).ok());
    let running = config.as_ref().map(|config| state::PinSource::Running(config, environment));
    Ok(state::verify_content_backup(folder, stopped.as_ref().map(state::PinSource::Stopped).or(running))?)
}
