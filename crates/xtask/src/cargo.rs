//! Calls Cargo on this workspace.

use crate::{Result, process};
use serde_json::Value;
use std::{env, ffi::OsStr, path::PathBuf, process::Command};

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

/// Selects the features of `cargo test --workspace`, so that a build shares all libraries with it. Cargo enables those of
/// dev-dependencies only if it builds a test or an example, and this one is small.
pub(crate) const LIKE_TESTS: [&str; 3] = ["--locked", "--workspace", "--example=pin_and_wait"];

/// As [`cargo`], for what the default tier does not compile.
pub(crate) fn cargo_all_tiers(arguments: &[&str]) -> Command {
    const WRAPPER: &str = "RUSTC_WORKSPACE_WRAPPER";
    let mut command = cargo(arguments);
    command.arg("--features=all-tiers");
    // The gate's own wrapper calls this one.
    if env::var_os(WRAPPER).is_none() && !arguments.contains(&"--release") {
        command.env(WRAPPER, concat!(env!("CARGO_MANIFEST_DIR"), "/optimise"));
    }
    command
}

/// Builds and runs one of the programs below `tests/`.
pub(crate) fn run_tool(name: &str, is_release: bool, arguments: &[impl AsRef<OsStr>]) -> Result<()> {
    let (profile, folder) = if is_release { ("--release", "release") } else { ("--profile=dev", "debug") };
    let mut build = cargo_all_tiers(&["build", profile, "--bin", name]);
    process::run(build.args(LIKE_TESTS))?;
    // The program may build the peers, which should reuse these libraries.
    let variables = build.get_envs().filter_map(|(name, value)| Some((name, value?)));
    process::run(Command::new(target()?.join(folder).join(name)).envs(variables).args(arguments))
}
