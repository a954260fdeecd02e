//! The command line of `powercut`.

use super::{
    ClusterWorkload, Engine, Fault, KillOptions, PeerProgram, ServiceWorkload, Variant, kill_often, toy,
};
use crate::disk_replay::{Campaign, CampaignOptions, NameModel, Workload, is_permitted};
use anyhow::{Result, ensure};
use clap::{Parser, Subcommand};
use std::{
    io,
    path::PathBuf,
    process::ExitCode,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

/// Simulate power cuts of peers under load, and kill them, and check that no acknowledged change is lost.
///
/// For power cuts, the system calls of a peer are recorded. From a recording, disks are rebuilt as they may look after
/// a power cut at any point, and a peer is started on each.
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    verb: Option<Verb>,
    /// Number of disks to rebuild; 0 for no power cuts
    #[arg(long, default_value_t = 200)]
    disks: usize,
    /// How often to record a peer under load; the disks are rebuilt from these recordings
    #[arg(long, default_value_t = 4)]
    recordings: usize,
    /// Number of requests to send to the peer during each recording
    #[arg(long, default_value_t = 1200)]
    requests: usize,
    /// How often to kill a peer with -9
    #[arg(long, default_value_t = 200)]
    kills: usize,
    /// Configure the peer with batching
    #[arg(long)]
    batching: bool,
    /// Give the peer an embedded IPFS node: clients add content and collect garbage, and all pinned content is read back
    #[arg(long, conflicts_with_all = ["batching", "raft"])]
    embedded: bool,
    /// Give the node three disks, and drain one after the other during the power cuts
    #[arg(long, requires = "embedded")]
    drains: bool,
    /// Cut the power of three peers with Raft at the same time, instead of that of one peer
    #[arg(long, conflicts_with_all = ["batching", "engine"])]
    raft: bool,
    /// Engine of the peer's store
    #[arg(long, value_enum, default_value_t = Engine::Fjall)]
    engine: Engine,
    /// Assume that any sync also writes all earlier changes of file names, as ext4 does
    #[arg(long)]
    ext4: bool,
    /// Seed of all random choices [default: the time]
    #[arg(long)]
    seed: Option<u64>,
    /// Where recordings with a failure are kept
    #[arg(long, default_value = "target/powercut")]
    keep: PathBuf,
    /// Repeat the cuts of a kept recording
    #[arg(long, value_name = "FOLDER")]
    replay: Option<PathBuf>,
    /// Number of the kept recording
    #[arg(long, default_value_t = 0, requires = "replay")]
    recording: usize,
    /// Repeat only this disk of it
    #[arg(long, requires = "replay")]
    disk: Option<usize>,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Run the toy store
    #[command(hide = true)]
    Toy {
        /// Its folder
        root: PathBuf,
        /// What is wrong with it
        fault: Fault,
    },
}

/// Runs the command. It succeeds if no acknowledged change was lost.
///
/// # Errors
/// When the check cannot be done.
pub fn main() -> Result<ExitCode> {
    Ok(if run(Arguments::parse())? { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn run(arguments: Arguments) -> Result<bool> {
    if let Some(Verb::Toy { root, fault }) = arguments.verb {
        toy::serve(&root, fault, io::stdin().lock(), io::stdout())?;
        return Ok(true);
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let seed = arguments.seed.unwrap_or(now);
    let variant = match (arguments.embedded, arguments.batching) {
        (true, _) if arguments.drains => Variant::Draining,
        (true, _) => Variant::Embedded,
        (false, true) => Variant::Batching,
        (false, false) => Variant::Default,
    };
    let program = PeerProgram::find(variant, arguments.engine)?;
    println!("seed {seed}");
    let mut is_clean = true;
    if arguments.disks > 0 {
        ensure!(
            is_permitted(),
            "power cuts need strace: it is not installed, or this process may not trace others"
        );
        let began = Instant::now();
        let workload: Box<dyn Workload> = if arguments.raft {
            Box::new(ClusterWorkload::new(arguments.requests)?)
        } else {
            Box::new(ServiceWorkload::new(program.clone(), arguments.requests))
        };
        let campaign = Campaign::new(
            &*workload,
            CampaignOptions {
                disks: arguments.disks,
                recordings: arguments.recordings,
                seed,
                names: if arguments.ext4 { NameModel::Ext4Ordered } else { NameModel::Strict },
                keep: arguments.keep,
            },
        );
        let summary = match arguments.replay {
            Some(folder) => campaign.replay(&folder, arguments.recording, arguments.disk)?,
            None => campaign.run()?,
        };
        println!(
            "{summary}\n  took {:.1?}, of which {:.1?} for the recordings",
            began.elapsed(),
            summary.load_time
        );
        is_clean &= summary.is_clean();
    }
    if arguments.kills > 0 && !arguments.raft {
        let began = Instant::now();
        let summary = kill_often(&program, &KillOptions { kills: arguments.kills, seed })?;
        println!("{summary}\n  {:.1?}", began.elapsed());
        is_clean &= summary.failures.is_empty();
    }
    Ok(is_clean)
}
