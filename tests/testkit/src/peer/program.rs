//! Which `cluster-service` a peer runs.

use crate::programs::{GoPrograms, Programs};
use anyhow::{Context as _, Result};
use std::path::{Path, PathBuf};

/// An implementation and version of the peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Program {
    /// That of this workspace.
    Ours,
    /// An earlier release, in the folder that this environment variable names.
    Release(&'static str),
    /// Go IPFS Cluster.
    Go,
    /// Any other build of ours.
    At(&'static Path),
}

impl Program {
    /// Returns the path of the executable.
    ///
    /// # Errors
    /// When it cannot be built, or its variable is not set.
    pub fn service(self) -> Result<PathBuf> {
        Ok(match self {
            Self::Ours => Programs::service_to_test()?,
            Self::Release(name) => Path::new(&std::env::var(name).context(name)?).join("cluster-service"),
            Self::Go => GoPrograms::given()?.service,
            Self::At(path) => path.to_owned(),
        })
    }
}
