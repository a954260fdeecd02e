//! The commands (reference/cluster-ctl.md#commands). Each module is one subject, with the declarations of its commands,
//! their functions and their text output.

mod add;
mod audit;
mod backup;
mod config;
mod context;
mod deny;
mod disks;
mod files;
mod followers;
mod get;
mod health;
mod history;
mod ipfs;
mod name;
mod peers;
pub(crate) mod pin;
mod policy;
mod repair;
mod secret;
mod status;
mod tenant;
mod token;
mod totals;
mod upload;
mod watch;

use crate::{
    exit::Exit,
    failure::Failure,
    global_flags::GlobalArgs,
    output::Output,
    peer_names,
    session::{Session, connect},
};
use clap::{Parser, Subcommand};
use cluster_cli::{Manuals, Program};
use cluster_client::Scope;
use std::{io, process::ExitCode};

/// Manage IPFS Cluster peers.
#[derive(Debug, Parser)]
#[command(disable_version_flag = true, subcommand_required = true, disable_help_subcommand = true)]
#[command(after_help = "add -r --name site --wait public\n\
    --host https://cluster.example pin ls\n\
    help pin add")]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the peer and its IPFS daemon
    #[command(after_help = "id\n\
        --enc json id | jq -r .id")]
    Id,
    /// List, invite, add, drain, remove, promote or demote the peers of the cluster
    #[command(subcommand)]
    Peers(peers::PeersCommand),
    /// Add files and folders to the cluster
    ///
    /// Their blocks are sent to the peers that are to hold them, and the root is pinned.
    #[command(after_help = "add --name report --replication 2 --wait report.pdf\n\
        add -r --cid-version 1 -Q public\n\
        add --format car archive.car")]
    Add(Box<add::AddArgs>),
    /// Fetch a file or folder from the cluster
    ///
    /// Each block is checked against its CID. The result appears only when it is whole.
    #[command(after_help = "get $CID -o report.pdf\n\
        get $CID/images -o images\n\
        get --car $CID -o archive.car")]
    Get(get::GetArgs),
    /// Publish a folder, a file or a CID under an address that stays the same
    ///
    /// It sends what is new, waits for the minimum of copies, and prints the address. The first use makes the key.
    ///
    /// Hidden files are left out, except .well-known. The name remembers its settings.
    #[command(after_help = "publish site public\n\
        publish site public --keep 5 --replication 2")]
    Publish(name::publish::PublishArgs),
    /// List, roll back or remove names, and manage their keys and domains
    #[command(subcommand)]
    Name(name::NameCommand),
    /// List, take over or remove the file systems that `ipfs files` has made
    #[command(subcommand)]
    Files(files::FilesCommand),
    /// Pin and unpin content, and list the pinset
    #[command(subcommand)]
    Pin(pin::PinCommand),
    /// Show the status of pins on each peer
    ///
    /// Without a CID it shows all pins.
    #[command(after_help = "status $CID\n\
        status --filter error,queued\n\
        status --name-prefix backup- --watch")]
    Status(status::StatusArgs),
    /// Move copies until all peers are equally full
    ///
    /// The fill of a peer is its share of its capacity.
    ///
    /// It also spreads the pins over the sites that no peer moves by itself, such as imported ones.
    ///
    /// Pins keep their policy, their spread, and the allocations that a user named.
    #[command(after_help = "rebalance --dry-run\n\
        rebalance --wait")]
    Rebalance(repair::RebalanceArgs),
    /// Back up everything except content into one encrypted file
    ///
    /// It has the pins, tenants, tokens, claims, and the names with their keys. "cluster-service state restore" takes it.
    ///
    /// By default, any writer's identity.json decrypts it. So does the cluster secret, unless followers have that.
    ///
    /// A backup that may lack some of the cluster's state is written too, with the status 4.
    #[command(after_help = "backup cluster.backup\n\
        backup --passphrase cluster.backup\n\
        backup verify cluster.backup")]
    Backup(backup::BackupArgs),
    /// Pause or resume healing, drains and rebalancing
    #[command(subcommand)]
    Repair(repair::RepairCommand),
    /// Retry failed pins
    ///
    /// Without a CID it retries all failed pins, and shows those that were queued again.
    #[command(after_help = "recover $CID\n\
        recover --local")]
    Recover(status::RecoverArgs),
    /// Show changes of the pinset, and of statuses on the contacted peer, as they happen
    ///
    /// Each change has a cursor; give it to --cursor to resume after that change. With --enc json, each change is one
    /// line.
    #[command(after_help = "watch\n\
        --enc json watch --cursor oldest --no-follow")]
    Watch(watch::WatchArgs),
    /// Show how many pins and bytes there are
    ///
    /// Logical bytes are one copy of the content, and stored bytes all copies. Blocks that pins share count once.
    #[command(after_help = "totals")]
    Totals,
    /// Create, list or revoke tokens with limited rights
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Manage tenants: teams or customers with pins and quotas of their own
    #[command(subcommand)]
    Tenant(tenant::TenantCommand),
    /// Replace the cluster secret while the peers run
    #[command(subcommand)]
    Secret(secret::SecretCommand),
    /// Open the cluster to volunteers, see what they hold, and close it
    #[command(subcommand)]
    Followers(followers::FollowersCommand),
    /// List, drain or replace the disks of embedded nodes
    #[command(subcommand)]
    Disks(disks::DisksCommand),
    /// Take content down: no peer serves or accepts it
    #[command(subcommand)]
    Deny(deny::DenyCommand),
    /// Show who has changed what, when, and through which peer
    #[command(after_help = "audit --since 2d\n\
        audit --cid $CID")]
    Audit(audit::AuditArgs),
    /// Show what the history of the pinset costs, and what holds up its pruning
    #[command(after_help = "history\n\
        history prune --dry-run")]
    History {
        #[command(subcommand)]
        command: Option<history::HistoryCommand>,
    },
    /// Show the version of the peer
    #[command(after_help = "version")]
    Version,
    /// Show the health of the cluster
    #[command(subcommand)]
    Health(health::HealthCommand),
    /// Manage the IPFS daemons
    #[command(subcommand)]
    Ipfs(ipfs::IpfsCommand),
    /// Say where the copies of pins may be, and over what they are spread
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Change the default replication, the default policy or the grace period for all peers
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Store the hosts and credentials of clusters, and switch between them
    #[command(subcommand)]
    Context(context::ContextCommand),
    #[command(flatten)]
    Manuals(Manuals),
    /// List all commands
    #[command(hide = true)]
    #[command(after_help = "commands")]
    Commands,
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(program: &Program, cli: Cli, mut output: Output) -> ExitCode {
    let Cli { global, command } = cli;
    let command = match command {
        Command::Context(command) => {
            return match context::context(&global, command, &mut output).await {
                Ok(()) => Exit::Success.into(),
                Err(failure) => failure.report(&mut output),
            };
        }
        Command::Backup(backup::BackupArgs {
            command: Some(backup::BackupCommand::Verify(args)), ..
        }) => {
            return match backup::verify(&global, &args, &mut output).await {
                Ok(()) => Exit::Success.into(),
                Err(failure) => failure.report(&mut output),
            };
        }
        Command::Commands => return print(Ok(program.commands().join("\n") + "\n"), output),
        Command::Manuals(manuals) => return print(program.manuals(&manuals), output),
        command => command,
    };
    let client = match connect(&global).await {
        Ok(client) => client,
        Err(failure) => return failure.report(&mut output),
    };
    output.progress().begin();
    let mut session = Session { client, output };
    if let Some(table) = session.output.table()
        && matches!(
            command,
            Command::Pin(_)
                | Command::Health(_)
                | Command::Files(_)
                | Command::Policy(policy::PolicyCommand::Ls)
                | Command::Peers(peers::PeersCommand::Ls { .. })
        )
    {
        table.peer_names = peer_names::all(&session.client).await;
    }
    let done = dispatch(&mut session, command).await;
    // What a failed command has printed comes before its error.
    match done.and(session.output.finish().map_err(Failure::from)) {
        Ok(()) => Exit::Success.into(),
        Err(failure) => {
            session.output.progress().end();
            failure.report(&mut session.output)
        }
    }
}

