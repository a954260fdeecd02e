//! Calls Cargo on this workspace.

use crate::{Result, process};
use serde_json::Value;
use std::{env, path::PathBuf, process::Command};

/// The root of the repository.
pub(crate) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments);
    // `cargo run` describes this package in variables. Build scripts that watch them would run again.
    for name in env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}

pub(crate) fn metadata() -> Result<Value> {
    Ok(serde_json::from_str(&process::output(&mut cargo(&["metadata", "--format-version=1", "--no-deps"]))?)?)
}

/// Returns Cargo's target folder.
pub(crate) fn target() -> Result<PathBuf> {
    Ok(metadata()?["target_directory"].as_str().ok_or("cargo names no target folder")?.into())
}

/// Builds targets so that they share all libraries with `cargo test --workspace`, and returns their folder.
pub(crate) fn build_like_tests(arguments: &[&str]) -> Result<PathBuf> {
    // Cargo enables the features of dev-dependencies only if it builds a test or an example. This one is small.
    process::run(cargo(&["build", "--locked", "--workspace", "--example=pin_and_wait"]).args(arguments))?;
    Ok(target()?.join(if arguments.contains(&"--release") { "release" } else { "debug" }))
}

/// Builds and runs one of the programs below `tests/`.
pub(crate) fn run_tool(
    name: &str,
    is_optimised: bool,
    arguments: &[impl AsRef<std::ffi::OsStr>],
) -> Result<()> {
    let profile = if is_optimised { "--release" } else { "--profile=dev" };
    let folder = build_like_tests(&["--features=all-tiers", profile, "--bin", name])?;
    process::run(Command::new(folder.join(name)).args(arguments))
}
