//! The command line and the working directory of a benchmark.

use anyhow::{Context, Result, ensure};
use clap::{Arg, Parser, builder::PossibleValue};
use std::{env, iter, path::Path, process::Command};

/// The name of a measurement on the command line, its line in `--help`, and the function that takes it.
pub type Measurement = (&'static str, &'static str, fn());

/// Returns the name of the benchmark, which is the first argument of the program.
pub fn benchmark() -> String {
    env::args().nth(1).unwrap_or_default()
}

/// Returns the command line as the user has typed it: the command as one word, and then the benchmark's arguments.
pub(crate) fn command_line() -> impl Iterator<Item = String> {
    iter::once(format!("cargo xtask bench {}", benchmark())).chain(env::args().skip(2))
}

/// Parses the arguments of the benchmark, or exits.
pub fn options<T: Parser>() -> T {
    T::parse_from(command_line())
}

/// Returns a command that runs this benchmark in another process.
///
/// # Errors
/// If the path of this program is unknown.
pub fn child() -> Result<Command> {
    let mut command = Command::new(env::current_exe().context("finding this program's own path")?);
    command.arg(benchmark());
    Ok(command)
}

/// Takes the measurements that the command line names, or all of them.
///
/// # Errors
/// If one fails.
pub fn run_selected(measurements: &[Measurement]) -> Result<()> {
    let values =
        Vec::from_iter(measurements.iter().map(|(name, about, _)| PossibleValue::new(name).help(about)));
    let names = Arg::new("MEASUREMENT")
        .num_args(1..)
        .value_parser(values)
        .help("What to measure [default: everything]");
    let matches = clap::Command::new("benchmark").arg(names).get_matches_from(command_line());
    let is_selected =
        |name| matches.get_many::<String>("MEASUREMENT").is_none_or(|mut all| all.any(|one| one == name));
    let selected = Vec::from_iter(measurements.iter().filter(|(name, ..)| is_selected(*name)));
    if let [(_, _, measure)] = selected[..] {
        measure();
        return Ok(());
    }
    // Each gets a process, so that it can re-run itself in a network namespace, and its failure stops no other.
    let mut failed = Vec::new();
    for (name, ..) in selected {
        if !child()?.arg(name).status()?.success() {
            failed.push(name);
        }
    }
    ensure!(failed.is_empty(), "these measurements failed: {failed:?}");
    Ok(())
}

/// Makes relative paths start at the root of the repository. Cargo runs a benchmark in the folder of its package.
///
/// # Errors
/// If the repository cannot be entered.
pub fn enter_repository() -> Result<()> {
    let Some(package) = env::var_os("CARGO_MANIFEST_DIR") else { return Ok(()) };
    env::set_current_dir(Path::new(&package).join("../..")).context("entering the repository")
}
