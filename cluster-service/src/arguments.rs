//! The arguments, as clap reads them (reference/cluster-service.md).

mod state;

use clap::{ArgAction, Args, Parser, Subcommand};
use cluster_cli::Manuals;
use cluster_config::IpfsKind;
use cluster_daemon::{
    command::{
        Assignments, Command, ConfigCommand, ConfigConvert, ConfigOptions, DaemonOptions, IpfsCommand,
    },
    init::{InitOptions, JoinArgument},
};
use state::StateVerb;
use std::path::PathBuf;

/// Run an IPFS Cluster peer.
#[derive(Debug, Parser)]
#[command(disable_version_flag = true, version = cluster_cli::GO_CLUSTER_VERSION)]
#[command(after_help = "init --ipfs embedded\n\
    daemon\n\
    --config /srv/cluster doctor")]
pub(crate) struct Arguments {
    /// Folder for configuration, identity and data [env: IPFS_CLUSTER_PATH] [default: ~/.ipfs-cluster]
    #[arg(long, short, value_name = "folder")]
    pub(crate) config: Option<PathBuf>,
    /// No effect; accepted for old scripts. Some commands have a --force of their own
    #[arg(long, short)]
    force: bool,
    /// Log everything
    #[arg(long, short)]
    pub(crate) debug: bool,
    /// What to log: comma-separated list of <level> or <component>:<level>; levels are debug, info, warn and error
    /// [env: IPFS_CLUSTER_LOG_LEVEL]
    #[arg(long, short, value_name = "levels")]
    pub(crate) loglevel: Option<String>,
    /// Print the version
    #[arg(long, short, action = ArgAction::Version)]
    version: (),
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Create configuration and identity
    #[command(after_help = "init --ipfs embedded\n\
        init --consensus raft\n\
        init --ipfs embedded --disk /mnt/a --disk /mnt/b --join -")]
    Init(InitArguments),
    /// Run the peer
    #[command(after_help = "daemon\n\
        daemon --stats --bootstrap /dnsaddr/cluster.example")]
    Daemon(DaemonArguments),
    /// Look for common mistakes, and say how to fix them. The peer may run
    ///
    /// The exit status is 0 if there are none, and otherwise 3.
    #[command(after_help = "doctor")]
    Doctor {
        /// Print the report as JSON
        #[arg(long)]
        json: bool,
    },
    /// Check or change the configuration, or convert it to the other format
    #[command(subcommand)]
    Config(ConfigVerb),
    /// Export, import, back up or repair the pinset of a stopped peer
    #[command(subcommand)]
    State(StateVerb),
    /// Back up the content of the embedded node, move content between it and Kubo, or adopt a Kubo
    #[command(subcommand)]
    Ipfs(IpfsVerb),
    /// Print the version
    #[command(after_help = "version")]
    Version,
    #[command(flatten)]
    Manuals(Manuals),
}

