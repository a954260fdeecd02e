//! The programs to measure.

use super::settings::Settings;
use anyhow::{Context, Result, bail};
use cluster_testkit::programs::{Programs, profile_folder};
use std::path::PathBuf;

/// The implementation being measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    /// This project.
    Ours,
    /// An earlier build of this project.
    Before,
    /// Go IPFS Cluster.
    Go,
}

impl Side {
    /// Returns the title of this implementation's column in the report.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Ours => "ours",
            Self::Before => "before",
            Self::Go => "Go",
        }
    }
}

/// The daemon and CLI binaries of one implementation, ours or Go's.
#[derive(Debug, Clone)]
pub(crate) struct Suite {
    /// The implementation that the programs belong to.
    pub(crate) side: Side,
    /// The path of the daemon binary.
    pub(crate) service: PathBuf,
    /// The path of the CLI binary.
    pub(crate) ctl: PathBuf,
}

/// Locates the executables of the selected implementations. Builds ours first, unless the settings disable the build.
pub(crate) fn find(settings: &Settings) -> Result<Vec<Suite>> {
    let mut suites = Vec::new();
    if settings.only != Some(super::settings::Only::Go) {
        suites.push(ours(settings)?);
        if let Some(folder) = &settings.before {
            let service = folder.join("cluster-service");
            let ctl = folder.join("cluster-ctl");
            suites.push(Suite { side: Side::Before, service, ctl }.checked()?);
        }
    }
    if settings.only != Some(super::settings::Only::Ours) {
        if let Some(folder) = &settings.go {
            let suite = Suite {
                side: Side::Go,
                service: folder.join("ipfs-cluster-service"),
                ctl: folder.join("ipfs-cluster-ctl"),
            };
            suites.push(suite.checked()?);
        } else if settings.only.is_some() {
            bail!("--only go needs the folder with the Go programs: set --go DIR or CLUSTER_GO_BIN");
        }
    }
    Ok(suites)
}

fn ours(settings: &Settings) -> Result<Suite> {
    let folder = profile_folder()?;
    if settings.service.is_none() && !settings.no_build {
        // Build the binaries under test here, because Cargo builds only the benchmark itself.
        Programs::build()?;
    }
    let beside = |given: &Option<PathBuf>, name: &str| given.clone().unwrap_or_else(|| folder.join(name));
    let suite = Suite {
        side: Side::Ours,
        service: beside(&settings.service, "cluster-service"),
        ctl: beside(&settings.ctl, "cluster-ctl"),
    };
    suite.checked()
}

impl Suite {
    fn checked(mut self) -> Result<Self> {
        for program in [&mut self.service, &mut self.ctl] {
            if !program.is_file() {
                bail!(
                    "{} is missing: build it (cargo build --release -p cluster-service -p cluster-ctl), or give the \
                     paths of both programs with --service and --ctl",
                    program.display()
                );
            }
            // The programs run in other working directories, so their paths must be absolute.
            *program = std::path::absolute(&program).context("finding a program's absolute path")?;
        }
        Ok(self)
    }
}
