//! `cargo xtask`: the tasks of a developer (docs/internals/contributing.md).
//!
//! It imports no crate of the workspace, so that it builds in seconds.

mod bench;
mod cargo;
mod fuzz;
mod package;
mod process;
mod quickstart;
mod tiers;
mod upgrade;

use clap::Parser;
use std::process::ExitCode;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Developer tasks of ipfs-cluster-rs
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    /// Start three peers, and show them at work (also `cargo quickstart`)
    Quickstart(quickstart::Options),
    /// Run a tier of tests, and name what this machine lacks for it (`cargo full-check` runs all)
    Test(tiers::Options),
    /// Build the previous release from Git, and run the rolling upgrades from it
    Upgrade,
    /// Simulate clusters with random faults, in virtual time
    Simulate(Tool),
    /// Simulate power cuts of real peers. Needs strace
    Powercut(Tool),
    /// Kill and partition real Raft peers under load. Needs root
    RaftStorm(Tool),
    /// Run the fuzz targets. Needs a C++ compiler
    Fuzz(fuzz::Options),
    /// Run a benchmark, or list them
    Bench(bench::Options),
    /// Regenerate the fuzz seeds and the tables of keys, routes, commands and flags in the reference
    Codegen,
    /// Build an archive and a Debian package (also `cargo package-release`)
    Package(package::Options),
}

// A task that is a program of its own, because it needs the crates of the workspace.
#[derive(clap::Args)]
#[command(disable_help_flag = true)]
struct Tool {
    /// Use an optimised build, for long runs. Must be the first option
    #[arg(long)]
    release: bool,
    /// Passed to the program; `--help` builds it and lists its options
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

fn main() -> ExitCode {
    fuzz::act_as_compiler().unwrap_or_else(|| run(Task::parse())).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}

fn run(task: Task) -> Result<ExitCode> {
    match task {
        Task::Quickstart(options) => quickstart::run(&options)?,
        Task::Test(options) => return tiers::run(&options),
        Task::Upgrade => upgrade::run()?,
        Task::Simulate(tool) => cargo::run_tool("simulate", tool.release, &tool.arguments)?,
        Task::Powercut(tool) => cargo::run_tool("powercut", tool.release, &tool.arguments)?,
        Task::RaftStorm(tool) => cargo::run_tool("raft-storm", tool.release, &tool.arguments)?,
        Task::Fuzz(options) => fuzz::run(&options)?,
        Task::Bench(options) => bench::run(&options)?,
        Task::Codegen => {
            cargo::run_tool("fuzz-seeds", false, &[""; 0])?;
            // These generators are ignored tests, because they use private items.
            let generators = ["--ignored", "write_the_seeds", "write_the_keys"];
            process::run(
                cargo::cargo(&["test", "--quiet", "--workspace", "--tests", "--"]).args(generators),
            )?;
            process::run(
                cargo::cargo(&["test", "--quiet", "--workspace", "--tests", "the_reference_is_up_to_date"])
                    .env("CLUSTER_CODEGEN", "1"),
            )?;
        }
        Task::Package(options) => package::run(&options)?,
    }
    Ok(ExitCode::SUCCESS)
}
