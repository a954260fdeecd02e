//! Tests what a release consists of: the archive, the Debian package, the alert rules and the dashboard.

mod install;
mod monitoring;
mod packages;

use std::{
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

/// Returns the folder of the three programs.
fn programs() -> PathBuf {
    cluster_testkit::programs::Programs::build().unwrap().service.parent().unwrap().to_owned()
}

/// Returns a path below the root of the repository.
fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}
