//! `cargo xtask upgrade`: builds the previous release from this repository's history, and runs the rolling upgrades from it.

use crate::{
    Result,
    cargo::{self, ROOT, cargo},
    process,
};
use std::{fs, path::PathBuf, process::Command};

/// The commit of 0.6.0.
const COMMIT: &str = "b2c7b497";

const PROGRAMS: [&str; 2] = ["cluster-service", "cluster-follow"];

pub(crate) fn run() -> Result<()> {
    process::run(cargo(&["xtask", "test", "interop", "upgrading"]).env("CLUSTER_0_6_BIN", build()?))
}

/// Returns the folder with the release's `PROGRAMS`, which are built only once.
fn build() -> Result<PathBuf> {
    let releases = cargo::target()?.join("releases");
    let folder = releases.join(COMMIT);
    let source = folder.join("source");
    let archive = folder.join("source.tar");
    if PROGRAMS.iter().all(|program| folder.join(program).exists()) {
        return Ok(folder);
    }
    fs::create_dir_all(&source)?;
    process::run(Command::new("git").args(["archive", COMMIT, "-o"]).arg(&archive).current_dir(ROOT))
        .map_err(|error| format!("{error}. A shallow clone needs `git fetch --unshallow`"))?;
    // The releases share a target folder for their libraries. With the commit's old file times, Cargo would take the crates of
    // another release for fresh.
    process::run(Command::new("tar").arg("-xmf").arg(&archive).current_dir(&source))?;
    let built = releases.join("build");
    process::run(
        cargo(&["build", "--locked", "--target-dir"])
            .arg(&built)
            .args(PROGRAMS.map(|program| format!("--package={program}")))
            .env("SUITE_COMMIT", COMMIT)
            .env("CARGO_INCREMENTAL", "0")
            .env_remove("RUSTC_WORKSPACE_WRAPPER")
            .current_dir(&source),
    )?;
    fs::remove_file(archive).and_then(|()| fs::remove_dir_all(source))?;
    PROGRAMS
        .iter()
        .try_for_each(|program| fs::rename(built.join("debug").join(program), folder.join(program)))?;
    Ok(folder)
}
