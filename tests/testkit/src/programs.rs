//! Finds or builds the programs under test.

use anyhow::{Context, Result, ensure};
use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

const NAMES: [&str; 3] = ["cluster-service", "cluster-ctl", "cluster-follow"];

/// The outcome of a build: the folder of the programs, or the error.
type Built = OnceLock<Result<PathBuf, String>>;

/// Paths of the cluster binaries, built with the same Cargo profile as the current executable.
#[derive(Debug, Clone)]
pub struct Programs {
    /// `cluster-service`.
    pub service: PathBuf,
    /// `cluster-ctl`.
    pub ctl: PathBuf,
    /// `cluster-follow`.
    pub follow: PathBuf,
}

impl Programs {
    /// Builds the programs into the same target folder as the running program, and returns their paths. Later calls in
    /// the same process do not build again. With `SUITE_BIN_DIR`, the programs in that folder are used instead.
    ///
    /// # Errors
    /// If the build fails.
    pub fn build() -> Result<Self> {
        static BUILT: Built = Built::new();
        let folder = match std::env::var_os("SUITE_BIN_DIR") {
            Some(folder) => folder.into(),
            None => build_once(&BUILT, &NAMES)?,
        };
        let [service, ctl, follow] = NAMES.map(|name| folder.join(name));
        Ok(Self { service, ctl, follow })
    }

    /// Returns the path of `xtask`, which is built unless `SUITE_BIN_DIR` has it.
    ///
    /// # Errors
    /// If the build fails.
    pub fn xtask() -> Result<PathBuf> {
        static BUILT: Built = Built::new();
        match std::env::var_os("SUITE_BIN_DIR").map(|folder| Path::new(&folder).join("xtask")) {
            Some(given) if given.exists() => Ok(given),
            _ => Ok(build_once(&BUILT, &["xtask"])?.join("xtask")),
        }
    }

    /// Returns the path in `CLUSTER_SERVICE_BIN` or, if that is unset, builds this workspace's `cluster-service`.
    ///
    /// # Errors
    /// If the build fails, or there is no such program.
    pub fn service_to_test() -> Result<PathBuf> {
        let program = match std::env::var_os("CLUSTER_SERVICE_BIN") {
            Some(path) => PathBuf::from(path),
            None => Self::build()?.service,
        };
        program.canonicalize().with_context(|| format!("cannot find the program {}", program.display()))
    }
}

/// The programs of Go IPFS Cluster 1.1.6.
#[derive(Debug, Clone)]
pub struct GoPrograms {
    /// `ipfs-cluster-service`.
    pub service: PathBuf,
    /// `ipfs-cluster-ctl`.
    pub ctl: PathBuf,
    /// `ipfs-cluster-follow`.
    pub follow: PathBuf,
}

impl GoPrograms {
    /// Finds the programs in the folder that `CLUSTER_GO_BIN` names.
    ///
    /// # Errors
    /// If it names none.
    pub fn given() -> Result<Self> {
        let folder = std::env::var_os("CLUSTER_GO_BIN").map(PathBuf::from).filter(|folder| folder.is_dir());
        let folder =
            folder.context("CLUSTER_GO_BIN does not name a folder with the programs of Go IPFS Cluster")?;
        let program = |name: &str| folder.join(format!("ipfs-cluster-{name}"));
        Ok(Self { service: program("service"), ctl: program("ctl"), follow: program("follow") })
    }
}

/// Returns the folder in which Cargo puts the programs of the running program's profile.
///
/// # Errors
/// If the path of the running program is unknown.
pub fn profile_folder() -> Result<PathBuf> {
    let exe = std::env::current_exe()?;
    // The running program is `<profile>/program`, or for a test `<profile>/build/<package>/<hash>/out/test`.
    let is_test = exe.parent().is_some_and(|folder| folder.ends_with("out"));
    let folder = exe.ancestors().nth(if is_test { 5 } else { 1 });
    Ok(folder.context("the program has no folder")?.to_owned())
}

fn build_once(built: &Built, names: &[&str]) -> Result<PathBuf> {
    built
        .get_or_init(|| build(names).map_err(|error| format!("{error:#}")))
        .clone()
        .map_err(anyhow::Error::msg)
}

fn build(names: &[&str]) -> Result<PathBuf> {
    let folder = profile_folder()?;
    let target = folder.parent().context("the program is not in a target folder")?;
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut build = Command::new(cargo);
    // The example enables the features of dev-dependencies, so that no library is built again.
    build.args(["build", "--workspace", "--example", "pin_and_wait"]);
    build.args(names.iter().flat_map(|name| ["--bin", name]));
    build.arg("--target-dir").arg(target).current_dir(env!("CARGO_MANIFEST_DIR"));
    if let Some(profile) = folder.file_name().filter(|name| *name != "debug") {
        build.arg("--profile").arg(profile);
    }
    // Remove the variables that cargo sets for a test. Otherwise the build scripts of dependencies would run again,
    // both now and in the next build outside the test.
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("CARGO_PKG_")
            || name.to_string_lossy().starts_with("CARGO_MANIFEST_")
        {
            build.env_remove(name);
        }
    }
    ensure!(build.status().context("cannot run cargo")?.success(), "building the programs failed");
    Ok(folder)
}
