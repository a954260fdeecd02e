//! Flags of `get`, `backup`, `token`, `audit` and `history` (reference/cluster-ctl.md#commands).

use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Flags of `get`.
#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// What to fetch
    #[arg(value_name = "CID[/path]|link")]
    pub(crate) path: String,
    /// Where to write it; an existing folder is filled; - for standard output [default: the last part of the path]
    #[arg(short = 'o', long, value_name = "path")]
    pub(crate) output: Option<PathBuf>,
    /// Write a CAR file with all its blocks
    #[arg(long)]
    pub(crate) car: bool,
    /// Replace existing files, and begin even if the disk seems too small
    #[arg(long)]
    pub(crate) force: bool,
}

/// Flags of `backup`.
#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// Where to write it; an existing file is replaced once the new one is verified
    #[arg(value_name = "file")]
    pub(crate) file: PathBuf,
    /// Encrypt to this public key of age; may be repeated
    #[arg(short = 'r', long, value_name = "age1…", group = "key")]
    pub(crate) recipient: Vec<String>,
    /// Ask for a passphrase, and encrypt with it
    #[arg(short = 'p', long, group = "key")]
    pub(crate) passphrase: bool,
    /// Encrypt with the passphrase in this file [default: the one in CLUSTER_BACKUP_PASSPHRASE]
    #[arg(long, value_name = "path", group = "key")]
    pub(crate) passphrase_file: Option<PathBuf>,
    /// If the backup would be incomplete, write nothing and exit with status 4
    #[arg(long)]
    pub(crate) require_complete: bool,
}

/// Commands about tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Make a token that holds on all peers, and print it
    ///
    /// It is shown only this once. Give it to this program in the variable CLUSTER_TOKEN, and to others as a
    /// bearer token.
    Create {
        /// The name by which it is listed, revoked, and shown in the audit log [default with --tenant: the tenant's]
        #[arg(value_name = "name", required_unless_present = "tenant")]
        name: Option<String>,
        /// Make it a token of this tenant, which reaches only that tenant's pins and tokens
        #[arg(long, value_name = "name")]
        tenant: Option<String>,
        /// Comma-separated list of what it may do: read, pin, unpin, admin, or publish:<name> to publish only that name
        /// [default with --tenant: read,pin,unpin]
        #[arg(long, value_name = "scopes", required_unless_present = "tenant")]
        scope: Vec<String>,
        /// How long it works, such as 90d or 12h [default: for ever]
        #[arg(long, value_name = "duration")]
        expires: Option<String>,
    },
    /// List the tokens, and when each was last used
    Ls {
        /// Only those of this tenant
        #[arg(long, value_name = "name")]
        tenant: Option<String>,
    },
    /// Make a token stop working on all peers
    Revoke {
        /// Its name
        #[arg(value_name = "name")]
        name: String,
        /// The tenant whose token it is
        #[arg(long, value_name = "name")]
        tenant: Option<String>,
    },
}

/// Flags of `audit`.
#[derive(Debug, Args)]
pub(crate) struct AuditArgs {
    /// Only changes of this pin
    #[arg(long, value_name = "CID")]
    pub(crate) cid: Option<String>,
    /// Only changes by the user or token with this name, or of pins with this name
    #[arg(long, value_name = "name")]
    pub(crate) name: Option<String>,
    /// Only changes since then: an age such as 10m or 2d, or a time such as 2026-01-31T12:00:00Z
    #[arg(long, value_name = "age|time")]
    pub(crate) since: Option<String>,
    /// Only changes until then
    #[arg(long, value_name = "age|time")]
    pub(crate) until: Option<String>,
    /// How many of the newest changes to show, up to 1000
    #[arg(long, value_name = "count", default_value_t = 100)]
    pub(crate) limit: usize,
}

/// Commands about the history.
#[derive(Debug, Subcommand)]
pub(crate) enum HistoryCommand {
    /// Drop the old blocks and tombstones on all peers, while they run
    ///
    /// No pin changes. This cannot be undone: Go peers and earlier releases cannot join afterwards.
    Prune {
        /// Only show what would go, and whether a peer holds it up
        #[arg(long, conflicts_with = "wait")]
        dry_run: bool,
        /// Wait until all running peers have given the space back
        #[arg(long)]
        wait: bool,
        /// Do not wait for trusted peers that are away; they catch up when they return
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum FollowersCommand {
    /// Trust only the present peers, and print the line for volunteers
    Open {
        /// Also write a configuration to publish, which Go's ipfs-cluster-follow takes too
        #[arg(long, short, value_name = "file")]
        output: Option<PathBuf>,
    },
    /// List the followers, their shares and spot checks, and what they cover
    Ls,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DenyCommand {
    /// Stop serving a CID, and refuse uploads and pins of it. Its pins stay
    Add {
        /// The content. Of a path or a gateway's link, the CID that it leads to is denied
        #[arg(value_name = "CID|Path")]
        path: String,
        /// Why, for "deny ls" and the audit log
        #[arg(long, value_name = "text", default_value = "", hide_default_value = true)]
        reason: String,
    },
    /// List what is denied
    Ls,
    /// Serve a CID again
    Rm {
        /// The content
        #[arg(value_name = "CID|Path")]
        path: String,
    },
}

/// Commands about disks.
#[derive(Debug, Subcommand)]
pub(crate) enum DisksCommand {
    /// Show the fill, errors and latency of each disk
    Ls {
        /// Only those of the contacted peer
        #[arg(long)]
        local: bool,
    },
    /// Move the blocks of a disk of the contacted peer to its other disks
    Drain {
        /// As "disks ls" shows it
        path: String,
        /// Wait until the disk may be removed
        #[arg(short = 'w', long)]
        wait: bool,
    },
    /// Let a disk take blocks again
    Undrain {
        /// As "disks ls" shows it
        path: String,
    },
    /// Use the empty disk that is now mounted where another one was
    Replace {
        /// As "disks ls" shows it
        path: String,
    },
}
