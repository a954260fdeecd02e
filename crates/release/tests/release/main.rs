//! Tests what a release consists of: the archive, the Debian package, the alert rules and the dashboard.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod monitoring;
mod packages;

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

/// Runs a command that must succeed, and returns its standard output.
fn output(command: &mut Command) -> String {
    let ended = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let [printed, errors] =
        [ended.stdout, ended.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    assert!(ended.status.success(), "{command:?}: {}\n{printed}\n{errors}", ended.status);
    printed
}

fn succeeds(command: &mut Command) -> bool {
    command.output().is_ok_and(|ended| ended.status.success())
}

/// Returns the folder of the three programs. `cargo test --workspace` has built them.
fn programs() -> PathBuf {
    let built = || Path::new(env!("CARGO_BIN_EXE_package-release")).parent().unwrap().to_owned();
    env::var_os("SUITE_BIN_DIR").map_or_else(built, PathBuf::from)
}

/// Returns a path below the root of the repository.
fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}
