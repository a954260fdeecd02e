//! Commands and their flags (reference/cluster-ctl.md#global-flags, reference/cluster-ctl.md#commands).

mod add_args;
mod files_args;
mod hidden_text;
mod name_args;
mod operator_args;
mod pin_args;
mod search_args;
mod tenant_args;

pub(crate) use add_args::{AddArgs, ImportArgs, SelectionArgs};
pub(crate) use files_args::FilesCommand;
pub(crate) use hidden_text::HiddenText;
pub(crate) use name_args::{
    DomainArgs, DomainCommand, KeyFormatArg, NameCommand, PublishArgs, SettingsArgs, WhichName,
};
pub(crate) use operator_args::{
    AuditArgs, BackupArgs, DenyCommand, DisksCommand, FollowersCommand, GetArgs, HistoryCommand, TokenCommand,
};
pub(crate) use pin_args::{PinAddArgs, PinCommand, PinEditArgs, PinUpdateArgs, WaitArgs};
pub(crate) use search_args::{OrderArg, SearchArgs};
pub(crate) use tenant_args::{LimitArgs, TenantCommand};

use clap::{Args, Parser, Subcommand};
use cluster_cli::Manuals;
use cluster_client::go_duration::{self, DurationError};
use std::time::Duration;

/// Manage IPFS Cluster peers.
#[derive(Debug, Parser)]
#[command(disable_version_flag = true, subcommand_required = true, disable_help_subcommand = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Flags of all commands.
#[derive(Debug, Args)]
pub(crate) struct GlobalArgs {
    /// Comma-separated list of REST API addresses or URLs; the first peer that answers is used
    #[arg(short = 'l', long, value_name = "multiaddr|URL", default_value = "/ip4/127.0.0.1/tcp/9094")]
    pub(crate) host: String,
    /// Cluster secret (32 bytes in hexadecimal); only needed for hosts that end in /p2p/<peer ID>
    #[arg(long, value_name = "hex", default_value = "", hide_default_value = true)]
    pub(crate) secret: HiddenText,
    /// Read the cluster secret from this file
    #[arg(long, value_name = "path", conflicts_with = "secret")]
    pub(crate) secret_file: Option<std::path::PathBuf>,
    /// Use HTTPS
    #[arg(short = 's', long)]
    pub(crate) https: bool,
    /// Do not verify the server's TLS certificate
    #[arg(long)]
    pub(crate) no_check_certificate: bool,
    /// Output format: text or json
    #[arg(long, visible_alias = "enc", value_name = "format", default_value = "text")]
    pub(crate) encoding: String,
    /// Time limit of each request, in seconds or as a duration such as 5m; 0 means none
    #[arg(short = 't', long, value_name = "seconds", default_value = "0", value_parser = seconds_or_duration)]
    pub(crate) timeout: Duration,
    /// Which pinset to show: "local" is the contacted peer's own, "strong" has every change acknowledged so far (Raft
    /// only)
    #[arg(long, value_name = "local|strong", default_value = "local")]
    pub(crate) consistency: Consistency,
    /// Print to standard error which hosts are tried
    #[arg(short = 'd', long)]
    pub(crate) debug: bool,
    /// Basic authentication: <user>[:<password>]; implies --https for other machines unless --force-http
    #[arg(
        long,
        value_name = "credentials",
        env = "CLUSTER_CREDENTIALS",
        hide_env_values = true,
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) basic_auth: HiddenText,
    /// A token of "token create"; implies --https for other machines unless --force-http
    #[arg(long, value_name = "token", env = "CLUSTER_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<HiddenText>,
    /// Use plain HTTP even with --basic-auth or --token
    #[arg(short = 'f', long)]
    pub(crate) force_http: bool,
    /// Print the version
    #[arg(short = 'v', long, action = clap::ArgAction::Version)]
    version: Option<bool>,
}

