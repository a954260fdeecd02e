//! The command line and the working directory of a benchmark.

use anyhow::{Context, Result, ensure};
use clap::{Arg, builder::PossibleValue};
use std::{env, path::Path, process::Command};

/// The name of a measurement on the command line, its line in `--help`, and the function that takes it.
pub type Measurement = (&'static str, &'static str, fn());

/// Takes the measurements that the command line names, or all of them.
///
/// # Errors
/// If one fails.
pub fn run_selected(benchmark: &'static str, measurements: &[Measurement]) -> Result<()> {
    let values =
        Vec::from_iter(measurements.iter().map(|(name, about, _)| PossibleValue::new(name).help(about)));
    let names = Arg::new("MEASUREMENT")
        .num_args(1..)
        .value_parser(values)
        .help("What to measure [default: everything]");
    let matches = clap::Command::new(benchmark)
        .bin_name(format!("cargo xtask bench {benchmark}"))
        .arg(names)
        .get_matches();
    let is_selected =
        |name| matches.get_many::<String>("MEASUREMENT").is_none_or(|mut all| all.any(|one| one == name));
    let selected = Vec::from_iter(measurements.iter().filter(|(name, ..)| is_selected(*name)));
    enter_repository()?;
    if let [(_, _, measure)] = selected[..] {
        measure();
        return Ok(());
    }
    // Each gets a process, so that it can re-run itself in a network namespace, and its failure stops no other.
    let mut failed = Vec::new();
    for (name, ..) in selected {
        if !Command::new(env::current_exe()?).arg(name).status()?.success() {
            failed.push(name);
        }
    }
    ensure!(failed.is_empty(), "these measurements failed: {failed:?}");
    Ok(())
}

/// Makes relative paths start at the root of the repository. Cargo runs a benchmark in the folder of its package.
pub(crate) fn enter_repository() -> Result<()> {
    let Some(package) = env::var_os("CARGO_MANIFEST_DIR") else { return Ok(()) };
    env::set_current_dir(Path::new(&package).join("../..")).context("entering the repository")
}
