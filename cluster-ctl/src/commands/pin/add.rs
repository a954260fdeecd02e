//! The flags of `pin add`, and `pin add --follow` (reference/cluster-ctl.md#names).

use crate::{
    failure::Failure,
    parse::parse_duration,
    pin_options::{PolicyArg, expire_at, factors, lifetime, parse_peers},
    session::Session,
    settle::WaitArgs,
    shards,
    waiting::Waiting,
};
use clap::{Args, builder::NonEmptyStringValueParser};
use cluster_client::{
    Client, IpfsPath, NameSettings, Names, PinMode,
    api_types::{Name, PinOptions},
    go_duration,
};
use std::{path::PathBuf, time::Duration};
use tokio::time::timeout;

// The flags that need --follow repeat its conflicts, because clap waives a need that is in conflict.
const NOT_TO_FOLLOW: [&str; 7] =
    ["from", "failed", "allocations", "mode", "expire_in", "no_status", "wait_limit"];

/// Flags of `pin add`.
#[derive(Debug, Args)]
pub(crate) struct PinAddArgs {
    /// What to pin
    #[arg(value_name = "CID|Path", required_unless_present = "from", conflicts_with = "from")]
    pub(crate) path: Option<String>,
    /// Pin everything in a list: CIDs or links, a table, the output of "ipfs pin ls", a state export, or the JSON of
    /// a pinning service
    #[arg(long, value_name = "file", conflicts_with_all = ["wait", "no_status"])]
    pub(crate) from: Option<PathBuf>,
    /// With --from: write the failed pins to this file [default: <file>.failed]
    #[arg(long, value_name = "file", requires = "from")]
    pub(crate) failed: Option<PathBuf>,
    /// Keep whatever the path /ipns/<key or domain> leads to, now and later
    #[arg(long, conflicts_with_all = NOT_TO_FOLLOW)]
    pub(crate) follow: bool,
    /// With --follow: how often the name is looked up, such as 5m
    #[arg(long, value_name = "duration", value_parser = go_duration::parse)]
    #[arg(requires = "follow", conflicts_with_all = NOT_TO_FOLLOW)]
    pub(crate) every: Option<Duration>,
    /// With --follow: how many versions stay pinned
    #[arg(long, value_name = "count", requires = "follow", conflicts_with_all = NOT_TO_FOLLOW)]
    pub(crate) keep: Option<u64>,
    /// With --follow: the tenant for whom it is followed
    #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    #[arg(requires = "follow", conflicts_with_all = NOT_TO_FOLLOW)]
    pub(crate) tenant: Option<String>,
    /// Set both replication factors; -1 means every peer
    #[arg(short = 'r', long, value_name = "count", default_value_t = 0)]
    pub(crate) replication: i32,
    /// How many peers must hold the pin at least; 0 for the peer's default
    #[arg(long, visible_alias = "rmin", value_name = "count", default_value_t = 0)]
    pub(crate) replication_min: i32,
    /// How many peers should hold the pin at most; 0 for the peer's default
    #[arg(long, visible_alias = "rmax", value_name = "count", default_value_t = 0)]
    pub(crate) replication_max: i32,
    /// Comma-separated list of peers, by ID or name, that are preferred for the allocation
    #[arg(
        long,
        visible_alias = "allocs",
        value_name = "peers",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) allocations: String,
    /// Name of the pin
    #[arg(short = 'n', long, value_name = "text", default_value = "", hide_default_value = true)]
    pub(crate) name: String,
    /// What to pin: recursive (everything below the CID) or direct (only the root block)
    #[arg(long, value_name = "mode", default_value = "recursive")]
    pub(crate) mode: String,
    /// Unpin after this duration, such as 1h30m
    #[arg(long, value_name = "duration", default_value = "", hide_default_value = true)]
    pub(crate) expire_in: String,
    /// Metadata as key=value; may be repeated
    #[arg(long, value_name = "key=value")]
    pub(crate) metadata: Vec<String>,
    #[command(flatten)]
    policy: PolicyArg,
    /// Keep the content as shards with holders of their own; =false makes a whole pin of it again [default: as it is]
    #[arg(long, value_name = "bool", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(conflicts_with_all = ["from", "follow"])]
    pub(crate) shard: Option<bool>,
    /// With --shard: the size of a shard [default: 100MiB, and at most an eighth of the smallest peer]
    #[arg(long, value_name = "size", requires = "shard", conflicts_with_all = ["from", "follow"], value_parser = shards::parse_size)]
    shard_size: Option<u64>,
    #[command(flatten)]
    pub(crate) wait: WaitArgs,
}

pub(super) async fn add_options(client: &Client, args: &PinAddArgs) -> Result<PinOptions, Failure> {
    let (min, max) = factors(args.replication, (args.replication_min, args.replication_max));
    Ok(PinOptions {
        replication_factor_min: min,
        replication_factor_max: max,
        name: args.name.clone(),
        mode: PinMode::from_name(&args.mode),
        user_allocations: parse_peers(client, &args.allocations).await?,
        expire_at: expire_at(&args.expire_in)?,
        expire_in: lifetime(&args.expire_in),
        metadata: args.policy.with_metadata(client, &args.metadata).await?,
        shard_size: args.shard_size.unwrap_or(0),
        ..PinOptions::default()
    })
}

const WAITING: &str = "waiting for the followed version";

pub(super) async fn follow(session: &mut Session, path: &IpfsPath, args: &PinAddArgs) -> Result<(), Failure> {
    let limit = parse_duration("parsing wait-timeout", &args.wait.wait_timeout)?;
    let pin = add_options(&session.client, args).await?;
    let settings = NameSettings { keep: args.keep, every: args.every, pin, ..NameSettings::default() };
    let names = session.client.names(args.tenant.as_deref());
    session.output.progress().set_message("looking the name up");
    let mut name = names.follow(path, &settings).await?;
    if args.wait.wait {
        let limit = if limit.is_zero() { Duration::MAX } else { limit };
        let waited = timeout(limit, until_current(session, &names, path, name)).await;
        name = waited.map_err(|_| Failure::Deadline { doing: WAITING })??;
    }
    Ok(session.output.object(&name)?)
}

async fn until_current(
    session: &mut Session,
    names: &Names,
    path: &IpfsPath,
    mut name: Name,
) -> Result<Name, Failure> {
    let mut waiting = Waiting::new();
    let before = name.versions.first().map(|current| current.time);
    // A name that changes often may be fetching its next version already.
    while let Some(found) = &name.fetching
        && name.versions.first().map(|current| current.time) == before
    {
        if !name.notes.is_empty() {
            return Err(Failure::client(
                WAITING,
                format!("{}. The name is still followed", name.notes.join("; ")),
            ));
        }
        waiting.show_and_pause(session, format!("fetching {}", found.cid), &[]).await;
        name = waiting.poll(async || names.followed(path).await).await?;
    }
    Ok(name)
}