#[derive(Debug, Args)]
pub(crate) struct InitArguments {
    /// Consensus: crdt or raft [default: crdt]
    #[arg(long, value_name = "name")]
    consensus: Option<String>,
    /// Datastore: fjall, or sled, which is slower and takes more disk space. Go IPFS Cluster's names (pebble, badger,
    /// badger3, leveldb) are accepted and mean fjall [default: fjall]
    #[arg(long, value_name = "name")]
    datastore: Option<String>,
    /// What holds the content: kubo, a daemon that you run beside the peer, or embedded, an IPFS node inside it [default: kubo]
    #[arg(long, value_name = "name")]
    ipfs: Option<IpfsKind>,
    /// Let the embedded node join the public IPFS network. All its content becomes public
    #[arg(long)]
    public: bool,
    /// Serve the gateway over HTTPS under this domain or IP address, with a certificate from Let's Encrypt. May be repeated
    #[arg(long = "domain", value_name = "name", value_delimiter = ',', value_parser = cluster_config::certificate_name)]
    domains: Vec<String>,
    /// Keep the embedded node's content in this folder, such as /mnt/a or /mnt/a=4TB. May be repeated, or a list such as /mnt/disk{1..4}
    #[arg(long = "disk", value_name = "path[=size]", conflicts_with = "source_url")]
    disks: Vec<cluster_config::DiskList>,
    /// Also serve the web page and the APIs under that domain, on their own ports and with a password
    #[arg(long, conflicts_with = "source_url")]
    console: bool,
    /// Format of the configuration file: toml, or json, which Go IPFS Cluster can read too [default: toml; json if
    /// called ipfs-cluster-service]
    #[arg(long, value_name = "name")]
    format: Option<String>,
    /// Ask for the cluster secret instead of making a new one
    #[arg(long, short = 's')]
    custom_secret: bool,
    /// Protect the REST API, the Pinning Service API and the IPFS proxy with the user:password lines of this file, or
    /// with - of standard input. On an existing peer, this changes only the passwords
    #[arg(long, value_name = "file|-", conflicts_with = "source_url")]
    credentials_file: Option<PathBuf>,
    /// Peers to trust and connect to: multiaddresses ending in /p2p/<peer ID>, comma separated. With /dnsaddr/<domain>,
    /// the peer connects to the peers of a domain without trusting them
    #[arg(long, value_name = "multiaddrs", default_value = "", hide_default_value = true)]
    peers: String,
    /// Join a cluster with the secret token of "cluster-ctl peers invite": the token, a file with it, or - to read it from
    /// standard input
    #[arg(
        long,
        value_name = "token|file|-",
        value_parser = |text: &str| Ok::<_, String>(JoinArgument(text.to_owned())),
        conflicts_with_all = ["consensus", "custom_secret", "peers", "source_url"]
    )]
    join: Option<JoinArgument>,
    /// The site of this peer, such as a town. Copies are spread over sites. It is the value of the tag "group"
    #[arg(long, value_name = "name", conflicts_with = "source_url", value_parser = cluster_config::site_name)]
    site: Option<String>,
    /// Overwrite an existing configuration, with its secret, without asking. A copy is kept
    #[arg(long, short)]
    force: bool,
    /// Listen on free ports instead of the usual ones
    #[arg(long)]
    randomports: bool,
    /// URL of a configuration; the peer reads it from there at every start
    #[arg(value_name = "http-source-url")]
    source_url: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct DaemonArguments {
    /// No effect: every start upgrades the state
    #[arg(long, short)]
    upgrade: bool,
    /// Peers to join: multiaddresses ending in /p2p/<peer ID>, or /dnsaddr/<domain>, comma separated
    #[arg(long, short = 'j', value_name = "multiaddrs")]
    bootstrap: Option<String>,
    /// Leave the cluster when stopped
    #[arg(long, short = 'x')]
    leave: bool,
    /// Serve metrics for Prometheus
    #[arg(long)]
    stats: bool,
    /// Send traces of requests to a collector
    #[arg(long)]
    tracing: bool,
    /// Do not trust the peers named by --bootstrap
    #[arg(long)]
    no_trust: bool,
    /// Start even if other machines can use an API without a password
    #[arg(long)]
    allow_open_api: bool,
    /// Start with an empty pinset and get that of the other peers, even if the folder has the state of a Go peer
    #[arg(long)]
    join_empty: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigVerb {
    /// Print all settings with their sources (default, file, environment, cluster), or all mistakes
    #[command(after_help = "config check")]
    Check,
    /// Print the value of a key
    #[command(after_help = "config get cluster.peername")]
    Get {
        /// Its path, such as cluster.peername, or an end of that
        #[arg(value_name = "KEY")]
        key: String,
    },
    /// Set keys in the file, if the result is valid. Comments stay
    ///
    /// A value is written as in its environment variable. Give - to read it from standard input, as a secret must be.
    #[command(after_help = "config set peername=alpha embedded.storage_max=1.5TB\n\
        config set cluster.secret=- <cluster.secret")]
    Set {
        /// A key's path or an end of that, and its value
        #[arg(value_name = "KEY=VALUE", required = true, allow_negative_numbers = true)]
        changes: Vec<String>,
    },
    /// Remove keys from the file, so that they have their defaults
    #[command(after_help = "config unset max_send_rate")]
    Unset {
        /// The keys
        #[arg(value_name = "KEY", required = true)]
        keys: Vec<String>,
    },
    /// Convert service.json to service.toml, or the other way round
    #[command(after_help = "config convert --output service.toml service.json")]
    Convert {
        /// File to write instead of standard output
        #[arg(long, short, value_name = "path")]
        output: Option<PathBuf>,
        /// Overwrite an existing file
        #[arg(long, short)]
        force: bool,
        /// When converting to service.json: include settings for this datastore of Go IPFS Cluster, such as badger3
        #[arg(long, value_name = "name", default_value = "pebble")]
        datastore: String,
        /// File to convert instead of the peer's own configuration
        #[arg(value_name = "file")]
        file: Option<PathBuf>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum IpfsVerb {
    /// Take over the pins, files and names of a Kubo that is in no cluster. That Kubo and this peer must run
    #[command(after_help = "ipfs adopt --dry-run ~/.ipfs\n\
        ipfs adopt --peer-id ~/.ipfs")]
    Adopt {
        /// Kubo's folder, such as ~/.ipfs. It is only read
        #[arg(value_name = "kubo-folder")]
        folder: PathBuf,
        /// Address of Kubo's RPC API, instead of the one in its folder
        #[arg(long, value_name = "multiaddress")]
        api: Option<String>,
        /// Verify all blocks and print the space needed, but change nothing
        #[arg(long)]
        dry_run: bool,
        /// Use Kubo's peer ID on the public network, from this peer's next start
        #[arg(long)]
        peer_id: bool,
        /// Also make the pins of which Kubo has lost blocks, so that the cluster searches for those
        #[arg(long)]
        fetch_lost: bool,
        /// Also keep the blocks that Kubo has not pinned, including its cache
        #[arg(long)]
        keep_unpinned: bool,
        /// Go on although Kubo has a swarm.key, and its content may become public
        #[arg(long)]
        allow_public: bool,
    },
    /// Write the files by which programs find a Kubo, so that they find this peer
    #[command(after_help = "ipfs link")]
    Link {
        /// A folder that is no Kubo's. The default is ~/.ipfs
        #[arg(value_name = "folder", env = "IPFS_PATH", hide_env_values = true)]
        folder: Option<PathBuf>,
    },
    /// Copy the content of this peer's pins, and change the configuration to use the copy. Kubo must run
    #[command(after_help = "ipfs move --to embedded")]
    Move {
        /// kubo or embedded
        #[arg(long, value_name = "name")]
        to: IpfsKind,
        /// Go on although Kubo has a swarm.key, and its content may become public
        #[arg(long)]
        allow_public: bool,
    },
    /// Copy the content of the embedded node to a folder. The peer may run
    #[command(after_help = "ipfs backup /backups/content\n\
        ipfs backup verify /backups/content")]
    #[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
    Backup {
        #[command(subcommand)]
        verb: Option<IpfsBackupVerb>,
        /// A new or empty folder
        #[arg(value_name = "folder", required = true)]
        folder: Option<PathBuf>,
    },
    /// Accept this peer's pinset as complete after its store was lost, and discard the unclaimed blocks of its embedded node
    #[command(after_help = "ipfs trust-pinset")]
    TrustPinset {
        /// Also unpin what the embedded node keeps although the pinset lacks it, such as content that is newer than a restored backup
        #[arg(long)]
        unpin_others: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum IpfsBackupVerb {
    /// Check every block of a copy against its hash, and which pins of this peer are whole in it. The peer may run
    #[command(after_help = "ipfs backup verify /backups/content")]
    Verify {
        /// The folder of "ipfs backup". It is only read
        #[arg(value_name = "folder")]
        folder: PathBuf,
    },
}

impl IpfsVerb {
    pub(crate) fn command(self, base: PathBuf) -> Command {
        let command = match self {
            Self::Adopt { folder, api, dry_run, peer_id, fetch_lost, keep_unpinned, allow_public } => {
                IpfsCommand::Adopt(cluster_admin::AdoptOptions {
                    folder,
                    api,
                    dry_run,
                    peer_id,
                    fetch_lost,
                    keep_unpinned,
                    allow_public,
                })
            }
            Self::Link { folder } => IpfsCommand::Link(folder),
            Self::Move { to, allow_public } => IpfsCommand::Move { to, allow_public },
            Self::Backup { verb: Some(IpfsBackupVerb::Verify { folder }), .. } => {
                IpfsCommand::VerifyBackup(folder)
            }
            Self::Backup { verb: None, folder } => IpfsCommand::Backup(folder.unwrap_or_default()),
            Self::TrustPinset { unpin_others } => IpfsCommand::TrustPinset { unpin_others },
        };
        Command::Ipfs { base, command }
    }
}

impl InitArguments {
    /// Builds the `init` command. `default_format` applies when `--format` is absent; the caller derives it from
    /// `argv[0]`.
    pub(crate) fn command(self, base: PathBuf, default_format: &str) -> Command {
        let Self {
            consensus,
            datastore,
            ipfs,
            public,
            domains,
            disks,
            console,
            format,
            custom_secret,
            credentials_file,
            peers,
            join,
            site,
            force,
            randomports,
            source_url,
        } = self;
        let format = format.unwrap_or_else(|| default_format.to_owned());
        let random_ports = randomports;
        let disks = disks.into_iter().flat_map(|list| list.0).collect();
        Command::Init(Box::new(InitOptions {
            base,
            consensus,
            datastore,
            ipfs,
            public,
            domains,
            disks,
            console,
            format,
            peers,
            random_ports,
            force,
            custom_secret,
            credentials_file,
            source_url,
            join,
            site,
        }))
    }
}

impl DaemonArguments {
    pub(crate) fn command(self, base: PathBuf) -> Command {
        let Self { upgrade, bootstrap, leave, stats, tracing, no_trust, allow_open_api, join_empty } = self;
        Command::Daemon(DaemonOptions {
            base,
            allow_open_api,
            bootstrap,
            no_trust,
            stats,
            tracing,
            leave,
            upgrade,
            join_empty,
        })
    }
}

impl ConfigVerb {
    pub(crate) fn command(self, base: PathBuf) -> Command {
        let command = match self {
            Self::Check => ConfigCommand::Check,
            Self::Get { key } => ConfigCommand::Get(key),
            Self::Set { changes } => ConfigCommand::Set(Assignments(changes)),
            Self::Unset { keys } => ConfigCommand::Unset(keys),
            Self::Convert { output, force, datastore, file } => {
                ConfigCommand::Convert(ConfigConvert { file, output, force, datastore })
            }
        };
        Command::Config(ConfigOptions { base, command })
    }
}
