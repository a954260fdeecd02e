//! Errors from `state backup` and `state restore`.

use std::path::PathBuf;

/// An error while writing or restoring a backup. The peer's state is left unchanged.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The file of `cluster-ctl backup` cannot be read.
    #[error("cannot restore {path}, and nothing was changed: {source}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        source: cluster_backup::ReadError,
    },
    /// The keyring or the file of revocations cannot be read.
    #[error(transparent)]
    SideFile(#[from] cluster_config::SideFileError),
    /// The key for that file cannot be had.
    #[error(transparent)]
    Key(#[from] cluster_backup::KeyError),
    /// That file must not reach a follower's store.
    #[error("a follower keeps no tenants, tokens or keys: restore the backup on a trusted peer")]
    Follower,
    /// The folder for the backup is not empty.
    #[error("the backup folder {path} is not empty: choose a new or empty folder")]
    NotEmpty {
        /// The folder.
        path: PathBuf,
    },
    /// The backup's manifest file is missing.
    #[error("{path} does not exist: the folder is not a backup, or the backup is incomplete")]
    Missing {
        /// The path where the manifest was expected.
        path: PathBuf,
    },
    /// The manifest is not valid.
    #[error("{path} is not the manifest of a backup: {source}")]
    Manifest {
        /// The file.
        path: PathBuf,
        /// What is wrong with the manifest.
        source: serde_json::Error,
    },
    /// A later version of the program wrote the backup.
    #[error("{path} was written by a later version ({written_by}): install that version")]
    Newer {
        /// The manifest.
        path: PathBuf,
        /// Name and version of the program that wrote the backup.
        written_by: String,
    },
    /// The backup belongs to a different peer.
    #[error(
        "cannot restore the backup {path}: it belongs to peer {bound}, but the local peer ID is {found}. Restore \
         the matching identity.json first, or transfer the pins with `state export` and `state import`"
    )]
    OtherPeer {
        /// The backup.
        path: PathBuf,
        /// ID of the peer that the backup belongs to.
        bound: String,
        /// ID of the peer that is being restored.
        found: String,
    },
    /// The manifest refers to a file outside the backup folder.
    #[error("invalid backup in {folder}: its manifest lists the file {name:?}, which is outside the folder")]
    Name {
        /// Folder of the manifest.
        folder: PathBuf,
        /// The file's name in the manifest.
        name: String,
    },
    /// A backup file's size does not match the manifest.
    #[error(
        "the backup file {path} has {found} bytes, but the manifest says {expected}. The restore was aborted and \
         nothing was changed; use another backup"
    )]
    Size {
        /// The file with the wrong size.
        path: PathBuf,
        /// Size of the file according to the manifest, in bytes.
        expected: u64,
        /// Real size of the file, in bytes.
        found: u64,
    },
    /// A backup file's checksum does not match the manifest.
    #[error(
        "the backup file {path} is damaged: its checksum does not match the manifest. The restore was aborted and \
         nothing was changed; use another backup"
    )]
    Checksum {
        /// The file with the wrong checksum.
        path: PathBuf,
    },
    /// A row cannot be read.
    #[error(
        "the backup file {path} is damaged (detected at byte {position}). The restore was aborted and nothing was \
         changed; use another backup"
    )]
    Row {
        /// The file with the unreadable row.
        path: PathBuf,
        /// How many bytes had been read when the damage was noticed.
        position: u64,
    },
    /// The number of rows in the backup does not match the manifest.
    #[error(
        "the backup file {path} holds {found} rows, but the manifest says {expected}. The restore was aborted and \
         nothing was changed"
    )]
    Rows {
        /// The backup.
        path: PathBuf,
        /// Number of rows according to the manifest.
        expected: u64,
        /// Number of rows in the files.
        found: u64,
    },
}
