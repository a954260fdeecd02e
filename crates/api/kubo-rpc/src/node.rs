//! Answers Kubo's calls on a peer with an embedded node (reference/ipfs-proxy.md#with-an-embedded-node).
//!
//! `commands` lists the calls. Each gets a `request`, finds its `path` with the gateway's readers, and returns an `output`.

pub(crate) mod attributes;
mod block;
pub(crate) mod commands;
pub(crate) mod common_options;
mod dag;
mod dag_import;
mod dag_walk;
mod describe;
pub(crate) mod error;
pub(crate) mod file_system;
mod files;
pub(crate) mod indirect;
mod keyring;
mod keys;
mod listing;
mod multicodec;
mod names;
mod network;
mod old_clients;
mod output;
pub(crate) mod path;
pub(crate) mod pin_wait;
pub(crate) mod provide_wait;
mod put;
mod refs;
pub(crate) mod request;
mod resolve;
mod routing;
mod storing;
mod verify;

use crate::import_settings::ImportSettings;
use cluster_api_types::kubo::RepoStat;
use cluster_core::ports::PublicSwarm;
use cluster_gateway::GatewayParts;
use error::CallError;
use parking_lot::Mutex;
use std::{collections::BTreeSet, path::PathBuf, sync::Arc};
use tokio::sync::Semaphore;

/// How many large blocks are converted or compressed at once. Each may take a core, and 150 MB. Further ones wait.
const COMPUTED_AT_ONCE: usize = 2;

/// Up to so many bytes, the work takes less time than a switch of threads.
const SMALL_WORK: usize = 8 << 10;

/// How many puts may hold a large file in memory. Further ones wait.
const LARGE_FILES_AT_ONCE: usize = 32;

/// What the proxy of a peer with an embedded node works with.
pub struct NodeParts {
    /// The blocks, names and denylist. The settings about hosts are not used.
    pub content: GatewayParts,
    /// The public network, if this peer is on it.
    pub swarm: Option<Arc<dyn PublicSwarm>>,
    /// The name and version of this program.
    pub agent: &'static str,
    /// The node's folder.
    pub folder: PathBuf,
    /// Returns how many blocks the node has. Must not block.
    pub count_blocks: Box<dyn Fn() -> u64 + Send + Sync>,
    /// The key of the node's ID.
    pub key: Arc<dyn cluster_ipns::Signer>,
    /// What `config` shows, apart from the ID and `import`.
    pub config: serde_json::Value,
    /// Returns the settings `Import.…`, which an adoption changes while the peer runs.
    pub import: Box<dyn Fn() -> std::collections::BTreeMap<String, String> + Send + Sync>,
    /// Whether every call that pins waits for the content.
    pub waits_for_pins: bool,
}

pub(crate) struct Node {
    parts: NodeParts,
    online: Arc<GatewayParts>,
    /// Asks nobody outside of the cluster.
    offline: Arc<GatewayParts>,
    computing: Arc<Semaphore>,
    large_files: Semaphore,
    /// The options that the log has named as not carried out.
    warned_of: Mutex<BTreeSet<&'static str>>,
}

impl Node {
    pub(crate) fn new(parts: NodeParts) -> Self {
        let [online, offline] = [true, false].map(|is_online| {
            let mut content = parts.content.clone();
            content.names = content.names.for_visitors(content.denylist.clone(), is_online);
            content.strangers.take_if(|_| !is_online);
            Arc::new(content)
        });
        Self {
            parts,
            online,
            offline,
            computing: Arc::new(Semaphore::new(COMPUTED_AT_ONCE)),
            large_files: Semaphore::new(LARGE_FILES_AT_ONCE),
            warned_of: Mutex::default(),
        }
    }

    /// Returns the fields of `repo/stat` that are not sums over the cluster.
    pub(crate) fn repo_stat(&self) -> RepoStat {
        let repo_path = self.parts.folder.display().to_string();
        RepoStat { num_objects: (self.parts.count_blocks)(), repo_path, ..RepoStat::default() }
    }

    pub(crate) fn import_settings(&self) -> ImportSettings {
        ImportSettings::from_texts((self.parts.import)())
    }

    fn swarm(&self) -> Result<Arc<dyn PublicSwarm>, CallError> {
        self.parts.swarm.clone().ok_or(CallError::NotPublic)
    }

    /// Does `work` on so many `bytes` without holding up other requests.
    async fn compute<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> Result<T, CallError> + Send + 'static,
    ) -> Result<T, CallError> {
        if bytes <= SMALL_WORK {
            return work();
        }
        let turn = self.computing.clone().acquire_owned().await;
        cluster_runtime::blocking(move || (work(), turn).0).await.map_err(|_| CallError::Cancelled)?
    }
}
