//! Opens what a peer has stored, and carries out the commands that work on it while the peer is stopped: `state …` and
//! `ipfs move`. `ipfs adopt` works through the REST API of a running peer.

mod adoption;
mod backup;
mod backup_error;
mod backup_files;
mod check;
mod cleanup;
mod command;
pub mod content;
mod content_check;
mod convert;
mod crdt_dot;
mod crdt_info;
mod crdt_mark;
mod earlier_exports;
mod error;
mod expiring;
mod export;
mod fill;
mod former_id;
mod go_store;
mod import;
mod kept_trust;
mod kubo_link;
mod kubo_setup;
mod late_mount;
mod later_tables;
mod left_behind;
mod move_content;
mod new_identity;
mod old_states;
mod online_export;
mod online_export_error;
mod opened;
mod output;
mod pin_reader;
mod progress;
mod raft_recovery;
mod reconfigured;
mod restore;
mod restore_file;
mod revived_pins;
mod running_peer;
mod sequences;
mod starts;
mod table_file;
mod trial;
mod trust_pinset;

pub use adoption::{AdoptError, AdoptOptions, adopt, adopted_key};
pub use backup_error::BackupError;
pub use cleanup::put_aside;
pub use command::{
    CrdtCommand, NoPeerId, RaftCommand, RaftRecovery, StateBackup, StateCleanup, StateCommand, StateConvert,
    StateCrdtDot, StateExport, StateImport, StateRestore, parse_allocation, parse_consensus,
};
pub use content_check::{CopyError, PinSource, note_copy_time, verify_content_backup};
pub use error::StateError;
pub use go_store::BesideGo;
pub use kubo_link::{LinkError, as_kubo_config, link};
pub use kubo_setup::{SetupError, import_settings};
pub use late_mount::{NotMounted, await_mounts, missing_mounts, use_substitutes};
pub use left_behind::after_content_backup;
pub use move_content::{MoveError, run as move_content};
pub use online_export::run as export_from_running;
pub use online_export_error::OnlineExportError;
pub use opened::{OpenedState, writer};
pub use reconfigured::adapt_to_configuration;
pub use running_peer::own_disks;
pub use starts::RaftRecord;
pub use trial::try_stores;
pub use trust_pinset::{OtherPins, TrustError, trust_pinset};

use cluster_config::Prepared;
use cluster_consensus::crdt::Mark;

/// Runs a `state` command. The caller must already have asked the user for any confirmation.
///
/// # Errors
/// The command failed. The error's text does not name the command, so the caller has to.
pub fn run(prepared: &Prepared, command: StateCommand) -> Result<(), StateError> {
    match command {
        StateCommand::Export(options) => export::run(prepared, &options),
        StateCommand::Import(options) => import::run(prepared, &options),
        StateCommand::Cleanup(_) => cleanup::run(prepared),
        StateCommand::Backup(options) => backup::run(prepared, &options.folder),
        StateCommand::Restore(options) => restore::run(prepared, &options),
        StateCommand::NewIdentity => new_identity::run(prepared),
        StateCommand::Check => check::run(prepared),
        StateCommand::Convert(options) => convert::run(prepared, options.consensus),
        StateCommand::Raft(RaftCommand::RecoverFromLostMajority(recovery)) => {
            raft_recovery::run(prepared, &recovery)
        }
        StateCommand::Crdt(CrdtCommand::Info) => crdt_info::run(prepared),
        StateCommand::Crdt(CrdtCommand::Dot(options)) => crdt_dot::run(prepared, &options),
        StateCommand::Crdt(CrdtCommand::MarkDirty) => crdt_mark::run(prepared, Mark::Dirty),
        StateCommand::Crdt(CrdtCommand::MarkClean) => crdt_mark::run(prepared, Mark::Clean),
    }
}
