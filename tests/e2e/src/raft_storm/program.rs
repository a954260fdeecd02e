//! The command line of `raft-storm`.

use super::{StormOptions, storm};
use anyhow::{Result, ensure};
use clap::Parser;
use std::{
    process::ExitCode,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// Kill peers that agree by Raft, and divide their network, while clients pin and unpin
///
/// Checks that no acknowledged change is lost or half done, that new leaders are elected in time, and that all peers
/// hold the same state at the end.
#[derive(Debug, Parser)]
struct Arguments {
    /// How often to kill a peer with -9
    #[arg(long, default_value_t = 200)]
    kills: usize,
    /// How often to divide the network; this needs network namespaces
    #[arg(long, default_value_t = 50)]
    partitions: usize,
    /// Number of peers, 3 to 16
    #[arg(long, default_value_t = 5)]
    peers: usize,
    /// Number of clients that send requests at the same time
    #[arg(long, default_value_t = 32)]
    clients: usize,
    /// Election time-out of the peers, in milliseconds
    #[arg(long, default_value_t = 1000)]
    election_timeout: u64,
    /// Seed of all random choices; timing still differs from run to run [default: the time]
    #[arg(long)]
    seed: Option<u64>,
    /// Print each fault when it happens
    #[arg(long)]
    verbose: bool,
}

/// Runs `raft-storm`. The exit code is 0 only if all checks pass.
///
/// # Errors
/// When a check cannot be done.
pub fn main() -> Result<ExitCode> {
    Ok(if run(Arguments::parse())? { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn run(arguments: Arguments) -> Result<bool> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let options = StormOptions {
        peers: arguments.peers,
        kills: arguments.kills,
        partitions: arguments.partitions,
        clients: arguments.clients,
        election_timeout: Duration::from_millis(arguments.election_timeout),
        seed: arguments.seed.unwrap_or(now),
        is_verbose: arguments.verbose,
    };
    ensure!((3..=16).contains(&options.peers), "--peers must be from 3 to 16");
    println!("raft storm: seed {}", options.seed);
    let summary = storm(&options)?;
    println!("{summary}");
    // Failures and late elections were already printed in the summary.
    Ok(summary.failures.is_empty() && summary.late_elections() == 0)
}