async fn dispatch(session: &mut Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Id => Ok(session.output.object(&session.client.id().await?)?),
        Command::Add(args) => add::add(session, *args).await,
        Command::Get(args) => get::get(session, &args).await,
        Command::Backup(args) => backup::backup(session, &args).await,
        Command::Publish(args) => name::publish::publish(session, args).await,
        Command::Name(command) => name::name(session, command).await,
        Command::Files(command) => files::files(session, command).await,
        Command::Token(command) => token::token(session, command).await,
        Command::Tenant(command) => tenant::tenant(session, command).await,
        Command::Followers(command) => followers::followers(session, command).await,
        Command::Secret(command) => secret::secret(session, command).await,
        Command::Config(command) => config::config(session, command).await,
        Command::Disks(command) => disks::disks(session, command).await,
        Command::Deny(command) => deny::deny(session, command).await,
        Command::Audit(args) => audit::audit(session, args).await,
        Command::History { command } => history::history(session, command).await,
        Command::Peers(command) => peers::peers(session, command).await,
        Command::Pin(command) => pin::pin(session, command).await,
        Command::Status(args) => status::status(session, args).await,
        Command::Rebalance(args) => repair::rebalance(session, args).await,
        Command::Repair(command) => repair::repair(session, command).await,
        Command::Watch(args) => watch::watch(session, args).await,
        Command::Totals => totals::totals(session).await,
        Command::Policy(command) => policy::policy(session, command).await,
        Command::Recover(args) => status::recover(session, args).await,
        Command::Version => Ok(session.output.object(&session.client.version().await?)?),
        Command::Health(command) => health::health(session, command).await,
        Command::Ipfs(command) => ipfs::ipfs(session, command).await,
        Command::Context(_) | Command::Manuals(_) | Command::Commands => Ok(()),
    }
}

/// Prints the output of a command that runs without contacting a peer, such as `completions`.
fn print(text: io::Result<String>, mut output: Output) -> ExitCode {
    let text = text.map_err(|error| Failure::client("making manuals", error));
    let printed = text.and_then(|text| Ok(output.bytes(text.as_bytes()).and_then(|()| output.flush())?));
    match printed {
        Ok(()) => Exit::Success.into(),
        Err(failure) => failure.report(&mut output),
    }
}

fn scope(local: bool) -> Scope {
    if local { Scope::Local } else { Scope::Cluster }
}
