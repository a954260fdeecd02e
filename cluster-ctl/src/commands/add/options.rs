//! The flags of `add` that become options of the request.

use super::AddArgs;
use crate::{
    failure::Failure,
    pin_options::{PolicyArg, expire_at, factors, lifetime},
};
use clap::Args;
use cluster_client::{AddFormat, AddOptions, Client, ImportChoices, api_types::PinOptions};

const DEFAULT_HASH: &str = "sha2-256";

/// Options for the pin of the root.
#[derive(Debug, Args)]
pub(super) struct AddPinArgs {
    /// Name of the pin
    #[arg(short = 'n', long, value_name = "text", default_value = "", hide_default_value = true)]
    name: String,
    /// Set both replication factors; -1 means every peer
    #[arg(long, value_name = "count", default_value_t = 0)]
    replication: i32,
    /// How many peers must hold the pin at least; 0 for the peer's default
    #[arg(long, visible_alias = "rmin", value_name = "count", default_value_t = 0)]
    replication_min: i32,
    /// How many peers should hold the pin at most; 0 for the peer's default
    #[arg(long, visible_alias = "rmax", value_name = "count", default_value_t = 0)]
    replication_max: i32,
    /// Unpin after this duration, such as 1h30m
    #[arg(long, value_name = "duration", default_value = "", hide_default_value = true)]
    expire_in: String,
    /// Metadata as key=value; may be repeated
    #[arg(long, value_name = "key=value")]
    metadata: Vec<String>,
    #[command(flatten)]
    policy: PolicyArg,
    /// Comma-separated list of peers, by ID or name, that are preferred for the allocation
    #[arg(
        long,
        visible_alias = "allocs",
        value_name = "peers",
        default_value = "",
        hide_default_value = true
    )]
    pub(super) allocations: String,
    /// Add the blocks without pinning them
    #[arg(long, conflicts_with = "policy")]
    pub(super) no_pin: bool,
}

/// How files become blocks. The defaults are those of `ipfs add`.
#[derive(Debug, Args)]
pub(super) struct ImportArgs {
    /// What is added: unixfs (files and folders) or car (one CAR file)
    #[arg(long, value_name = "format", default_value = "unixfs")]
    format: String,
    /// How the blocks of a file are arranged: balanced or trickle
    #[arg(long, value_name = "layout", default_value = "", hide_default_value = true)]
    layout: String,
    /// How files are split: size-<bytes>, rabin-<min>-<average>-<max> or buzhash [default: size-262144]
    #[arg(short = 's', long, value_name = "chunker")]
    chunker: Option<String>,
    /// Use raw blocks for the leaves
    #[arg(long)]
    raw_leaves: bool,
    /// Version of the CIDs; 1 implies --raw-leaves [default: 0]
    #[arg(long, value_name = "version")]
    cid_version: Option<i64>,
    /// Hash function; any other than sha2-256 implies --cid-version 1
    #[arg(long, value_name = "function", default_value = "sha2-256")]
    hash: String,
    /// Store small content in the CID itself
    #[arg(long)]
    inline: bool,
    /// With --inline: the size limit in bytes
    #[arg(long, value_name = "bytes", default_value_t = 32)]
    inline_limit: usize,
    /// How many links a block of a file has at most
    #[arg(long, value_name = "count")]
    max_file_links: Option<usize>,
    /// How many links the block of a folder has at most
    #[arg(long, value_name = "count")]
    max_directory_links: Option<usize>,
    /// How many links a block of a large (HAMT) folder has at most
    #[arg(long, value_name = "count")]
    max_hamt_fanout: Option<usize>,
    /// Named set of defaults for the flags about blocks, such as unixfs-v1-2025
    #[arg(long, value_name = "profile")]
    profile: Option<String>,
    /// Store permissions with the content
    #[arg(long)]
    preserve_mode: bool,
    /// Store modification times with the content
    #[arg(long)]
    preserve_mtime: bool,
    /// Not supported: IPFS daemons always store a copy of the content
    #[arg(long)]
    nocopy: bool,
}

pub(super) async fn options(client: &Client, args: &AddArgs) -> Result<AddOptions, Failure> {
    let pin = &args.pin;
    let (min, max) = factors(pin.replication, (pin.replication_min, pin.replication_max));
    let format = match args.import.format.as_str() {
        "" | "unixfs" => AddFormat::Files,
        "car" => AddFormat::Car,
        _ => return Err(Failure::client("", "format parameter is invalid")),
    };
    let wrap = args.wrap_with_directory || args.paths.len() > 1;
    if wrap && format == AddFormat::Car {
        let text = "only a single CAR file can be added and wrap-with-directory is not supported";
        return Err(Failure::client("", text));
    }
    if args.import.nocopy {
        let text = "nocopy is not supported: content added through the cluster is always copied to the IPFS daemons. \
             Remove the nocopy option";
        return Err(Failure::client("", text));
    }
    Ok(AddOptions {
        pin: PinOptions {
            name: pin.name.clone(),
            replication_factor_min: min,
            replication_factor_max: max,
            expire_at: expire_at(&pin.expire_in)?,
            expire_in: lifetime(&pin.expire_in),
            metadata: pin.policy.with_metadata(client, &pin.metadata).await?,
            shard: args.shard.then_some(true),
            shard_size: args.shard_size.unwrap_or(0),
            ..PinOptions::default()
        },
        import: import(&args.import)?,
        format,
        is_local: args.local,
        no_pin: pin.no_pin,
        wrap,
        progress: false,
        size: None,
        preserve_mode: args.import.preserve_mode,
        preserve_mtime: args.import.preserve_mtime,
    })
}

fn import(args: &ImportArgs) -> Result<ImportChoices, Failure> {
    let trickle = match args.layout.as_str() {
        "" | "balanced" => false,
        "trickle" => true,
        _ => return Err(Failure::client("", "layout parameter is invalid")),
    };
    let is_default = args.hash == DEFAULT_HASH;
    let mut choices = ImportChoices::default();
    choices.cid_version = if is_default { args.cid_version } else { Some(1) };
    choices.hash = (!is_default).then(|| args.hash.clone());
    choices.raw_leaves = args.raw_leaves.then_some(true);
    choices.chunker = args.chunker.clone();
    choices.trickle = trickle;
    choices.max_file_links = args.max_file_links;
    choices.max_directory_links = args.max_directory_links;
    choices.max_hamt_fanout = args.max_hamt_fanout;
    choices.inline = args.inline.then_some(args.inline_limit);
    choices.profile = args.profile.clone();
    Ok(choices)
}
