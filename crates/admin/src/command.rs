//! The `state` commands and their arguments (reference/cluster-service.md#state).

use cluster_config::{ConsensusKind, peer_id};
use cluster_core::PeerId;
use std::path::PathBuf;

/// The subcommands of `state`.
#[derive(Debug, Clone)]
pub enum StateCommand {
    /// Export the pins.
    Export(StateExport),
    /// Replace the pinset.
    Import(StateImport),
    /// Remove the state.
    Cleanup(StateCleanup),
    /// Back up the whole state, with its history.
    Backup(StateBackup),
    /// Restore a backup.
    Restore(StateRestore),
    /// Give the store to the identity in the peer's folder, after the earlier one was lost.
    NewIdentity,
    /// Check the stored indexes and counters against the pins.
    Check,
    /// Switch the state and the configuration from CRDT to Raft consensus, or the other way round.
    Convert(StateConvert),
    /// Inspect the Merkle-CRDT's DAG, or set or clear the flag that says blocks may be missing.
    Crdt(CrdtCommand),
    /// Recover from failures that Raft cannot handle automatically.
    Raft(RaftCommand),
}

impl StateCommand {
    /// Returns a short description of the command, used as the prefix of its error messages.
    pub fn doing(&self) -> &'static str {
        match self {
            Self::Export(_) => "exporting state",
            Self::Import(_) => "importing state",
            Self::Cleanup(_) => "cleaning up state",
            Self::Backup(_) => "backing up state",
            Self::Restore(_) => "restoring state",
            Self::NewIdentity => "changing the identity",
            Self::Check => "checking state",
            Self::Convert(_) => "converting state",
            Self::Raft(RaftCommand::RecoverFromLostMajority(_)) => "recovering from a lost majority",
            Self::Crdt(CrdtCommand::Info) => "reading state",
            Self::Crdt(CrdtCommand::Dot(_)) => "drawing the history",
            Self::Crdt(CrdtCommand::MarkDirty | CrdtCommand::MarkClean) => "marking state",
        }
    }
}

/// The arguments of `state convert`.
#[derive(Debug, Clone, Copy)]
pub struct StateConvert {
    /// The new consensus.
    pub consensus: ConsensusKind,
    /// Do not ask for confirmation.
    pub force: bool,
}

/// The `state raft` commands.
#[derive(Debug, Clone)]
pub enum RaftCommand {
    /// Make this peer the only member, after a majority of the members was permanently lost.
    RecoverFromLostMajority(RaftRecovery),
}

/// The arguments of `state raft recover-from-lost-majority`.
#[derive(Debug, Clone)]
pub struct RaftRecovery {
    /// File to which the pins are exported before anything changes.
    pub export: Option<PathBuf>,
    /// Do not ask for confirmation.
    pub force: bool,
}

/// The arguments of `state export`.
#[derive(Debug, Clone)]
pub struct StateExport {
    /// File to write; `None` is standard output.
    pub file: Option<PathBuf>,
    /// File for the open rows of the tables.
    pub tables: Option<PathBuf>,
    /// Whether it gets the guarded rows too.
    pub guarded: bool,
}

/// The arguments of `state import`.
#[derive(Debug, Clone)]
pub struct StateImport {
    /// File to read; `None` is standard input.
    pub file: Option<PathBuf>,
    /// Do not ask for confirmation.
    pub force: bool,
    /// Overrides the minimum replication factor of every pin, unless 0.
    pub replication_min: i32,
    /// Overrides the maximum replication factor of every pin, unless 0.
    pub replication_max: i32,
    /// Overrides the allocations of every pin, unless empty.
    pub allocations: Vec<PeerId>,
    /// File with rows to merge into the tables.
    pub tables: Option<PathBuf>,
}

/// The argument is not a valid peer ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a peer ID: expected a value such as 12D3KooW…")]
pub struct NoPeerId;

/// Parses a peer ID for [`StateImport::allocations`].
///
/// # Errors
/// The text is not a peer ID.
pub fn parse_allocation(text: &str) -> Result<PeerId, NoPeerId> {
    peer_id(text.trim()).ok_or(NoPeerId)
}

/// The argument is neither `crdt` nor `raft`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unknown consensus type: choose crdt or raft")]
pub struct NoConsensus;

/// Parses the target consensus for [`StateConvert`]: `crdt` or `raft`.
///
/// # Errors
/// The text is not the name of a consensus.
pub fn parse_consensus(text: &str) -> Result<ConsensusKind, NoConsensus> {
    [ConsensusKind::Crdt, ConsensusKind::Raft].into_iter().find(|kind| kind.name() == text).ok_or(NoConsensus)
}

/// The arguments of `state cleanup`.
#[derive(Debug, Clone)]
pub struct StateCleanup {
    /// Do not ask for confirmation.
    pub force: bool,
}

/// The arguments of `state backup`.
#[derive(Debug, Clone)]
pub struct StateBackup {
    /// New or empty folder for the backup.
    pub folder: PathBuf,
}

/// The arguments of `state restore`.
#[derive(Debug, Clone)]
pub struct StateRestore {
    /// File of `cluster-ctl backup`; or folder of `state backup`, or its manifest.
    pub source: PathBuf,
    /// File with private keys of age.
    pub identity: Option<PathBuf>,
    /// File with the passphrase.
    pub passphrase_file: Option<PathBuf>,
    /// Do not ask for confirmation.
    pub force: bool,
}

/// The `state crdt` commands.
#[derive(Debug, Clone)]
pub enum CrdtCommand {
    /// Print the heads and the height of the DAG, and whether blocks may be missing.
    Info,
    /// Write the DAG in Graphviz DOT format.
    Dot(StateCrdtDot),
    /// Flag the DAG as incomplete, so that the peer searches for missing blocks when it next starts.
    MarkDirty,
    /// Undo [`CrdtCommand::MarkDirty`].
    MarkClean,
}

/// The arguments of `state crdt dot`.
#[derive(Debug, Clone)]
pub struct StateCrdtDot {
    /// File to write; `None` is standard output.
    pub file: Option<PathBuf>,
}
