//! `cargo xtask simulate defects`: checks that the simulators catch each deliberate defect of `tests/sim/defects.toml`.

use crate::{
    defects::{Defects, SWITCH, workspace},
    simulation::failed_seed,
};
use anyhow::{Context, Result, bail, ensure};
use std::{
    env,
    path::{self, Path, PathBuf},
    process::Command,
};

/// Test the simulators themselves: build them from a copy of the source that has the defects of tests/sim/defects.toml,
/// switch on one defect after the other, and run seeds until one fails
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Try only these defects, separated by commas
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// How many seeds to try for each defect before it counts as not caught
    #[arg(long, default_value_t = 500)]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Make a debug build, which is ready sooner but runs slower
    #[arg(long)]
    debug: bool,
}

/// Tries the defects.
///
/// # Errors
/// If one is not caught.
pub fn run(arguments: &Arguments) -> Result<()> {
    let defects = Defects::read()?;
    let chosen = defects.named(&arguments.only)?;
    let program = build(&defects, arguments.debug)?;
    let mut survivors = Vec::new();
    for defect in &chosen {
        for simulator in &defect.caught_by {
            let name = defect.name.as_str();
            let simulator = simulator.name();
            let label = format!("{name:26} {simulator}");
            let Some((seed, reason)) = simulate(&program, simulator, name, arguments.first, arguments.seeds)?
            else {
                println!("{label} SURVIVES {} seeds: {}", arguments.seeds, defect.what);
                survivors.push(name);
                continue;
            };
            // Otherwise a wrong patch or a real bug would count as a catch for every defect.
            if let Some((_, reason)) = simulate(&program, simulator, "", seed, 1)? {
                bail!("seed {seed} of {simulator} fails without any defect: {reason}");
            }
            println!("{label} caught by seed {seed}: {reason}");
        }
    }
    survivors.dedup();
    println!("{} of {} defects caught", chosen.len() - survivors.len(), chosen.len());
    ensure!(survivors.is_empty(), "not caught: {}", survivors.join(", "));
    Ok(())
}

/// Builds the simulators with all defects in them, and returns their program.
fn build(defects: &Defects, debug: bool) -> Result<PathBuf> {
    let target = env::var_os("CARGO_TARGET_DIR").map_or_else(|| workspace().join("target"), PathBuf::from);
    let folder = path::absolute(target)?.join("defects");
    // A target folder of its own: in the usual one, cargo would take the patched crates for the real ones.
    let source = folder.join("source");
    let output = folder.join("build");
    defects.write_copy(&source)?;
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["build", "--locked", "--package=cluster-sim"]);
    cargo.args((!debug).then_some("--release")).arg("--target-dir").arg(&output).current_dir(&source);
    ensure!(cargo.status().context("cargo does not run")?.success(), "the patched source does not build");
    Ok(output.join(if debug { "debug" } else { "release" }).join("simulate"))
}

/// Runs seeds with `defect` switched on. If one fails, returns it with the last line of the reason.
fn simulate(
    program: &Path,
    simulator: &str,
    defect: &str,
    first: u64,
    seeds: u64,
) -> Result<Option<(u64, String)>> {
    let mut command = Command::new(program);
    command.env(SWITCH, defect).arg(simulator).args([format!("--first={first}"), format!("--seeds={seeds}")]);
    let output = command.output().with_context(|| format!("{} does not run", program.display()))?;
    if output.status.success() {
        return Ok(None);
    }
    let failed = failed_seed(&String::from_utf8_lossy(&output.stdout)).with_context(|| {
        format!("{command:?} ended with {}: {}", output.status, String::from_utf8_lossy(&output.stderr))
    })?;
    Ok(Some((failed.seed, failed.reason.lines().last().unwrap_or_default().to_owned())))
}
