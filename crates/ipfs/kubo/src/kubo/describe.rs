//! Queries the daemon's identity, version, repository size and configuration.

use super::Kubo;
use crate::{
    answer::{IdAnswer, RepoStatAnswer, VersionAnswer},
    release::{Release, TooOld},
};
use cluster_core::ports::ipfs_connector::{IpfsError, IpfsId, RepoStat};
use multiaddr::Multiaddr;
use std::sync::atomic::Ordering;

impl Kubo {
    /// Queries the daemon's version, such as `0.43.0`.
    ///
    /// # Errors
    /// When the daemon does not answer in time, or its answer is not in the expected form.
    pub async fn version(&self) -> Result<String, IpfsError> {
        Ok(self.query::<VersionAnswer>("version").await?.version)
    }

    /// Returns whether the daemon says that it is older than `release`. It is asked each time, since it may be upgraded.
    pub(super) async fn predates(&self, release: Release) -> bool {
        self.version().await.is_ok_and(|version| release.is_after(&version))
    }

    /// Fails if the daemon is too old for uploads: it would accept the blocks, and not find them by their real CIDs.
    pub(super) async fn check_supported(&self) -> Result<(), IpfsError> {
        if !self.is_supported.load(Ordering::Relaxed) {
            match self.version().await.map(TooOld::of) {
                Ok(Some(old)) => {
                    return Err(self.rpc.bad_answer("version", format!("{old}; {}", TooOld::REMEDY)));
                }
                Err(error @ (IpfsError::Unreachable { .. } | IpfsError::Timeout { .. })) => {
                    return Err(error);
                }
                // A reverse proxy may forbid this call.
                Ok(None) | Err(_) => self.is_supported.store(true, Ordering::Relaxed),
            }
        }
        Ok(())
    }

    pub(super) async fn query_id(&self) -> Result<IpfsId, IpfsError> {
        let answer: IdAnswer = self.query("id").await?;
        let id = answer.id.parse().map_err(|_| self.rpc.bad_answer("id", "the ID is not a peer ID"))?;
        let addresses = answer
            .addresses
            .unwrap_or_default()
            .iter()
            .filter_map(|text| text.parse::<Multiaddr>().ok()?.with_p2p(id).ok())
            .collect();
        Ok(IpfsId { id, addresses })
    }

    pub(super) async fn query_repo_stat(&self) -> Result<RepoStat, IpfsError> {
        let answer: RepoStatAnswer = self.query("repo/stat?size-only=true").await?;
        Ok(RepoStat { repo_size: answer.repo_size, storage_max: answer.storage_max })
    }

    /// Looks up a setting of the daemon by its dotted name, such as `Datastore.StorageMax`. The name may have any
    /// number of parts; Go IPFS Cluster stops at two.
    pub(super) async fn query_config_value(&self, name: String) -> Result<Option<String>, IpfsError> {
        let config: serde_json::Value = self.query("config/show").await?;
        if !config.is_object() {
            return Err(self.rpc.bad_answer("config/show", "it is not an object"));
        }
        let found = name.split('.').try_fold(&config, |value, key| value.get(key));
        Ok(found.map(serde_json::Value::to_string))
    }
}
