//! The arguments of `state`.

use clap::Subcommand;
use cluster_config::ConsensusKind;
use cluster_daemon::{
    PeerId,
    command::{
        Command, CrdtCommand, RaftCommand, RaftRecovery, StateBackup, StateCleanup, StateCommand,
        StateConvert, StateCrdtDot, StateExport, StateImport, StateOptions, StateRestore, parse_allocation,
        parse_consensus,
    },
};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum StateVerb {
    /// Export the pins, one JSON object per line
    #[command(after_help = "state export --file pins.json")]
    Export {
        /// File to write instead of standard output
        #[arg(long, short, value_name = "path")]
        file: Option<PathBuf>,
        /// Also write who is trusted, retired or draining to this file. The peer must be stopped
        #[arg(long, value_name = "path")]
        tables: Option<PathBuf>,
        /// Put the private keys of IPNS names and the hashes of tokens and invitations into the file of --tables too
        #[arg(long, requires = "tables")]
        guarded: bool,
    },
    /// Replace the pinset by the pins in a file or on standard input
    #[command(after_help = "state import pins.json")]
    Import {
        /// Do not ask for confirmation
        #[arg(long, short)]
        force: bool,
        /// How many peers must hold each imported pin at least; 0 keeps the number in the file
        #[arg(
            long,
            visible_alias = "rmin",
            value_name = "count",
            default_value_t = 0,
            allow_negative_numbers = true
        )]
        replication_min: i32,
        /// How many peers should hold each imported pin at most; 0 keeps the number in the file
        #[arg(
            long,
            visible_alias = "rmax",
            value_name = "count",
            default_value_t = 0,
            allow_negative_numbers = true
        )]
        replication_max: i32,
        /// Peers that are to hold every pin, comma separated
        #[arg(long, visible_alias = "allocs", value_name = "peers", value_delimiter = ',', value_parser = parse_allocation)]
        allocations: Vec<PeerId>,
        /// Also take in a file from `state export --tables`
        #[arg(long, value_name = "path")]
        tables: Option<PathBuf>,
        /// File to read instead of standard input
        #[arg(value_name = "file")]
        file: Option<PathBuf>,
    },
    /// Remove the state
    #[command(after_help = "state cleanup")]
    Cleanup {
        /// Do not ask for confirmation
        #[arg(long, short)]
        force: bool,
    },
    /// Back up the whole state with its history
    #[command(after_help = "state backup /backups/state")]
    Backup {
        /// New or empty folder for the backup
        #[arg(value_name = "folder")]
        folder: PathBuf,
    },
    /// Replace the state by a file of "cluster-ctl backup", or by this peer's "state backup"
    #[command(after_help = "state restore cluster.backup\n\
        state restore --identity key.txt cluster.backup")]
    Restore {
        /// Do not ask for confirmation
        #[arg(long, short)]
        force: bool,
        /// Decrypt with this identity.json or age key file [default: the identity and the cluster secret of this peer]
        #[arg(long, short, value_name = "path")]
        identity: Option<PathBuf>,
        /// Decrypt with the passphrase in this file [default: the one in CLUSTER_BACKUP_PASSPHRASE, or ask]
        #[arg(long, value_name = "path")]
        passphrase_file: Option<PathBuf>,
        /// The backup's file, or its folder
        #[arg(value_name = "backup")]
        source: PathBuf,
    },
    /// Give the store to the present identity.json, or to a new one, after the earlier one was lost
    #[command(after_help = "state new-identity")]
    NewIdentity,
    /// Check indexes and counters against the pins
    #[command(after_help = "state check")]
    Check,
    /// Convert state and configuration to the other consensus
    #[command(after_help = "state convert raft")]
    Convert {
        /// Do not ask for confirmation
        #[arg(long, short)]
        force: bool,
        /// crdt or raft
        #[arg(value_name = "consensus", value_parser = parse_consensus)]
        consensus: ConsensusKind,
    },
    /// Inspect or repair the history of a Merkle-CRDT
    #[command(subcommand)]
    Crdt(CrdtVerb),
    /// Recover a Raft cluster
    #[command(subcommand)]
    Raft(RaftVerb),
}

#[derive(Debug, Subcommand)]
pub(crate) enum RaftVerb {
    /// Make this peer the only member, when most members are LOST FOR GOOD; exports the pins first
    #[command(after_help = "state raft recover-from-lost-majority")]
    RecoverFromLostMajority {
        /// File for the exported pins, instead of pins-before-recovery.json in the peer's folder
        #[arg(long, value_name = "path")]
        export: Option<PathBuf>,
        /// Do not ask for confirmation
        #[arg(long, short)]
        force: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum CrdtVerb {
    /// Print heads and height, and whether blocks are missing
    #[command(after_help = "state crdt info")]
    Info,
    /// Print the history as a graph in DOT format
    #[command(after_help = "state crdt dot --file history.dot")]
    Dot {
        /// File to write instead of standard output
        #[arg(long, short, value_name = "path")]
        file: Option<PathBuf>,
    },
    /// Look for missing blocks at the next start
    #[command(after_help = "state crdt mark-dirty")]
    MarkDirty,
    /// Undo mark-dirty
    #[command(after_help = "state crdt mark-clean")]
    MarkClean,
}

impl StateVerb {
    pub(crate) fn command(self, base: PathBuf) -> Command {
        let command = match self {
            Self::Export { file, tables, guarded } => {
                StateCommand::Export(StateExport { file, tables, guarded })
            }
            Self::Import { force, replication_min, replication_max, allocations, tables, file } => {
                StateCommand::Import(StateImport {
                    file,
                    force,
                    replication_min,
                    replication_max,
                    allocations,
                    tables,
                })
            }
            Self::Cleanup { force } => StateCommand::Cleanup(StateCleanup { force }),
            Self::Backup { folder } => StateCommand::Backup(StateBackup { folder }),
            Self::Restore { force, identity, passphrase_file, source } => {
                StateCommand::Restore(StateRestore { source, identity, passphrase_file, force })
            }
            Self::NewIdentity => StateCommand::NewIdentity,
            Self::Check => StateCommand::Check,
            Self::Convert { force, consensus } => StateCommand::Convert(StateConvert { consensus, force }),
            Self::Raft(RaftVerb::RecoverFromLostMajority { export, force }) => {
                let recovery = RaftRecovery { export, force };
                StateCommand::Raft(RaftCommand::RecoverFromLostMajority(recovery))
            }
            Self::Crdt(CrdtVerb::Info) => StateCommand::Crdt(CrdtCommand::Info),
            Self::Crdt(CrdtVerb::Dot { file }) => StateCommand::Crdt(CrdtCommand::Dot(StateCrdtDot { file })),
            Self::Crdt(CrdtVerb::MarkDirty) => StateCommand::Crdt(CrdtCommand::MarkDirty),
            Self::Crdt(CrdtVerb::MarkClean) => StateCommand::Crdt(CrdtCommand::MarkClean),
        };
        Command::State(StateOptions { base, command })
    }
}
