//! Flags of `add` (reference/cluster-ctl.md#adding-files).

use clap::Args;
use std::{ffi::OsString, path::PathBuf};

/// Flags of `add`.
#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    /// Files, folders, pipes and URLs; - means standard input
    #[arg(value_name = "path")]
    pub(crate) paths: Vec<OsString>,
    #[command(flatten)]
    pub(crate) selection: SelectionArgs,
    #[command(flatten)]
    pub(crate) pin: AddPinArgs,
    #[command(flatten)]
    pub(crate) import: ImportArgs,
    /// Put everything into a folder without a name; always done if several paths are given
    #[arg(short = 'w', long)]
    pub(crate) wrap_with_directory: bool,
    /// Send the blocks only to the IPFS daemon of the contacted peer
    #[arg(long)]
    pub(crate) local: bool,
    /// Print only CIDs
    #[arg(short = 'q', long)]
    pub(crate) quiet: bool,
    /// Print only the CID of the root
    #[arg(short = 'Q', long)]
    pub(crate) quieter: bool,
    /// Print all results together at the end; with --enc json, as one array
    #[arg(long)]
    pub(crate) no_stream: bool,
    /// Wait until the peers have pinned the root
    #[arg(long)]
    pub(crate) wait: bool,
    /// With --wait: give up after this duration, such as 30s; 0 means never
    #[arg(
        long,
        visible_alias = "wt",
        value_name = "duration",
        default_value = "0",
        hide_default_value = true
    )]
    pub(crate) wait_timeout: String,
}

/// Which entries of folders are added.
#[derive(Debug, Args)]
pub(crate) struct SelectionArgs {
    /// Add folders with everything in them
    #[arg(short = 'r', long)]
    pub(crate) recursive: bool,
    /// Also add hidden entries of folders, whose names begin with a dot
    #[arg(short = 'H', long)]
    pub(crate) hidden: bool,
    /// Leave out entries that match this rule, written as in .gitignore; may be repeated
    #[arg(long, value_name = "rule")]
    pub(crate) ignore: Vec<String>,
    /// Leave out entries that match the rules in this file
    #[arg(long, value_name = "path")]
    pub(crate) ignore_rules_path: Option<PathBuf>,
    /// File name for the content of standard input or a pipe
    #[arg(long, value_name = "name", default_value = "", hide_default_value = true)]
    pub(crate) stdin_name: OsString,
}

/// Options for the pin of the root.
#[derive(Debug, Args)]
pub(crate) struct AddPinArgs {
    /// Name of the pin
    #[arg(short = 'n', long, value_name = "text", default_value = "", hide_default_value = true)]
    pub(crate) name: String,
    /// Set both replication factors; -1 means every peer
    #[arg(long, value_name = "count", default_value_t = 0)]
    pub(crate) replication: i32,
    /// How many peers must hold the pin at least; 0 for the peer's default
    #[arg(long, visible_alias = "rmin", value_name = "count", default_value_t = 0)]
    pub(crate) replication_min: i32,
    /// How many peers should hold the pin at most; 0 for the peer's default
    #[arg(long, visible_alias = "rmax", value_name = "count", default_value_t = 0)]
    pub(crate) replication_max: i32,
    /// Unpin after this duration, such as 1h30m
    #[arg(long, value_name = "duration", default_value = "", hide_default_value = true)]
    pub(crate) expire_in: String,
    /// Metadata as key=value; may be repeated
    #[arg(long, value_name = "key=value")]
    pub(crate) metadata: Vec<String>,
    /// Comma-separated list of peers, by ID or name, that are preferred for the allocation
    #[arg(
        long,
        visible_alias = "allocs",
        value_name = "peers",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) allocations: String,
    /// Add the blocks without pinning them
    #[arg(long)]
    pub(crate) no_pin: bool,
}

/// How files become blocks. The defaults are those of `ipfs add`.
#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// What is added: unixfs (files and folders) or car (one CAR file)
    #[arg(long, value_name = "format", default_value = "unixfs")]
    pub(crate) format: String,
    /// How the blocks of a file are arranged: balanced or trickle
    #[arg(long, value_name = "layout", default_value = "", hide_default_value = true)]
    pub(crate) layout: String,
    /// How files are split: size-<bytes>, rabin-<min>-<average>-<max> or buzhash [default: size-262144]
    #[arg(short = 's', long, value_name = "chunker")]
    pub(crate) chunker: Option<String>,
    /// Use raw blocks for the leaves
    #[arg(long)]
    pub(crate) raw_leaves: bool,
    /// Version of the CIDs; 1 implies --raw-leaves [default: 0]
    #[arg(long, value_name = "version")]
    pub(crate) cid_version: Option<i64>,
    /// Hash function; any other than sha2-256 implies --cid-version 1
    #[arg(long, value_name = "function", default_value = "sha2-256")]
    pub(crate) hash: String,
    /// Store small content in the CID itself
    #[arg(long)]
    pub(crate) inline: bool,
    /// With --inline: the size limit in bytes
    #[arg(long, value_name = "bytes", default_value_t = 32)]
    pub(crate) inline_limit: usize,
    /// How many links a block of a file has at most
    #[arg(long, value_name = "count")]
    pub(crate) max_file_links: Option<usize>,
    /// How many links the block of a folder has at most
    #[arg(long, value_name = "count")]
    pub(crate) max_directory_links: Option<usize>,
    /// How many links a block of a large (HAMT) folder has at most
    #[arg(long, value_name = "count")]
    pub(crate) max_hamt_fanout: Option<usize>,
    /// Named set of defaults for the flags about blocks, such as unixfs-v1-2025
    #[arg(long, value_name = "profile")]
    pub(crate) profile: Option<String>,
    /// Store permissions with the content
    #[arg(long)]
    pub(crate) preserve_mode: bool,
    /// Store modification times with the content
    #[arg(long)]
    pub(crate) preserve_mtime: bool,
    /// Not supported: IPFS daemons always store a copy of the content
    #[arg(long)]
    pub(crate) nocopy: bool,
}