/// How recent the pinset in the answers must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Consistency {
    /// The pinset as the contacted peer has it now
    Local,
    /// A pinset with every change that any peer acknowledged before the request
    Strong,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the peer and its IPFS daemon
    Id,
    /// List, invite, add, drain, remove, promote or demote the peers of the cluster
    #[command(subcommand)]
    Peers(PeersCommand),
    /// Add files and folders to the cluster
    ///
    /// Their blocks are sent to the peers that are to hold them, and the root is pinned.
    Add(Box<AddArgs>),
    /// Fetch a file or folder from the cluster
    ///
    /// Each block is checked against its CID. The result appears only when it is whole.
    Get(GetArgs),
    /// Publish a folder, a file or a CID under an address that stays the same
    ///
    /// It sends what is new, waits for the minimum of copies, and prints the address. The first use makes the key.
    ///
    /// Hidden files are left out, except .well-known. The name remembers its settings.
    Publish(PublishArgs),
    /// List, roll back or remove names, and manage their keys and domains
    #[command(subcommand)]
    Name(NameCommand),
    /// List, take over or remove the file systems that `ipfs files` has made
    #[command(subcommand)]
    Files(FilesCommand),
    /// Pin and unpin content, and list the pinset
    #[command(subcommand)]
    Pin(PinCommand),
    /// Show the status of pins on each peer
    ///
    /// Without a CID it shows all pins.
    Status {
        /// CIDs to show
        #[arg(value_name = "CID")]
        cids: Vec<String>,
        /// Show only the status on the contacted peer
        #[arg(long)]
        local: bool,
        /// Comma-separated list of statuses to show, such as pinned,error,queued
        #[arg(long, value_name = "statuses", default_value = "", hide_default_value = true)]
        filter: String,
        #[command(flatten)]
        search: SearchArgs,
        /// Show each pin again whenever its status changes, and end when no peer is busy with these pins
        #[arg(long)]
        watch: bool,
        /// Also show the size of each copy, and when it was last verified
        #[arg(long)]
        verbose: bool,
    },
    /// Move copies until all peers are equally full
    ///
    /// The fill of a peer is its share of its capacity.
    ///
    /// Pins keep their spread over tags, and the allocations that a user named.
    Rebalance {
        /// Only show what would move
        #[arg(long, conflicts_with_all = ["wait", "stop"])]
        dry_run: bool,
        /// Wait until the rebalance has ended
        #[arg(long)]
        wait: bool,
        /// End a rebalance early
        #[arg(long, conflicts_with = "wait")]
        stop: bool,
    },
    /// Back up everything except content into one encrypted file
    ///
    /// It has the pins, tenants, tokens, claims, and the names with their keys. "cluster-service state restore" takes it.
    ///
    /// Without a passphrase or a recipient, its key is derived from the cluster secret.
    Backup(BackupArgs),
    /// Pause or resume healing, drains and rebalancing
    #[command(subcommand)]
    Repair(RepairCommand),
    /// Retry failed pins
    ///
    /// Without a CID it retries all failed pins, and shows those that were queued again.
    Recover {
        /// CID to retry
        #[arg(value_name = "CID")]
        cid: Option<String>,
        /// Retry only on the contacted peer
        #[arg(long)]
        local: bool,
    },
    /// Show changes of the pinset, and of statuses on the contacted peer, as they happen
    ///
    /// Each change has a cursor; give it to --cursor to resume after that change. With --enc json, each change is one
    /// line.
    Watch {
        /// Start after the change with this cursor; "oldest" starts with the oldest change that the peer keeps
        #[arg(long, value_name = "cursor")]
        cursor: Option<String>,
        /// Stop after the latest change instead of waiting for more
        #[arg(long)]
        no_follow: bool,
    },
    /// Show how many pins there are
    Totals,
    /// Create, list or revoke tokens with limited rights
    #[command(subcommand)]
    Token(TokenCommand),
    /// Manage tenants: teams or customers with pins and quotas of their own
    #[command(subcommand)]
    Tenant(TenantCommand),
    /// Open the cluster to volunteers, and see what they hold
    #[command(subcommand)]
    Followers(FollowersCommand),
    /// List, drain or replace the disks of embedded nodes
    #[command(subcommand)]
    Disks(DisksCommand),
    /// Take content down: no peer serves or accepts it
    #[command(subcommand)]
    Deny(DenyCommand),
    /// Show who has changed what, when, and through which peer
    Audit(AuditArgs),
    /// Show what the history of the pinset costs, and what holds up its pruning
    History {
        #[command(subcommand)]
        command: Option<HistoryCommand>,
    },
    /// Show the version of the peer
    Version,
    /// Show the health of the cluster
    #[command(subcommand)]
    Health(HealthCommand),
    /// Manage the IPFS daemons
    #[command(subcommand)]
    Ipfs(IpfsCommand),
    #[command(flatten)]
    Manuals(Manuals),
    /// List all commands
    #[command(hide = true)]
    Commands,
}

