//! `cargo xtask upgrade`: builds a release from this repository's history, and runs the rolling upgrades from it.

use crate::{
    Result,
    cargo::{self, ROOT, cargo},
    process,
};
use std::{fs, path::PathBuf, process::Command};

/// A release from which tests upgrade.
struct Release {
    version: &'static str,
    commit: &'static str,
    /// Tells the tests where its programs are.
    variable: &'static str,
}

/// The newest comes first. The names of a release's tests contain `from_<major>_<minor>`.
const RELEASES: [Release; 5] = [
    Release { version: "0.6", commit: "b2c7b497", variable: "CLUSTER_0_6_BIN" },
    Release { version: "0.5", commit: "0068e2cf", variable: "CLUSTER_0_5_BIN" },
    Release { version: "0.4", commit: "4f1405d1", variable: "CLUSTER_0_4_BIN" },
    Release { version: "0.3", commit: "260f7083", variable: "CLUSTER_LAST_BIN" },
    Release { version: "0.2", commit: "9cf2fc03", variable: "CLUSTER_BEFORE_BIN" },
];

const PROGRAMS: [&str; 2] = ["cluster-service", "cluster-follow"];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The release to upgrade from
    #[arg(long, default_value = RELEASES[0].version, value_parser = RELEASES.map(|release| release.version))]
    from: String,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let release = RELEASES.iter().find(|release| release.version == options.from).ok_or("no such release")?;
    let filter = format!("from_{}", release.version.replace('.', "_"));
    process::run(cargo(&["xtask", "test", "interop", &filter]).env(release.variable, build(release)?))
}

/// Returns the folder with the release's `PROGRAMS`, which are built only once.
fn build(release: &Release) -> Result<PathBuf> {
    let releases = cargo::target()?.join("releases");
    let folder = releases.join(release.commit);
    let (source, archive) = (folder.join("source"), folder.join("source.tar"));
    if PROGRAMS.iter().all(|program| folder.join(program).exists()) {
        return Ok(folder);
    }
    fs::create_dir_all(&source)?;
    process::run(Command::new("git").args(["archive", release.commit, "-o"]).arg(&archive).current_dir(ROOT))
        .map_err(|error| format!("{error}. A shallow clone needs `git fetch --unshallow`"))?;
    // The releases share a target folder for their libraries. With the commit's old file times, Cargo would take the crates of
    // another release for fresh.
    process::run(Command::new("tar").arg("-xmf").arg(&archive).current_dir(&source))?;
    let built = releases.join("build");
    process::run(
        cargo(&["build", "--locked", "--target-dir"])
            .arg(&built)
            .args(PROGRAMS.map(|program| format!("--package={program}")))
            .env("SUITE_COMMIT", release.commit)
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
