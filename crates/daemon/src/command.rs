//! The subcommands of `cluster-service`, and [`run`], which executes them.
//!
//! The binary turns its arguments into these values and calls [`run`]. [`run`] takes the lock, loads configuration and
//! identity, and asks for confirmation. It passes lock, configuration and identity on as [`Prepared`].

mod config;
mod error;
mod init;
mod ipfs;
mod prepare;
mod state;

pub use config::{Assignments, ConfigCommand, ConfigConvert, ConfigOptions};
pub use error::CommandError;
pub use error::NodeCommandError;
pub use ipfs::IpfsCommand;
pub use prepare::prepare;
pub use state::StateOptions;

pub use cluster_admin::{
    CrdtCommand, NoPeerId, RaftCommand, RaftRecovery, StateBackup, StateCleanup, StateCommand, StateConvert,
    StateCrdtDot, StateExport, StateImport, StateRestore, parse_allocation, parse_consensus,
};
pub use cluster_config::Prepared;

use crate::{
    daemon::Bootstrap,
    init::{InitOptions, join},
};
use cluster_admin::BesideGo;
use cluster_config::{Config, Environment, OpenApiError};
use cluster_core::{Multiaddr, Named};
use std::path::PathBuf;

/// A subcommand of `cluster-service`, with its arguments.
#[derive(Debug, Clone)]
pub enum Command {
    /// Initialise a base folder, which holds a peer's configuration, identity and state.
    Init(Box<InitOptions>),
    /// Run the peer until it is stopped.
    Daemon(DaemonOptions),
    /// Check or convert the configuration.
    Config(ConfigOptions),
    /// Read or change the stored state of a stopped peer.
    State(StateOptions),
    /// Work on the peer's content.
    Ipfs {
        /// The folder that holds the peer's configuration, identity and state.
        base: PathBuf,
        /// The subcommand to run.
        command: IpfsCommand,
    },
}

/// Options of the `daemon` command.
#[derive(Debug, Clone)]
pub struct DaemonOptions {
    /// The folder that holds the peer's configuration, identity and state.
    pub base: PathBuf,
    /// `--allow-open-api`: serve the API to the network without passwords.
    pub allow_open_api: bool,
    /// Peers to join (`--bootstrap`).
    pub bootstrap: Option<String>,
    /// `--no-trust`: do not add the `--bootstrap` peers to the trusted peers.
    pub no_trust: bool,
    /// Serve Prometheus metrics even if the configuration disables them (`--stats`).
    pub stats: bool,
    /// Export traces even if the configuration disables tracing (`--tracing`).
    pub tracing: bool,
    /// Leave the cluster when the peer stops (`--leave`).
    pub leave: bool,
    /// `--upgrade`, which has no effect: every start upgrades the state.
    pub upgrade: bool,
    /// Start with an empty store even if the base folder holds a Go IPFS Cluster peer's state (`--join-empty`).
    pub join_empty: bool,
}

impl DaemonOptions {
    /// Applies the command-line flags to `config`, and logs any given flag that has no effect.
    fn adjust(&self, config: &mut Config) {
        config.metrics.enable_stats |= self.stats;
        config.tracing.enable_tracing |= self.tracing;
        config.cluster.leave_on_shutdown |= self.leave;
        if self.upgrade {
            tracing::info!(
                target: "service",
                "--upgrade has no effect: data from older versions is upgraded automatically at startup"
            );
        }
        if self.no_trust && self.bootstrap.as_deref().unwrap_or_default().is_empty() {
            tracing::info!(target: "service", "--no-trust has no effect without --bootstrap");
        }
    }
}

/// Carries out a command.
///
/// # Errors
/// The command failed. The message starts with the failed step, such as "loading identity", and is meant to be printed
/// after the word `error`.
pub fn run(command: Command, environment: &Environment) -> Result<(), CommandError> {
    match &command {
        // It writes into the folder of the user whose programs are to find the peer.
        Command::Ipfs { command: IpfsCommand::Link(_), .. } => {}
        Command::Init(options) => write_as_peer(&options.base),
        Command::Daemon(DaemonOptions { base, .. })
        | Command::Config(ConfigOptions { base, .. })
        | Command::State(StateOptions { base, .. })
        | Command::Ipfs { base, .. } => write_as_peer(base),
    }
    match command {
        Command::Init(options) => init::run(&options, environment),
        Command::Daemon(options) => run_daemon(options, environment),
        Command::Config(options) => config::run(options, environment),
        Command::State(options) => state::run(options, environment),
        Command::Ipfs { base, command } => ipfs::run(&base, command, environment),
    }
}

/// Makes the files that root creates belong to the user of the peer in `base`.
pub(crate) fn write_as_peer(base: &std::path::Path) {
    cluster_runtime::write_as_owner_of(&[&cluster_config::Identity::path(base), base]);
}

fn run_daemon(options: DaemonOptions, environment: &Environment) -> Result<(), CommandError> {
    let mut addresses = parse_bootstrap(options.bootstrap.as_deref().unwrap_or_default())?;
    let join_file = Some(options.base.join(join::FILE)).filter(|file| file.exists());
    addresses.extend(join::address(&options.base).map_err(CommandError::JoinFile)?);
    let mut prepared = prepare(&options.base, environment)?;
    options.adjust(&mut prepared.config);
    if !options.allow_open_api {
        check_open_apis(&prepared.config)?;
    }
    let beside_go = if options.join_empty { BesideGo::Accept } else { BesideGo::Refuse };
    let bootstrap = Bootstrap { addresses, trusted: !options.no_trust, beside_go, join_file };
    Ok(crate::daemon::run(prepared, &bootstrap)?)
}

/// Checks for APIs that other machines can use without a password. Logs a warning if the exposure is intentional, and
/// fails otherwise.
fn check_open_apis(config: &Config) -> Result<(), CommandError> {
    let (intended, oversights): (Vec<_>, Vec<_>) =
        config.open_apis().into_iter().partition(|open| config.is_meant_to_be_open(open));
    if let Some(error) = oversights.into_iter().next() {
        return Err(error.into());
    }
    config.half_protected().inspect(|warning| tracing::warn!(target: "config", "{warning}"));
    for OpenApiError { section, listen, variable } in intended {
        let by =
            variable.map(|name| format!(". The address comes from the variable {name}")).unwrap_or_default();
        tracing::warn!(
            target: "config",
            "ANYBODY WHO REACHES {listen} CAN CHANGE THE PINSET: {section} has no password{by}. Set \
             {section}.basic_auth_credentials or listen on a loopback address; --allow-open-api turns this warning off"
        );
    }
    Ok(())
}

/// Parses the addresses given with `--bootstrap`.
fn parse_bootstrap(list: &str) -> Result<Vec<Multiaddr>, CommandError> {
    let parse = |text: &str| {
        let address = text.parse::<Multiaddr>().map_err(|error| error.to_string())?;
        match Named::by(&address) {
            Some(_) => Ok(address),
            None => Err("it does not end in /p2p/<peer ID>".to_owned()),
        }
    };
    let texts = list.split(',').map(str::trim).filter(|text| !text.is_empty());
    texts
        .map(|text| {
            parse(text).map_err(|reason| CommandError::Bootstrap { address: text.to_owned(), reason })
        })
        .collect()
}
