//! Code shared by the simulators: the command-line interface, and helpers for short runs in tests.

use crate::seeds::{FailedSeed, run_many};
use anyhow::Result;
use cluster_core::PeerId;
use sha2::{Digest as _, Sha256};
use std::{fmt::Display, io, ops::AddAssign, process::ExitCode, time::Instant};

/// Whether every event is printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trace {
    /// Print nothing.
    Off,
    /// Print all events with their times to standard error.
    On,
}

/// Describes a cluster simulator. `S` holds the statistics of a run.
#[derive(Debug, Clone, Copy)]
pub struct Simulation<S> {
    /// Its subcommand of `cargo xtask simulate`.
    pub command: &'static str,
    /// The description in `--help`.
    pub about: &'static str,
    /// The default number of runs, each with its own seed.
    pub seeds: u64,
    /// Runs the simulation with one random seed. The same seed gives the same result.
    pub play: fn(u64, Trace) -> Result<S>,
}

/// The seeds to run.
#[derive(Debug, clap::Args)]
pub struct Seeds {
    /// How many seeds to run
    #[arg(long)]
    seeds: Option<u64>,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Run only this seed, and print what happens
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
}

impl<S: AddAssign + Default + Display + Send> Simulation<S> {
    /// Runs the simulation, and prints the result.
    ///
    /// # Errors
    /// If the seed given by `--seed` fails.
    pub fn main(&self, arguments: &Seeds) -> Result<ExitCode> {
        if let Some(seed) = arguments.seed {
            let filter = tracing_subscriber::EnvFilter::from_default_env();
            let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr);
            log.without_time().with_ansi(false).init();
            println!("seed {seed}: {}", (self.play)(seed, Trace::On)?);
            return Ok(ExitCode::SUCCESS);
        }
        let first = arguments.first;
        let seeds = arguments.seeds.unwrap_or(self.seeds);
        let begin = Instant::now();
        let progress = |done: u64| {
            if done.is_multiple_of(500) {
                eprintln!("{done} of {seeds} seeds, {:.0} s", begin.elapsed().as_secs_f64());
            }
        };
        match run_many(first..first + seeds, |seed| (self.play)(seed, Trace::Off), progress) {
            Ok(summary) => {
                println!("{seeds} seeds in {:.1} s: {summary}", begin.elapsed().as_secs_f64());
                Ok(ExitCode::SUCCESS)
            }
            Err(failed) => {
                println!("{}", self.describe(&failed));
                Ok(ExitCode::FAILURE)
            }
        }
    }

    /// Test helper: runs the simulation for each seed in `0..seeds`, and panics if a run fails.
    pub fn check(&self, seeds: u64) {
        match run_many(0..seeds, |seed| (self.play)(seed, Trace::Off), |_| ()) {
            Ok(summary) => println!("{seeds} seeds: {summary}"),
            Err(failed) => panic!("{}", self.describe(&failed)),
        }
    }

    /// For tests: runs each of these seeds twice, and panics if the results differ.
    pub fn check_replay(&self, seeds: &[u64]) {
        for seed in seeds {
            let play = || match (self.play)(*seed, Trace::Off) {
                Ok(summary) => summary.to_string(),
                Err(error) => panic!("seed {seed}: {error:#}"),
            };
            assert_eq!(play(), play(), "seed {seed} gives another result when it is run again");
        }
    }

    fn describe(&self, failed: &FailedSeed) -> String {
        format!(
            "{}\nrun it again: cargo xtask simulate {} --seed {}",
            failed.reason, self.command, failed.seed
        )
    }
}

/// Reads the failure from what a simulator's program has printed; the reverse of `Simulation::describe`.
pub fn failed_seed(printed: &str) -> Option<FailedSeed> {
    let (reason, command) = printed.trim_end().rsplit_once('\n')?;
    let (_, seed) = command.rsplit_once(" --seed ")?;
    Some(FailedSeed { seed: seed.parse().ok()?, reason: reason.to_owned() })
}

/// Derives a fake peer ID by hashing `number`. The ID has no matching keypair.
pub(crate) fn peer_id(number: usize) -> Result<PeerId> {
    let digest: [u8; 32] = match u8::try_from(number) {
        Ok(byte) => Sha256::digest([byte]).into(),
        Err(_) => Sha256::digest(number.to_be_bytes()).into(),
    };
    Ok(PeerId::from_bytes(&[[0x12, 32].as_slice(), &digest].concat())?)
}
