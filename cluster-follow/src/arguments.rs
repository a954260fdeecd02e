//! The arguments, as clap reads them (reference/cluster-follow.md). The name of the cluster comes before the command.
//! It is removed before clap reads the rest.

use clap::{ArgAction, Args, Parser, Subcommand};
use cluster_cli::Manuals;
use cluster_config::{BadSize, ByteSize, IpfsKind};
use std::path::PathBuf;

/// Run follower peers of IPFS Clusters.
#[derive(Parser)]
#[command(disable_version_flag = true, version = cluster_cli::GO_CLUSTER_VERSION)]
#[command(after_help = "archive run --ipfs embedded --storage-max 50GB --init -\n\
    archive list")]
pub(crate) struct Arguments {
    /// Folder for all follower peers [env: IPFS_CLUSTER_PATH] [default: ~/.ipfs-cluster-follow]
    #[arg(long, short, value_name = "folder")]
    pub(crate) config: Option<PathBuf>,
    /// Print the version
    #[arg(long, short, action = ArgAction::Version)]
    version: (),
    #[command(subcommand)]
    pub(crate) verb: Option<Verb>,
}

#[derive(Subcommand)]
pub(crate) enum Verb {
    /// Show configuration and state of the follower peer
    #[command(after_help = "archive info")]
    Info,
    /// Create identity and configuration of a follower peer
    #[command(after_help = "archive init --ipfs embedded --storage-max 50GB -\n\
        archive init https://archive.example/service.json")]
    Init(InitArguments),
    /// Run the follower peer
    #[command(after_help = "archive run\n\
        archive run --bandwidth-max 20Mbit")]
    Run(RunArguments),
    /// List the pins of the follower peer
    #[command(after_help = "archive list")]
    List,
    /// Stop the running follower peer
    #[command(after_help = "archive stop")]
    Stop,
    /// Remove a stopped follower peer
    #[command(after_help = "archive remove")]
    Remove(RemoveArguments),
    #[command(flatten)]
    Manuals(Manuals),
}

#[derive(Args)]
pub(crate) struct InitArguments {
    #[command(flatten)]
    pub(crate) choices: Choices,
    /// The host's token ("-" reads it from standard input), the URL of the cluster's configuration, or a name (DNSLink, IPNS) that the IPFS gateway resolves
    #[arg(value_name = "template_URL")]
    pub(crate) url: Option<String>,
}

#[derive(Args)]
pub(crate) struct RunArguments {
    /// Token, "-" or URL to initialize the follower peer with, if that has not been done yet
    #[arg(long, value_name = "template_URL")]
    pub(crate) init: Option<String>,
    #[command(flatten)]
    pub(crate) choices: Choices,
}

#[derive(Args)]
pub(crate) struct Choices {
    /// What holds the content: kubo, a daemon that you run beside the follower, or embedded, an IPFS node inside it
    #[arg(long, value_name = "name", default_value = "kubo")]
    pub(crate) ipfs: IpfsKind,
    /// Let the embedded node join the public IPFS network. All its content becomes public
    #[arg(long)]
    pub(crate) public: bool,
    /// Keep only a share of the pinset, of at most this size, such as 50GB. 0 lifts the limit
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| with_unit(text.parse()))]
    pub(crate) storage_max: Option<ByteSize>,
    /// Send and receive at most so much a second, such as 2MB or 20Mbit. 0 lifts the cap
    #[arg(long, value_name = "RATE", value_parser = |text: &str| with_unit(ByteSize::parse_rate(text)))]
    pub(crate) bandwidth_max: Option<ByteSize>,
    /// IPFS gateway that resolves names
    #[arg(long, value_name = "URL", hide = true)]
    pub(crate) gateway: Option<String>,
}

#[derive(Args)]
pub(crate) struct RemoveArguments {
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) force: bool,
}

fn with_unit(parsed: Result<ByteSize, BadSize>) -> Result<ByteSize, String> {
    // Whoever writes "50" does not mean bytes.
    let size = parsed
        .and_then(|size| if (1..1000).contains(&size.bytes()) { Err(BadSize::Malformed) } else { Ok(size) });
    size.map_err(|expected| format!("expected {expected}"))
}
