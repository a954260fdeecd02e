//! Flags of the pin commands (reference/cluster-ctl.md#commands).

use super::SearchArgs;
use clap::{Args, Subcommand, builder::NonEmptyStringValueParser};
use cluster_client::go_duration;
use std::{path::PathBuf, time::Duration};

// The flags that need --follow repeat its conflicts, because clap waives a need that is in conflict.
const NOT_TO_FOLLOW: [&str; 7] =
    ["from", "failed", "allocations", "mode", "expire_in", "no_status", "wait_limit"];
const NOT_TO_UNFOLLOW: [&str; 5] = ["force", "no_status", "wait", "wait_timeout", "wait_limit"];

/// Commands about pins.
#[derive(Debug, Subcommand)]
pub(crate) enum PinCommand {
    /// Pin content
    ///
    /// If it is pinned already, all its options are replaced; "pin edit" changes single ones.
    ///
    /// The command returns when the pin is stored. With --wait it returns when the peers have pinned the content.
    Add(PinAddArgs),
    /// Change some options of a pin, and keep the others
    Edit(PinEditArgs),
    /// Unpin content
    Rm(PinRmArgs),
    /// Pin content with the options and allocations of an existing pin
    ///
    /// The existing pin stays. The IPFS daemons fetch only the blocks that differ.
    Update(PinUpdateArgs),
    /// Bring back an unpinned pin with its name, options and holders
    ///
    /// This works for 7 days. The content comes back as long as a peer has not collected it as garbage.
    Restore {
        /// The pin
        #[arg(value_name = "CID", required_unless_present = "since", conflicts_with = "since")]
        cid: Option<String>,
        /// Restore all that was unpinned since then: an age such as 10m, or a time such as 2026-01-31T12:00:00Z
        #[arg(long, value_name = "age|time")]
        since: Option<String>,
    },
    /// List the pinset
    Ls {
        /// Show only this CID
        #[arg(value_name = "CID")]
        cid: Option<String>,
        /// Comma-separated list of pin types: pin, meta-pin, clusterdag-pin, shard-pin, all
        #[arg(long, value_name = "types", default_value = "all")]
        filter: String,
        #[command(flatten)]
        search: SearchArgs,
        /// Only this tenant's pins. --name and --metadata then mean its own
        #[arg(long, value_name = "name", conflicts_with_all = ["cid", "removed"])]
        tenant: Option<String>,
        /// Only pins with this text in their name, in a tenant that keeps them, or in its name for them
        #[arg(long = "search", value_name = "text", conflicts_with_all = ["cid", "removed"])]
        text: Option<String>,
        /// Only the pins that this figure of "health content" counts
        #[arg(long, value_name = "figure", conflicts_with_all = ["cid", "removed", "tenant", "text", "SearchArgs"], value_parser = ["below-factor", "below-minimum", "single-copy", "no-copy", "never-arrived", "stuck"])]
        health: Option<String>,
        /// List the unpinned pins that "pin restore" can bring back
        #[arg(long, conflicts_with = "order")]
        removed: bool,
        /// With --removed: only those unpinned since then, such as 10m
        #[arg(long, value_name = "age|time", requires = "removed")]
        since: Option<String>,
    },
}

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
    pub(crate) wait: WaitArgs,
}

/// Flags of `pin edit`.
#[derive(Debug, Args)]
pub(crate) struct PinEditArgs {
    /// The pin
    #[arg(value_name = "CID")]
    pub(crate) cid: String,
    /// Set both replication factors; -1 means every peer, and 0 the peer's default
    #[arg(short = 'r', long, value_name = "count", conflicts_with_all = ["replication_min", "replication_max"])]
    pub(crate) replication: Option<i32>,
    /// How many peers must hold the pin at least
    #[arg(long, visible_alias = "rmin", value_name = "count")]
    pub(crate) replication_min: Option<i32>,
    /// How many peers should hold the pin at most
    #[arg(long, visible_alias = "rmax", value_name = "count")]
    pub(crate) replication_max: Option<i32>,
    /// With a new factor: comma-separated list of peers, by ID or name, that are preferred as further holders
    #[arg(long, visible_alias = "allocs", value_name = "peers")]
    pub(crate) allocations: Option<String>,
    /// Name of the pin; "" removes it
    #[arg(short = 'n', long, value_name = "text")]
    pub(crate) name: Option<String>,
    /// Unpin after this duration, such as 1h30m; "never" removes the expiry
    #[arg(long, value_name = "duration|never")]
    pub(crate) expire_in: Option<String>,
    /// Set a key of the metadata; may be repeated
    #[arg(long, value_name = "key=value")]
    pub(crate) metadata: Vec<String>,
    /// Remove a key of the metadata; may be repeated
    #[arg(long, value_name = "key")]
    pub(crate) remove_metadata: Vec<String>,
    #[command(flatten)]
    pub(crate) wait: WaitArgs,
}

/// Flags of `pin rm`.
#[derive(Debug, Args)]
pub(crate) struct PinRmArgs {
    /// What to unpin
    #[arg(value_name = "CID|Path")]
    pub(crate) path: String,
    /// Also end the pins that tenants have of it; they see them as failed
    #[arg(long)]
    pub(crate) force: bool,
    /// Stop following the path /ipns/<key or domain>, and unpin its versions
    #[arg(long, conflicts_with_all = NOT_TO_UNFOLLOW)]
    pub(crate) follow: bool,
    /// With --follow: the tenant for whom it is followed
    #[arg(long, value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    #[arg(requires = "follow", conflicts_with_all = NOT_TO_UNFOLLOW)]
    pub(crate) tenant: Option<String>,
    #[command(flatten)]
    pub(crate) wait: WaitArgs,
}

/// Flags of `pin update`.
#[derive(Debug, Args)]
pub(crate) struct PinUpdateArgs {
    /// The existing pin
    #[arg(value_name = "existing CID")]
    pub(crate) from: String,
    /// What to pin
    #[arg(value_name = "new CID|Path")]
    pub(crate) to: String,
    /// Name of the new pin
    #[arg(short = 'n', long, value_name = "text", default_value = "", hide_default_value = true)]
    pub(crate) name: String,
    /// Unpin after this duration, such as 1h30m
    #[arg(long, value_name = "duration", default_value = "", hide_default_value = true)]
    pub(crate) expire_in: String,
    #[command(flatten)]
    pub(crate) wait: WaitArgs,
}

/// Flags that say what happens after a change is stored: whether to wait for the peers, and what to print.
#[derive(Debug, Args)]
pub(crate) struct WaitArgs {
    /// Print the pin instead of its status
    #[arg(long, visible_alias = "ns")]
    pub(crate) no_status: bool,
    /// Wait until the peers have pinned or unpinned the content
    #[arg(short = 'w', long)]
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
    /// With --wait: how many peers to wait for [default: the smaller replication factor; for pin rm, all peers]
    #[arg(long, visible_alias = "wl", value_name = "count", default_value_t = 0, hide_default_value = true)]
    pub(crate) wait_limit: i64,
}
