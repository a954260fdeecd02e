//! The `ipfs` commands, which work on a peer's content (reference/embedded-node.md).

use super::{CommandError, NodeCommandError, prepare};
use cluster_admin::{self as state, BesideGo, OpenedState, StateError, content};
use cluster_blockstore::pin_adoption;
use cluster_config::{Config, Environment, IpfsKind, Prepared};
use cluster_core::pinset::store_origin::{self, StoreOrigin};
use cluster_core::ports::IpfsConnector;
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
    TrustPinset,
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
        IpfsCommand::Backup(folder) => back_up(base, &Config::load(base, environment)?, &folder, environment)
            .map_err(|error| CommandError::Node { doing: "backing up content", error }),
        IpfsCommand::VerifyBackup(folder) => verify_backup(base, &folder, environment)
            .map_err(|error| CommandError::Node { doing: "verifying the copy", error }),
        IpfsCommand::TrustPinset => trust_pinset(&prepare(base, environment)?)
            .map_err(|error| CommandError::Node { doing: "trusting the pinset", error }),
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

fn trust_pinset(prepared: &Prepared) -> Result<(), NodeCommandError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    store_origin::set(&*opened.store, StoreOrigin::Established).map_err(StateError::from)?;
    let Some(embedded) = &prepared.config.embedded else {
        eprintln!("the pinset counts as complete. Kubo keeps its other pins.");
        return Ok(opened.store.close().map_err(StateError::from)?);
    };
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(StateError::Thread)?;
    let node = content::node(prepared, embedded, &*opened.store)?;
    runtime.block_on(pin_adoption::adopt(&node, opened.store.clone()))?;
    runtime.block_on(node.discard_unclaimed())?;
    node.close()?;
    opened.store.close().map_err(StateError::from)?;
    eprintln!("the node knows its pins. All other blocks are garbage.");
    Ok(())
}