/// Commands about peers.
#[derive(Debug, Subcommand)]
pub(crate) enum PeersCommand {
    /// List the peers and their IPFS daemons
    Ls {
        /// Also list the peers that have fallen silent
        #[arg(short = 'a', long)]
        all: bool,
    },
    /// Print a secret token with which a new machine joins
    ///
    /// There, run "cluster-service init --join" with the token, and then "cluster-service daemon".
    Invite {
        /// Invite somebody who may only follow the pinset
        #[arg(long)]
        follower: bool,
    },
    /// Add a peer to the cluster
    ///
    /// The contacted peer connects to the new peer. A peer that was removed with --forget is trusted again.
    Add {
        /// The peer's ID, or an address that ends in /p2p/<peer ID>; /dnsaddr/<domain> adds all peers that the domain
        /// lists
        #[arg(value_name = "peer ID|multiaddress")]
        peer: String,
        /// Further addresses of the peer
        #[arg(value_name = "multiaddress")]
        addresses: Vec<String>,
    },
    /// Move all pins away from a peer, and give it no new ones
    ///
    /// The drain goes on across restarts. Run the command again to see how far it is.
    Drain {
        /// The peer to empty
        #[arg(value_name = "peer ID|name")]
        peer: String,
        /// Wait until the peer is safe to switch off
        #[arg(long)]
        wait: bool,
    },
    /// End a drain, so that the peer gets pins again
    Undrain {
        /// The peer
        #[arg(value_name = "peer ID|name")]
        peer: String,
    },
    /// Remove a peer from the cluster
    ///
    /// If the peer is running, the copies that pins need are first made on other peers.
    ///
    /// If that is not possible, or takes long, the command fails and says how many pins are at risk.
    ///
    /// With Raft the peer stops, and its pins are reallocated unless disable_repinning is set.
    ///
    /// With CRDT, it needs --forget. Run it on one peer: all stop trusting the removed one.
    Rm {
        /// The peer to remove
        #[arg(value_name = "peer ID|name")]
        peer: String,
        /// Stop trusting the peer and refuse its connections until it is added again; its pins are reallocated
        #[arg(long)]
        forget: bool,
        /// Do not copy first, even if the peer has copies that pins need
        #[arg(long)]
        force: bool,
    },
    /// Make a member a voter (Raft)
    Promote {
        /// The member
        #[arg(value_name = "peer ID|name")]
        peer: String,
    },
    /// Make a member a learner, which does not vote (Raft)
    Demote {
        /// The member
        #[arg(value_name = "peer ID|name")]
        peer: String,
    },
}

/// Commands about the planner.
#[derive(Debug, Subcommand)]
pub(crate) enum RepairCommand {
    /// Let no further copy move, in the whole cluster
    Pause,
    /// Let copies move again
    Resume,
}

/// Commands about health.
#[derive(Debug, Subcommand)]
pub(crate) enum HealthCommand {
    /// Show the certificates for HTTPS, and why an order fails
    Certificates {
        /// Order the failing ones at once
        #[arg(long)]
        retry: bool,
    },
    /// Say whether the content is safe
    ///
    /// The exit status is 0 only if every pin has its minimum of living copies.
    Content,
    /// Print the graph of connections in the DOT language
    Graph {
        /// Write to this file instead of standard output
        #[arg(short = 'f', long, value_name = "path", default_value = "", hide_default_value = true)]
        file: String,
        /// Also draw IPFS daemons outside the cluster
        #[arg(long)]
        all_ipfs_peers: bool,
    },
    /// List each peer's last value of a metric, or the names of all metrics
    Metrics {
        /// Name of the metric
        #[arg(value_name = "name")]
        name: Option<String>,
    },
    /// List the latest alerts: metrics that have expired
    Alerts,
    /// Show the heads, missing blocks and fingerprint of the Merkle-CRDT
    Crdt,
    /// Show the leader, the members and the log of Raft
    Raft,
    /// Show the traffic by protocol
    Bandwidth,
}

/// Commands about IPFS daemons.
#[derive(Debug, Subcommand)]
pub(crate) enum IpfsCommand {
    /// Collect garbage on the daemons of all peers
    Gc {
        /// Only on the daemon of the contacted peer
        #[arg(long)]
        local: bool,
    },
}

fn seconds_or_duration(text: &str) -> Result<Duration, DurationError> {
    text.parse().map(Duration::from_secs).or_else(|_| go_duration::parse(text))
}
